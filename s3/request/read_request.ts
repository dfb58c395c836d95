import { given } from '../../base/given.ts';
import type {
  Authorize,
  Bucket,
  GetObjectRequest,
  HeadObjectRequest,
  ObjectHead,
  ObjectRead,
} from '../../backend/backend.ts';
import { BackendError } from '../../backend/errors.ts';
import { LOCAL_READ_HEADER } from '../../backend/replication/protocol.ts';
import { readsThrough } from '../../backend/replication_configuration.ts';
import { controlsAccess, isPermitted, readingObject } from '../authorization.ts';
import { invalidArgument, refusedArgument, S3Error } from '../errors.ts';
import type { Call } from '../exchange.ts';
import { readerKey, refusedToTheAuthorized } from './encryption.ts';
import { partNumber, versionId } from './parameters.ts';
import { httpDate, readPreconditions } from './preconditions.ts';
import { parseRange } from './range.ts';
import { headerValue } from './header_text.ts';
import { keylessRequest } from './ciphertext.ts';

/**
 * Runs GetObject or HeadObject with all options of a read: version, part, range, conditions and encryption key. The
 * answer has tags, retention and legal hold only if the caller may read them.
 * @param options.attributes whether this is a GetObjectAttributes, which needs a permission in addition to that of a GET
 */
export async function readObject<T extends ObjectHead>(
  call: Call,
  read: (request: HeadObjectRequest) => Promise<T>,
  options: { readonly attributes?: boolean } = {},
): Promise<T> {
  const version = versionId(call.query);
  const of = version === undefined ? 's3:GetObject' : 's3:GetObjectVersion';
  const actions = options.attributes === true ? [of, `${of}Attributes`] : [of];
  const range = parseRange(call.headers.get('range'));
  const part = call.query.has('partNumber') ? partNumber(call.query) : undefined;
  if (range !== undefined && part !== undefined) {
    throw new S3Error('InvalidRequest', 'Cannot specify both Range header and partNumber query parameter');
  }
  const preconditions = readPreconditions(call.headers, { nowMs: call.services.clock() });
  const customerKey = await refusedToTheAuthorized(call, of, () => readerKey(call));
  let found: Parameters<Authorize> | undefined;
  let missingIn: Bucket | undefined;
  // Also a refusal is asked again, because the policy may allow the version by its tags.
  const readAnywhere = (request: HeadObjectRequest): Promise<T> =>
    read(request).catch((error: unknown) => {
      if (missingIn === undefined || !readsThrough(missingIn) || call.headers.has(LOCAL_READ_HEADER))
        throw error;
      return read({ ...request, readsThrough: true });
    });
  const object = await readingObject(call, actions, async (authorize) => {
    const request: GetObjectRequest = {
      bucket: call.bucket,
      key: call.key,
      authorize: (...seen) => {
        missingIn = seen[1] === undefined ? seen[0] : undefined;
        authorize(...seen);
        found = seen;
      },
      admit: (sizeBytes) => call.reserveMemory('download', sizeBytes),
      controlsAccess: controlsAccess(call),
      signal: call.signal,
      ...keylessRequest(call, () => found),
      ...given({ versionId: version, partNumber: part, customerKey, preconditions }),
    };
    if (range === undefined) return readAnywhere(request);
    const ifRange = call.headers.get('if-range');
    if (ifRange === undefined) return readAnywhere({ ...request, range });
    const isSame = rangeCondition(ifRange, call.services.clock());
    return readIfRange(request, { read: readAnywhere, range, isSame });
  });
  return withReadableLock(call, object, found);
}

/**
 * Removes the retention and the legal hold if the caller has no permission to read them. The number of tags stays:
 * programs have always got it, and it tells no tag.
 */
function withReadableLock<T extends ObjectHead>(
  call: Call,
  object: T,
  found: Parameters<Authorize> | undefined,
): T {
  const { lock } = object;
  if (lock === undefined) return object;
  const may = (action: string): boolean => found !== undefined && isPermitted(call, action, found);
  const { retention, legalHold } = lock;
  const readable = given({
    retention: retention !== undefined && may('s3:GetObjectRetention') ? retention : undefined,
    legalHold: legalHold !== undefined && may('s3:GetObjectLegalHold') ? legalHold : undefined,
  });
  return { ...object, lock: readable };
}

