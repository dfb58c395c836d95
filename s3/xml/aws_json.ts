/** Converts between S3's XML documents and the JSON in which aws-cli takes and prints them. */
import { readDocument, type Elements, type XmlDocument } from './documents.ts';
import type { XmlElement, XmlPath } from './read.ts';
import { element, parent } from './write.ts';
import { below, isTable, refuse, unknownKey, type Table } from '../../base/text/declaration_problems.ts';

/** Names in JSON that are neither the element's nor, for one that may repeat, its plural. */
const otherNames: Readonly<Record<string, string>> = {
  'CloudFunctionConfiguration*': 'LambdaFunctionConfigurations',
  'EncryptionType*': 'EncryptionType',
  'ExcludedPrefixes*': 'ExcludedPrefixes',
  CloudFunction: 'LambdaFunctionArn',
  Queue: 'QueueArn',
  Topic: 'TopicArn',
  S3Key: 'Key',
  MfaDelete: 'MFADelete',
};
/** Documents whose only `Rule` is in a list. */
const withListedRule: readonly string[] = ['OwnershipControls', 'ServerSideEncryptionConfiguration'];
/** Elements that are a list in JSON, of the elements inside them. */
const wrappers: ReadonlySet<string> = new Set(['RoutingRules', 'TagSet', 'TargetGrants']);

interface Member {
  readonly xml: string;
  readonly json: string;
  readonly content: Elements[string];
  readonly isList: boolean;
  readonly wrapper?: string;
}

function elementsOf({ root, elements }: XmlDocument): Elements {
  return withListedRule.includes(root) ? { 'Rule*': elements['Rule'] ?? {} } : elements;
}

function membersOf(elements: Elements): Member[] {
  return Object.entries(elements).flatMap(([name, content]) => {
    if (wrappers.has(name) && content !== 'text')
      return membersOf(content).map((inner) => ({ ...inner, json: name, wrapper: name }));
    const xml = name.replace('*', '');
    const isList = name.endsWith('*');
    return { xml, json: otherNames[name] ?? (isList ? `${xml}s` : xml), content, isList };
  });
}

/** @throws DeclarationError for an unknown key, or a table, list or value where another of these belongs */
export function toXml(
  value: Table,
  { document, place }: { readonly document: XmlDocument; readonly place: string },
): string {
  return write(value, { xml: document.root, content: elementsOf(document) }, place);
}

function write(value: unknown, { xml, content }: Pick<Member, 'xml' | 'content'>, place: string): string {
  if (content === 'text') {
    if (typeof value === 'string' || typeof value === 'number' || typeof value === 'boolean')
      return element(xml, value);
    refuse(place, 'expected text, a number, true or false');
  }
  if (!isTable(value)) refuse(place, 'expected a table');
  const members = membersOf(content);
  const children = Object.entries(value).map(([key, child]) => {
    const at = below(place, key);
    const member =
      members.find(({ json }) => json === key) ??
      refuse(
        at,
        unknownKey(
          key,
          members.map(({ json }) => json),
        ),
      );
    if (!member.isList) return write(child, member, at);
    if (!Array.isArray(child)) refuse(at, 'expected a list');
    const items = child.map((item, index) => write(item, member, below(at, index))).join('');
    return member.wrapper === undefined ? items : parent(member.wrapper, items);
  });
  return parent(xml, children.join(''));
}

/** Returns the place in the JSON of an element that `toXml` has written. */
export function placeOf(
  path: XmlPath,
  within: { readonly document: XmlDocument; readonly place: string },
): string {
  let { place } = within;
  let elements = elementsOf(within.document);
  for (const { name, index } of path) {
    const member = membersOf(elements).find(({ xml }) => xml === name);
    // A wrapper has no place of its own.
    if (member === undefined) continue;
    place = member.isList ? below(place, member.json, index) : below(place, member.json);
    elements = member.content === 'text' ? {} : member.content;
  }
  return place;
}

export function fromXml(xml: string, document: XmlDocument): Table {
  return read(readDocument(Buffer.from(xml), document), elementsOf(document));
}

function read(from: XmlElement, elements: Elements): Table {
  const entries = membersOf(elements).flatMap(({ xml, json, content, isList, wrapper }) => {
    const values = (wrapper === undefined ? [from] : from.all(wrapper)).flatMap<unknown>((holder) =>
      content === 'text' ? holder.texts(xml) : holder.all(xml).map((child) => read(child, content)),
    );
    return values.length === 0 ? [] : [[json, isList ? values : values[0]] as const];
  });
  return Object.fromEntries(entries);
}
