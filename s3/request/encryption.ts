import { withKeyArn } from '../../base/dialect/key_arn.ts';
import { given } from '../../base/given.ts';
import { repeatedName } from '../../base/text/repeated_name.ts';
import { parseJson } from '../../base/parsing/json.ts';
import { createHash, timingSafeEqual } from 'node:crypto';
import type {
  Authorize,
  EncryptionRequest,
  HeadObjectRequest,
  ObjectEncryption,
} from '../../backend/backend.ts';
import { authorize } from '../authorization.ts';
import { invalidArgument, refusedArgument, S3Error } from '../errors.ts';
import type { Call } from '../exchange.ts';
import type { RequestHeaders } from '../http/headers.ts';

const sse = 'x-amz-server-side-encryption';
const kmsKeyId = `${sse}-aws-kms-key-id`;
const kmsContext = `${sse}-context`;
const bucketKeyEnabled = `${sse}-bucket-key-enabled`;
const customer = `${sse}-customer-`;
const sourceCustomer = `x-amz-copy-source-server-side-encryption-customer-`;
const customerKeyBytes = 32;
const maxContextBytes = 8192;

type Headers = Pick<RequestHeaders, 'get' | 'has'>;

/** For a `headObject` whose answer tells nothing about the content. It needs no client's key. */
export const keyless: Pick<HeadObjectRequest, 'mayReadKeyless'> = { mayReadKeyless: () => true };

/** Properties of the connection that matter for the encryption headers. */
interface Transport {
  /** Whether clients may send encryption keys over this connection. */
  readonly secure: boolean;
}

/** Determines whether clients may send encryption keys: only over HTTPS, unless `customerKeysOverHttp` is set. */
export function transportOf(call: Call): Transport {
  return { secure: call.scheme === 'https' || call.services.customerKeysOverHttp };
}

/**
 * Parses the encryption that the headers (or the fields of a form) ask for when an object is written.
 * @throws S3Error InvalidArgument, InvalidEncryptionAlgorithmError, InvalidRequest, NotImplemented
 */
export function encryptionRequest(headers: Headers, transport: Transport): EncryptionRequest | undefined {
  const key = customerKey(headers, transport, customer);
  const algorithm = headers.get(sse);
  if (key !== undefined) {
    const other = [sse, kmsKeyId, kmsContext, bucketKeyEnabled].find((name) => headers.has(name));
    if (other === undefined) return { type: 'customer', key };
    throw invalidArgument(
      other,
      headers.get(other) ?? '',
      'Server Side Encryption with Customer provided key is incompatible with the encryption method specified',
    );
  }
  const keyId = headers.get(kmsKeyId);
  const context = headers.get(kmsContext);
  const bucketKey = headers.get(bucketKeyEnabled);
  if (algorithm === 'aws:kms') {
    return {
      type: 'aws:kms',
      ...given({
        keyId,
        context: context === undefined ? undefined : parseContext(context),
        bucketKey: bucketKey === undefined ? undefined : parseFlag(bucketKey),
      }),
    };
  }
  if (algorithm === 'aws:kms:dsse') throw new S3Error('NotImplemented', '', { Header: sse });
  if (algorithm !== undefined && algorithm !== 'AES256') {
    throw invalidArgument(sse, algorithm, 'The encryption method specified is not supported');
  }
  for (const [name, value] of [
    [kmsKeyId, keyId],
    [kmsContext, context],
  ] as const) {
    if (value !== undefined) {
      throw invalidArgument(
        algorithm === undefined ? name : sse,
        algorithm ?? value,
        `Server Side Encryption with AWS KMS managed key requires HTTP header ${sse} : aws:kms`,
      );
    }
  }
  return algorithm === undefined ? undefined : { type: 'AES256' };
}

/**
 * Returns the customer-provided key (SSE-C) of a GetObject, HeadObject, UploadPart or CompleteMultipartUpload.
 * @throws S3Error as `encryptionRequest`
 */
export function requestKey(call: Call): Uint8Array | undefined {
  return customerKey(call.headers, transportOf(call), customer);
}

/**
 * Returns the customer-provided key for the source of a copy.
 * @throws S3Error as `encryptionRequest`
 */
export function sourceKey(call: Call): Uint8Array | undefined {
  return customerKey(call.headers, transportOf(call), sourceCustomer);
}

/**
 * Returns the customer-provided key for a read. Reads can't choose the encryption, so the header
 * `x-amz-server-side-encryption` is refused.
 * @throws S3Error as `encryptionRequest`
 */
export function readerKey(call: Call): Uint8Array | undefined {
  const value = call.headers.get(sse);
  if (value !== undefined)
    throw invalidArgument(sse, value, `${sse} header is not supported for this operation.`);
  return requestKey(call);
}

/**
 * Reads headers whose errors only authorized callers may see. If the headers are invalid, the caller's permission is
 * checked before the error is reported: a policy may deny a request because of these very headers, and then the answer
 * must be AccessDenied.
 * @param permission name of the action, or the permission check itself.
 */
