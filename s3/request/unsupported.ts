import { S3Error } from '../errors.ts';
import type { Call } from '../exchange.ts';
import { obeysCiphertextHeader } from './ciphertext.ts';

/** Beginnings of the headers that protect data or decide what is stored. A write must not ignore any of them. */
const guarded =
  /^x-amz-(?:(?:bucket-)?object-lock|server-side-encryption|copy-source|grant-|if-|(?:source-)?expected-|bucket-namespace|write-offset|rename-source)/;

const customerKey = ['-customer-algorithm', '-customer-key', '-customer-key-md5'];

/** The guarded headers that s3d has. `tests/members` compares them with the AWS SDK. */
const supported: ReadonlySet<string> = new Set(
  Object.entries({
    'object-lock': ['-mode', '-retain-until-date', '-legal-hold'],
    'bucket-object-lock': ['-enabled', '-token'],
    'server-side-encryption': ['', '-aws-kms-key-id', '-context', '-bucket-key-enabled', ...customerKey],
    'copy-source': [
      '',
      '-range',
      '-if-match',
      '-if-none-match',
      '-if-modified-since',
      '-if-unmodified-since',
    ],
    'copy-source-server-side-encryption': customerKey,
    grant: ['-read', '-write', '-read-acp', '-write-acp', '-full-control'],
    'if-match': ['-size', '-last-modified-time'],
    expected: ['-bucket-owner'],
    'source-expected': ['-bucket-owner'],
  }).flatMap(([family, endings]) => endings.map((ending) => `x-amz-${family}${ending}`)),
);

/** Any other operation would ignore these, and a PUT would then store an empty object. */
const ofRename = /^x-amz-rename-source(?:-if-(?:match|none-match|modified-since|unmodified-since))?$/;

/** Values that ask for nothing, so that s3d obeys them without the feature. */
const neutralValues: ReadonlyMap<string, string> = new Map([
  ['x-amz-object-lock-event-hold', 'OFF'],
  ['x-amz-bucket-namespace', 'global'],
]);

/**
 * Refuses a write that asks for a feature which it wouldn't get. Reads lose nothing by such a header, and some clients
 * add their headers to every request.
 * @throws S3Error NotImplemented, naming the header or parameter.
 */
export function refuseUnsupportedFeatures(call: Call): void {
  const { method, headers, query } = call;
  if (method === 'GET' || method === 'HEAD' || method === 'OPTIONS') return;
  for (const name of headers.map.keys()) {
    if (!guarded.test(name) || supported.has(name) || isNeutral(name, headers.get(name))) continue;
    if (obeysCiphertextHeader(call, name) || (call.operation === 'RenameObject' && ofRename.test(name)))
      continue;
    throw new S3Error('NotImplemented', `s3d doesn't support ${name}. Leave it out.`, { Header: name });
  }
  // The parameters of a presigned URL have become headers by now. Nothing reads the remaining ones.
  for (const [parameter, value] of query.entries()) {
    const name = parameter.toLowerCase();
    const isGuarded = guarded.test(name) || name === 'if-match' || name === 'if-none-match';
    if (!isGuarded || headers.has(name) || isNeutral(name, value)) continue;
    throw new S3Error('NotImplemented', `${name} has no effect in this query. Send it as a header.`, {
      Parameter: parameter,
    });
  }
}

function isNeutral(name: string, value = ''): boolean {
  return value === '' || value === neutralValues.get(name);
}

/** Returns the error for an element of a document that asks for an event hold. */
export function noEventHolds(element: string): S3Error {
  return new S3Error(
    'NotImplemented',
    `s3d has no event holds. Leave out ${element}, and use a legal hold.`,
    { Element: element },
  );
}
