/** What only the sites of a pair tell each other about a version. */
import { createHash } from 'node:crypto';
import { deflateRawSync, inflateRawSync } from 'node:zlib';
import { given } from '../../base/given.ts';
import { aclWritesField, withdrawnField, type VersionRow } from '../engine/rows/version_row.ts';
import { parseJson } from '../../base/parsing/json.ts';
import { BackendError } from '../errors.ts';
import type { RemoteHeaders } from '../remotes/remote.ts';
import type { Original } from '../requests/foreign.ts';
import { arrayOf, boolean, integer, mapOf, optional, text } from '../state/fields.ts';

/** Header beside `REPLICA_HEADER` with the owner and the ACL. It is compressed, because three long ACLs must fit in. */
export const ORIGINAL_HEADER = 'x-amz-s3d-original';

/** Header with which HeadObject tells the other site the `accessDigest` of a version. */
export const ACCESS_HEADER = 'x-s3d-access';

/** Header with which HeadObject tells the other site that a version is withdrawn. */
export const WITHDRAWN_HEADER = 'x-s3d-withdrawn';

const maxJsonBytes = 256 * 1024;

type Sent = Omit<Original, 'commonAcl'>;

const original = mapOf<Sent>({
  owner: mapOf({ id: text, displayName: text }),
  acl: optional(text),
  aclWrites: optional(aclWritesField),
  isReplica: boolean,
  terms: optional(arrayOf(text)),
  withdrawn: optional(withdrawnField),
  uncoveredMs: optional(integer),
  revivedMs: optional(integer),
  replaces: optional(mapOf({ versionId: text, etag: text })),
  isReplaced: optional(boolean),
});

export function encodeOriginal(row: VersionRow, terms?: readonly string[]): RemoteHeaders {
  const json = JSON.stringify(
    original.write({ ...row, isReplica: row.replication === 'REPLICA', ...given({ terms }) }),
  );
  return { [ORIGINAL_HEADER]: deflateRawSync(json).toString('base64url') };
}

/**
 * Parses the value of `ORIGINAL_HEADER`.
 * @param checkAcl throws for a text that is no ACL
 * @throws BackendError InvalidArgument
 */
export function decodeOriginal(value: string, checkAcl: (acl: string | undefined) => unknown): Sent {
  try {
    const json = inflateRawSync(Buffer.from(value, 'base64url'), { maxOutputLength: maxJsonBytes });
    const sent = original.read(parseJson(json.toString()), { kind: 'original' });
    for (const { acl } of [sent, ...(sent.aclWrites ?? [])]) checkAcl(acl);
    return sent;
  } catch {
    throw new BackendError('InvalidArgument', `The header ${ORIGINAL_HEADER} is invalid.`, {
      ArgumentName: ORIGINAL_HEADER,
    });
  }
}

export function accessDigest({ owner, acl }: Pick<VersionRow, 'owner' | 'acl'>): string {
  return createHash('sha256')
    .update(JSON.stringify([owner.id, acl ?? null]))
    .digest('base64url');
}

/** Returns whether the other site's answer to HEAD shows another owner or ACL. Other stores tell neither. */
export function hasOtherAccess(headers: RemoteHeaders, row: VersionRow): boolean {
  const theirs = headers[ACCESS_HEADER];
  return theirs !== undefined && theirs !== accessDigest(row);
}