export async function refusedToTheAuthorized<T>(
  call: Call,
  permission: string | Authorize,
  read: () => T | Promise<T>,
): Promise<T> {
  try {
    return await read();
  } catch (error) {
    await call.services.backend.headBucket({
      bucket: call.bucket,
      authorize: typeof permission === 'string' ? authorize(call, permission) : permission,
      signal: call.signal,
    });
    throw error;
  }
}

/** Returns the response headers that describe the encryption of an object or of a part that was written. */
export function encryptionHeaders(
  encryption: ObjectEncryption | undefined,
  { headers, services }: Pick<Call, 'headers' | 'services'>,
): Record<string, string> {
  switch (encryption?.type) {
    case undefined:
      return {};
    case 'AES256':
      return { [sse]: 'AES256' };
    case 'aws:kms':
      return {
        [sse]: 'aws:kms',
        [kmsKeyId]: services.dialect().kmsKeys ? withKeyArn(encryption.keyId) : encryption.keyId,
        ...(encryption.bucketKey ? { [bucketKeyEnabled]: 'true' } : {}),
      };
    case 'customer':
      return {
        [`${customer}algorithm`]: 'AES256',
        ...given({ [`${customer}key-MD5`]: headers.get(`${customer}key-md5`) }),
      };
  }
}

function customerKey(headers: Headers, transport: Transport, prefix: string): Uint8Array | undefined {
  const names = { algorithm: `${prefix}algorithm`, key: `${prefix}key`, md5: `${prefix}key-md5` };
  const algorithm = headers.get(names.algorithm);
  const key = headers.get(names.key);
  const md5 = headers.get(names.md5);
  if (algorithm === undefined && key === undefined && md5 === undefined) return undefined;
  if (!transport.secure) {
    throw new S3Error(
      'InvalidRequest',
      'Requests specifying Server Side Encryption with Customer provided keys must be made over a secure connection.',
    );
  }
  const must = 'Requests specifying Server Side Encryption with Customer provided keys must provide';
  if (algorithm === undefined) {
    throw invalidArgument(names.algorithm, '', `${must} a valid encryption algorithm.`);
  }
  if (algorithm !== 'AES256') throw new S3Error('InvalidEncryptionAlgorithmError');
  if (key === undefined) throw refusedArgument(names.key, `${must} an appropriate secret key.`);
  const bytes = decodeBase64(key);
  if (bytes?.length !== customerKeyBytes) {
    throw refusedArgument(names.key, 'The secret key was invalid for the specified algorithm.');
  }
  if (md5 === undefined) {
    throw refusedArgument(names.md5, `${must} the client calculated MD5 of the secret key.`);
  }
  const digest = createHash('md5').update(bytes).digest();
  const claimed = decodeBase64(md5);
  if (claimed?.length !== digest.length || !timingSafeEqual(claimed, digest)) {
    throw refusedArgument(
      names.md5,
      'The calculated MD5 hash of the key did not match the hash that was provided.',
    );
  }
  return bytes;
}

function decodeBase64(text: string): Uint8Array | undefined {
  const bytes = Buffer.from(text, 'base64');
  return withoutPadding(bytes.toString('base64')) === withoutPadding(text)
    ? new Uint8Array(bytes)
    : undefined;
}

function withoutPadding(text: string): string {
  let end = text.length;
  while (text[end - 1] === '=') end -= 1;
  return text.slice(0, end);
}

/** Parses the KMS encryption context: base64 of a JSON object whose values are strings. */
function parseContext(text: string): Readonly<Record<string, string>> {
  const bytes = decodeBase64(text);
  const value = bytes === undefined || bytes.length > maxContextBytes ? undefined : contextIn(bytes);
  if (typeof value !== 'object' || value === null || Array.isArray(value)) throw invalidContext();
  const context: [string, string][] = [];
  for (const [name, entry] of Object.entries(value)) {
    if (typeof entry !== 'string') throw invalidContext();
    context.push([name, entry]);
  }
  return Object.fromEntries(context);
}

function contextIn(bytes: Uint8Array): unknown {
  let text: string;
  let context: unknown;
  try {
    text = new TextDecoder('utf-8', { fatal: true }).decode(bytes);
    context = parseJson(text);
  } catch {
    throw invalidContext();
  }
  if (repeatedName(text) !== undefined) throw invalidContext();
  return context;
}

function invalidContext(): S3Error {
  return refusedArgument(kmsContext, 'The header x-amz-server-side-encryption-context is invalid');
}

function parseFlag(value: string): boolean {
  const flag = value.toLowerCase();
  if (flag === 'true' || flag === 'false') return flag === 'true';
  throw invalidArgument(bucketKeyEnabled, value, `The value of ${bucketKeyEnabled} must be true or false.`);
}
