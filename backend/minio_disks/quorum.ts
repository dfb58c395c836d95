/** Decides what a key has when the disks of its set disagree. FORMAT.md gives the reasons for the rules. */
import { damaged, UnreadableError } from './errors.ts';
import { internal, legacyVersion, type DiskVersion } from './xl_meta.ts';

/** The versions that one disk has of a key, or why it can't tell. */
export type Vote = readonly DiskVersion[] | UnreadableError;

export interface Decided {
  readonly version: DiskVersion;
  /** Set if the disks don't tell whether the version exists, or with which metadata. */
  readonly doubt?: UnreadableError;
}

/** Metadata that may differ between disks without meaning anything to clients. */
const bookkeeping = /^x-(?:amz-replication-status|minio-internal-(?:replica|inline-data|healing|data-mov))/;

/** Returns the least number of disks that have every write and deletion which MinIO has acknowledged. */
export function majorityOf(disks: number): number {
  return Math.floor(disks / 2) + 1;
}

/**
 * Returns the versions of a key, in no order.
 * @param votes one for each disk of the set
 */
export function decide(votes: readonly Vote[]): Decided[] {
  const failures = votes.filter((vote) => vote instanceof UnreadableError);
  const [failure] = failures;
  if (failure !== undefined && failures.length >= majorityOf(votes.length)) {
    const cause = failures.find(({ reason }) => reason !== 'damaged') ?? failure;
    return [{ version: legacyVersion(), doubt: cause }];
  }
  const byId = new Map<string, DiskVersion[]>();
  for (const vote of votes) {
    if (vote instanceof UnreadableError) continue;
    for (const [id, version] of new Map(vote.map((one) => [one.id, one]))) {
      const copies = byId.get(id);
      if (copies === undefined) byId.set(id, [version]);
      else copies.push(version);
    }
  }
  return [...byId.values()]
    .flatMap((copies) => decideVersion(copies, { disks: votes.length, failures }) ?? [])
    .filter(({ version, doubt }) => doubt !== undefined || !isDeleted(version));
}

/** Returns whether so many disks lack something that the others only have its remains. */
export function isLeftover(count: Record<'disks' | 'having' | 'unknown', number>): boolean {
  const lacking = count.disks - count.having - count.unknown;
  return 2 * lacking >= count.disks && lacking > count.having;
}

function decideVersion(
  copies: readonly DiskVersion[],
  { disks, failures }: { readonly disks: number; readonly failures: readonly UnreadableError[] },
): Decided | undefined {
  const unknown = failures.length;
  const writes = groups(copies, isSameWrite).sort(([a], [b]) => newestFirst(a, b));
  const write = writes.find((same) => same.length >= readQuorum(same[0], disks));
  const doubted = (version: DiskVersion, what: string): Decided => ({
    version,
    doubt: damaged(failures[0] === undefined ? what : `${what} (${failures[0].message})`),
  });
  if (write === undefined) {
    const [newest] = writes;
    if (newest === undefined || isLeftover({ disks, having: copies.length, unknown })) return undefined;
    const needed = readQuorum(newest[0], disks);
    return doubted(newest[0], `it is on ${newest.length} of ${disks} disks, but ${needed} are needed`);
  }
  // Tags, retention and legal holds change without a new time.
  const [[version] = write, rival] = groups(write, hasSameMetadata).sort((a, b) => b.length - a.length);
  if (
    rival !== undefined &&
    rival.length + unknown >= Math.max(majorityOf(disks), readQuorum(version, disks))
  )
    return doubted(version, 'the disks disagree about its metadata');
  return { version };
}

/** Returns the number of disks without which a version can't be read. */
export function readQuorum({ content, metadata }: DiskVersion, disks: number): number {
  const hasShards = content !== undefined && content.storedBytes > 0 && !isTiered(metadata);
  return hasShards ? content.data : Math.ceil(disks / 2);
}

export function isTiered(metadata: DiskVersion['metadata']): boolean {
  return metadata.get(`${internal}transition-status`) === 'complete';
}

/** MinIO keeps deleted versions until it has told a tier or a replica. */
function isDeleted({ metadata }: DiskVersion): boolean {
  return (
    metadata.has(`${internal}free-version`) ||
    /PENDING|FAILED|COMPLETE/.test(metadata.get(`${internal}purgestatus`) ?? '')
  );
}

/** Returns whether two disks have their shards from the same write. */
export function isSameWrite(a: DiskVersion, b: DiskVersion): boolean {
  if (a.id !== b.id || a.mtimeNs !== b.mtimeNs || a.kind !== b.kind) return false;
  const [x, y] = [a.content, b.content];
  if (x === undefined || y === undefined || x.parts === y.parts) return true;
  const iv = `${internal}server-side-encryption-iv`;
  return (
    a.metadata.get('etag') === b.metadata.get('etag') &&
    // A new key for the same content changes the IV too, but keeps the folder.
    (x.folder === y.folder || a.metadata.get(iv) === b.metadata.get(iv)) &&
    x.data === y.data &&
    x.blockBytes === y.blockBytes &&
    x.storedBytes === y.storedBytes &&
    x.shards.every((shard, at) => shard === y.shards[at]) &&
    x.parts.length === y.parts.length &&
    x.parts.every(({ storedBytes }, at) => storedBytes === y.parts[at]?.storedBytes)
  );
}

function hasSameMetadata(a: DiskVersion, b: DiskVersion): boolean {
  if (a.metadata === b.metadata) return true;
  return isContained(a.metadata, b.metadata) && isContained(b.metadata, a.metadata);
}

function isContained(some: DiskVersion['metadata'], all: DiskVersion['metadata']): boolean {
  for (const [name, value] of some) if (all.get(name) !== value && !bookkeeping.test(name)) return false;
  return true;
}

/** Sorts versions by time, newest first. At equal times, an object comes before a delete marker, as in MinIO. */
export function newestFirst(a: DiskVersion, b: DiskVersion): number {
  return Number(b.mtimeNs - a.mtimeNs) || Number(a.kind === 'marker') - Number(b.kind === 'marker');
}

function groups<T>(items: readonly T[], isSame: (a: T, b: T) => boolean): [T, ...T[]][] {
  const found: [T, ...T[]][] = [];
  for (const item of items) {
    const group = found.find(([first]) => isSame(first, item));
    if (group === undefined) found.push([item]);
    else group.push(item);
  }
  return found;
}
