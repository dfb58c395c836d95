/** Reduces an answer to what a client can rely on. */
import { hash } from 'node:crypto';
import { unescape } from 'node:querystring';
import { XMLParser } from 'fast-xml-parser';
import { element, succeeded, type Answer, type Step, type World } from './step.ts';

/** Values by aspect: `header:NAME`, `xml:PATH` or `body`. Those of a repeated element are lines. */
export type Facts = Map<string, string>;

/** These describe the connection, the server or the single request. */
const incidentalHeaders =
  /^(?:date|server|connection|keep-alive|transfer-encoding|x-amz-request-id|x-amz-id-2|x-ratelimit-.*)$/;
/** Each server has its own values for these, so only their presence counts. */
const ownValues =
  /(?:last-modified|LastModified|CreationDate|Initiated|ContinuationToken|RequestId|Credentials\.Expiration)$/;
const parser = new XMLParser({
  parseTagValue: false,
  ignoreDeclaration: true,
  trimValues: false,
  tagValueProcessor: (_, text) =>
    text.replace(/&#(\w+);/g, (_entity, code: string) => String.fromCodePoint(Number(`0${code}`))),
});

/** Returns the status, with the error's code if the answer has one. */
export function outcomeOf(answer: Answer): string {
  const code = succeeded(answer)
    ? undefined
    : (element(answer, 'Code') ?? /"Code":"(\w+)/.exec(answer.body)?.[1]);
  return code === undefined ? String(answer.status) : `${answer.status} ${code}`;
}

export function factsOf(answer: Answer, { step, world }: { step: Step; world: World }): Facts {
  const facts: Facts = new Map();
  // The admin API only prepares the episodes.
  if (step.bucket === 'minio') return facts;
  const add = (aspect: string, value: unknown): void => {
    if (Array.isArray(value)) for (const item of value) add(aspect, item);
    else if (typeof value === 'object' && value !== null)
      for (const [name, item] of Object.entries(value))
        add(aspect === 'xml' ? `xml:${name}` : `${aspect}.${name}`, item);
    else if (value !== '')
      facts.set(aspect, [facts.get(aspect) ?? [], canonical(aspect, String(value))].flat().join('\n'));
  };
  const isObject = succeeded(answer) && /^(?:Get|Head)Object$/.test(step.operation);
  for (const [name, value] of Object.entries(answer.headers))
    if (
      !incidentalHeaders.test(name) &&
      (isObject || !/^(?:content-length|content-type|accept-ranges)$/.test(name))
    )
      add(`header:${name}`, value);
  if (!succeeded(answer)) return facts;
  if (isObject) add('body', hash('md5', answer.body));
  else if (answer.body.startsWith('{')) add('body', JSON.stringify(ordered(JSON.parse(answer.body))));
  else {
    // Other episodes run beside this one.
    const body =
      step.operation === 'ListBuckets'
        ? answer.body.replace(/<Bucket>.*?<\/Bucket>/g, (entry) =>
            entry.includes(`>${world.name}`) ? entry : '',
          )
        : answer.body;
    add(
      'xml',
      Object.entries(parser.parse(body) as object).flatMap(([name, root]: [string, unknown]) =>
        name === '#text' ? [] : [root],
      ),
    );
  }
  if (facts.get('xml:EncodingType') === 'url')
    for (const [aspect, value] of facts)
      if (/(?:Key|Prefix|Marker|StartAfter)$/.test(aspect))
        facts.set(aspect, unescape(value.replaceAll('+', ' ')));
  // Tags are a set.
  for (const [aspect, value] of facts)
    if (aspect.startsWith('xml:TagSet')) facts.set(aspect, value.split('\n').sort().join('\n'));
  return facts;
}

function canonical(aspect: string, value: string): string {
  if (ownValues.test(aspect)) return 'present';
  if (aspect === 'header:vary') return String(value.includes('Origin'));
  // A default retention counts from each server's own time.
  if (/retain-?until-?date$/i.test(aspect))
    return `in ${Math.round((Date.parse(value) - Date.now()) / 86_400_000)} days`;
  return value;
}

/** Orders a policy, whose lists are sets. */
function ordered(value: unknown): unknown {
  if (typeof value !== 'object' || value === null) return value;
  const items: unknown[] = Array.isArray(value)
    ? value.map(ordered)
    : Object.entries(value).map(([name, item]) => ({ [name]: ordered(item) }));
  const distinct = new Map(items.map((item) => [JSON.stringify(item), item]));
  return [...distinct.keys()].sort().map((text) => distinct.get(text));
}