/**
 * Minimum age of a date in `If-Range`, in milliseconds. HTTP dates have whole seconds, so two versions of an object
 * that were written within one second have the same date, which can't be detected here. In this case, RFC 7232, section
 * 2.2.2, accepts only dates that are at least a minute old. A download that is resumed sooner gets the whole object,
 * never the rest of a different one.
 */
const strongAfterMs = 60_000;

/**
 * Returns a function that checks whether an object is the one that the client has a part of, according to `If-Range`.
 * ETags are compared as strong validators, and dates must be equal:
 * https://www.rfc-editor.org/rfc/rfc9110#section-13.1.5
 */
function rangeCondition(ifRange: string, nowMs: number): (object: ObjectHead) => boolean {
  const text = ifRange.trim();
  const dateMs = !text.includes('"') && /\s/.test(text) ? httpDate(text) : undefined;
  if (dateMs === undefined) {
    const etag = text.replace(/^"([^"]*)"$/, '$1');
    return (object) => object.etag === etag;
  }
  return (object) =>
    Math.floor(object.lastModifiedMs / 1000) * 1000 === dateMs && nowMs - dateMs >= strongAfterMs;
}

/**
 * Reads the range if the object is still the one that the client has a part of, else the whole object. The check uses
 * the result of the same read that is answered, so an answer never mixes two objects.
 */
async function readIfRange<T extends ObjectHead & Partial<ObjectRead>>(
  request: HeadObjectRequest,
  options: {
    readonly read: (request: HeadObjectRequest) => Promise<T>;
    readonly isSame: (object: ObjectHead) => boolean;
    readonly range: NonNullable<HeadObjectRequest['range']>;
  },
): Promise<T> {
  const { read, isSame, range } = options;
  let refusal: BackendError | undefined;
  try {
    const part = await read({ ...request, range });
    if (isSame(part)) return part;
    await closeBody(part);
  } catch (error) {
    if (!(error instanceof BackendError) || error.code !== 'InvalidRange') throw error;
    // The object may have been replaced by a shorter one. In that case the client gets all of the new one.
    refusal = error;
  }
  const whole = await read(request);
  if (refusal === undefined || !isSame(whole)) return whole;
  await closeBody(whole);
  throw refusal;
}

async function closeBody(object: Partial<ObjectRead>): Promise<void> {
  await object.body?.[Symbol.asyncIterator]().return?.();
}

const overrides: readonly (readonly [parameter: string, header: string])[] = [
  ['response-content-type', 'content-type'],
  ['response-content-language', 'content-language'],
  ['response-expires', 'expires'],
  ['response-cache-control', 'cache-control'],
  ['response-content-disposition', 'content-disposition'],
  ['response-content-encoding', 'content-encoding'],
];

/** Content types that browsers don't run as a page. */
const passiveType = /^(?!.*(?:html|[+/]xml|xsl|script|multipart|unknown))\w+\/[\w.+-]+(?:;[^,]*)?$/i;

/** Names of the query parameters that replace response headers. */
export const overrideParameters: readonly string[] = overrides.map(([parameter]) => parameter);

/**
 * Returns the response headers that `response-*` parameters set instead of the object's own.
 * @throws S3Error InvalidRequest for anonymous callers: otherwise anyone could make a link that shows a public object
 *   as another content type. InvalidArgument for a header that can't be set.
 */
export function responseOverrides(call: Call): Readonly<Record<string, string>> {
  const headers: Record<string, string> = {};
  if (call.query.size === 0) return headers;
  for (const [name, value] of call.query.entries()) {
    if (name.startsWith('response-') && !overrideParameters.includes(name))
      throw invalidArgument(name, value, 'This is not in the set of overridable response headers.');
  }
  for (const [parameter, header] of overrides) {
    const value = call.query.get(parameter);
    if (value === undefined) continue;
    const isHarmless =
      call.services.dialect().anonymousCallers && (header !== 'content-type' || passiveType.test(value));
    if (call.caller.kind === 'anonymous' && !isHarmless) {
      throw new S3Error(
        'InvalidRequest',
        'Request specific response headers cannot be used for anonymous GET requests.',
      );
    }
    if (/[\u0000\r\n]/.test(value)) {
      throw refusedArgument(parameter, 'Header values must not contain line breaks.');
    }
    if (value !== '') headers[header] = headerValue(value);
  }
  return headers;
}
