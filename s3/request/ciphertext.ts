/** Requests by which another s3d writes and reads objects under a client's key (SSE-C), without that key. */
import type { Authorize, Ciphertext, HeadObjectRequest } from '../../backend/backend.ts';
import { refuseCiphertext } from '../../backend/engine/content/ciphertext.ts';
import {
  ALGORITHM_HEADER,
  decodeSeal,
  KEY_CHECK_HEADER,
  KEYLESS_READ_HEADER,
  SEAL_HEADER,
} from '../../backend/replication/ciphertext_protocol.ts';
import { decodeReplica, REPLICA_HEADER } from '../../backend/replication/protocol.ts';
import { authorize, isPermitted, signedOwner } from '../authorization.ts';
import type { Call } from '../exchange.ts';

const headersOf: ReadonlyMap<string, readonly string[]> = new Map([
  ['PutObject', [KEY_CHECK_HEADER, SEAL_HEADER]],
  ['UploadPart', [KEY_CHECK_HEADER, SEAL_HEADER]],
  ['CreateMultipartUpload', [KEY_CHECK_HEADER]],
  ['CompleteMultipartUpload', [KEY_CHECK_HEADER]],
]);

/** Returns whether the request's operation obeys this header of ciphertext. Only that of a replica does. */
export function obeysCiphertextHeader({ operation, headers }: Call, name: string): boolean {
  const isReplica = headers.has(REPLICA_HEADER) && headers.has(KEY_CHECK_HEADER);
  return isReplica && headersOf.get(operation)?.includes(name) === true;
}

/**
 * Returns the check value of the client's key, if the write is one of ciphertext. It is then a replica too, so
 * `replicaRequest` has the permission check.
 * @throws BackendError InvalidArgument
 */
export function keyCheckOf(call: Call): Uint8Array | undefined {
  const { headers } = call;
  const text = headers.get(KEY_CHECK_HEADER);
  if (text === undefined) return undefined;
  if (!obeysCiphertextHeader(call, KEY_CHECK_HEADER)) refuseCiphertext('only a replica can have it');
  signedOwner(call);
  if (!decodeReplica(headers.get(REPLICA_HEADER) ?? '').etag)
    refuseCiphertext('it needs the ETag of its version');
  const others = [...headers.map.keys()].filter(
    (name) => name.startsWith('x-amz-server-side-encryption') && !obeysCiphertextHeader(call, name),
  );
  if (others.length !== 1 || headers.get(ALGORITHM_HEADER) !== 'AES256')
    refuseCiphertext(`it needs ${ALGORITHM_HEADER}, and no key or other encryption`);
  return new Uint8Array(Buffer.from(text, 'base64'));
}

/**
 * Returns the description of the body of PutObject or UploadPart, if that is ciphertext.
 * @throws BackendError InvalidArgument
 */
export function ciphertextOf(call: Call): Ciphertext | undefined {
  const keyCheck = keyCheckOf(call);
  return keyCheck && { ...decodeSeal(call.headers.get(SEAL_HEADER) ?? ''), keyCheck };
}

/** Returns the permission check for a part. Any writer may send other parts, but nothing here can check one of ciphertext. */
export function authorizePart(call: Call): Authorize {
  const write = authorize(call, 's3:PutObject');
  if (!call.headers.has(KEY_CHECK_HEADER)) return write;
  const replicate = authorize(call, 's3:ReplicateObject');
  return (...found) => {
    write(...found);
    replicate(...found);
  };
}

/**
 * Lets who may replicate read a whole object without its key, if the request asks for that.
 * @param found returns what the read was authorized on
 */
export function keylessRequest(
  call: Call,
  found: () => Parameters<Authorize> | undefined,
): Pick<HeadObjectRequest, 'mayReadKeyless'> {
  const { headers, operation, query, caller } = call;
  if (!headers.has(KEYLESS_READ_HEADER) || (operation !== 'GetObject' && operation !== 'HeadObject'))
    return {};
  if (caller.kind === 'anonymous' || caller.presigned || headers.has('range') || query.has('partNumber'))
    return {};
  return {
    mayReadKeyless: () => {
      const seen = found();
      return seen !== undefined && isPermitted(call, 's3:ReplicateObject', seen);
    },
  };
}
