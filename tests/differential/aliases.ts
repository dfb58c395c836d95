import { withMd5 } from './generate/draw.ts';
import { element, type Answer, type Fields, type Step } from './step.ts';

const chosenElements = ['AccessKeyId', 'SecretAccessKey', 'SessionToken', 'UploadId'];

/** Pairs the names that each server chooses itself: version IDs, upload IDs, session keys and listing tokens. */
export class Aliases {
  /** s3d's names by MinIO's. */
  readonly #names = new Map<string, string>();
  #token = '';

  /** Only writes make names, so a read that shows an unknown one is a difference. */
  learn({ method }: Step, { minio, s3d }: Record<'minio' | 's3d', Answer>): void {
    this.#token = element(s3d, 'NextContinuationToken') ?? '';
    if (method === 'GET' || method === 'HEAD') return;
    const ours = namesIn(s3d);
    for (const [place, name] of namesIn(minio)) {
      const other = ours.get(place);
      if (isName(name) && isName(other) && !this.#names.has(name)) this.#names.set(name, other);
    }
  }

  forS3d(step: Step): Step {
    const translate = (text: string): string =>
      this.#names.entries().reduce((all, [from, to]) => all.replaceAll(from, to), text);
    const { actor, query, headers, body } = step;
    return {
      ...step,
      actor: actor.keys === undefined ? actor : { ...actor, keys: mapValues(actor.keys, translate) },
      query: {
        ...mapValues(query, translate),
        ...('continuation-token' in query && { 'continuation-token': this.#token }),
      },
      headers: mapValues(headers, translate),
      ...(step.operation === 'DeleteObjects' && withMd5(translate(body), headers)),
    };
  }

  fromS3d({ status, headers, body }: Answer): Answer {
    const translate = (text: string): string =>
      this.#names.entries().reduce((all, [to, from]) => all.replaceAll(from, to), text);
    return {
      status,
      headers: mapValues(headers, translate),
      body: body.startsWith('<') ? translate(body) : body,
    };
  }
}

function isName(text: string | undefined): text is string {
  return text !== undefined && text.length > 'null'.length;
}

function namesIn(answer: Answer): Map<string, string | undefined> {
  const markers = answer.body
    .split('<Deleted>')
    .slice(1)
    .map((body, at) => [String(at), element({ body }, 'DeleteMarkerVersionId')] as const);
  return new Map([
    ['header', answer.headers['x-amz-version-id']],
    ...chosenElements.map((name) => [name, element(answer, name)] as const),
    ...markers,
  ]);
}

function mapValues<Texts extends object>(texts: Texts, map: (text: string) => string): Texts {
  return Object.fromEntries(
    Object.entries(texts as Fields).map(([name, value]) => [name, map(value)]),
  ) as Texts;
}
