/**
 * Merges the ACLs of a version between paired sites. A version keeps the last write of each site, and marks those that a
 * later write has seen. Where several are left, the writes were concurrent, and only what all of them grant is granted.
 */
import { given } from '../../../base/given.ts';
import type { AclWrite, Bucket, Original } from '../../backend.ts';
import { isPaired } from '../../replication_configuration.ts';
import type { VersionRow } from '../rows/version_row.ts';

/** Each refill of a site adds a writer. */
const maxWriters = 8;

/** Returns the row with the ACL that a client has set. An unchanged ACL counts too, because it revokes a concurrent grant. */
export function writeAcl(
  row: VersionRow,
  write: { readonly acl: string | undefined; readonly bucket: Bucket; readonly nowMs: number },
): VersionRow {
  const { acl, bucket, nowMs } = write;
  if (!isPaired(bucket) && row.aclWrites === undefined) return withAcl(row, acl);
  const writer = Buffer.from(row.bucketId).toString('hex');
  const before = row.aclWrites ?? [];
  const atMs = Math.max(Math.floor(nowMs), ...before.map((one) => one.atMs + 1));
  const replaced = before
    .filter((one) => one.writer !== writer)
    .sort((a, b) => b.atMs - a.atMs)
    .slice(0, maxWriters - 1)
    .map((one) => ({ writer: one.writer, atMs: one.atMs, isReplaced: true }));
  return { ...withAcl(row, acl), aclWrites: byWriter([...replaced, { writer, atMs, ...given({ acl }) }]) };
}

/**
 * Returns the row of a version that both sites of a pair have. If it grants something, it records its ACL's writes even
 * after the pair has ended, so that a later pairing doesn't undo a revocation.
 */
export function sharedAcl(row: VersionRow): VersionRow {
  return row.acl === undefined ? row : { aclWrites: [], ...row };
}

/** Takes over the owner and the ACL from the other site. Neither the order of such calls nor repetitions matter. */
export function mergeAccess(row: VersionRow, theirs: Original): VersionRow {
  const isOurs = row.replication !== 'REPLICA';
  // A replica from before the pairing belongs to the account that sent it, and has no ACL.
  const isAdopted = !isOurs && !theirs.isReplica;
  const owner = isAdopted ? theirs.owner : row.owner;
  const latest = new Map<string, AclWrite>();
  for (const write of [...(row.aclWrites ?? []), ...(theirs.aclWrites ?? [])]) {
    const other = latest.get(write.writer);
    if (other === undefined || outranks(write, other)) latest.set(write.writer, write);
  }
  const aclWrites = byWriter([...latest.values()]);
  let acls = aclWrites.filter((write) => write.isReplaced !== true).map((write) => write.acl);
  if (aclWrites.length === 0) {
    if (isOurs && theirs.isReplica) return row;
    acls = isAdopted ? [theirs.acl] : [row.acl, theirs.acl].sort();
  }
  const acl = new Set(acls).size > 1 ? theirs.commonAcl(acls, owner.id) : acls[0];
  return sharedAcl({ ...withAcl(row, acl), owner, ...(aclWrites.length === 0 ? {} : { aclWrites }) });
}

/** Only a site that was restored from a backup can write two ACLs with one time. */
function outranks(write: AclWrite, other: AclWrite): boolean {
  if (write.atMs !== other.atMs) return write.atMs > other.atMs;
  return other.isReplaced !== true && (write.isReplaced === true || (write.acl ?? '') < (other.acl ?? ''));
}

function byWriter(writes: readonly AclWrite[]): AclWrite[] {
  return writes.toSorted((a, b) => (a.writer < b.writer ? -1 : 1));
}

function withAcl(row: VersionRow, acl: string | undefined): VersionRow {
  const { acl: _, ...rest } = row;
  return acl === undefined ? rest : { ...rest, acl };
}
