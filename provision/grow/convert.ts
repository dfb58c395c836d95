/** Turns a stopped store of the filesystem backend into a distributed store of one disk. README.md has the steps. */
import { randomBytes } from 'node:crypto';
import { readdir, rename, rm, rmdir, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { encodeMembers, membersKey, type MemberSet } from '../../backend/distributed/members/members.ts';
import { filesNode } from '../../backend/files_node.ts';
import { decodeBucket } from '../../backend/engine/rows/bucket_row.ts';
import { localRows, type LocalDatabases } from '../../backend/filesystem/backup.ts';
import {
  archiveName,
  openStoppedMetadata,
  pointerName,
  retiredStateName,
  type MetadataPlace,
} from '../../backend/filesystem/metadata.ts';
import { standingOfFiles } from '../../backend/filesystem/open_lineage_file.ts';
import { isAbsenceCertain, scanPages } from '../../backend/state/state_rows.ts';
import { syncDirectory, writeSynced } from '../../base/files/durable_files.ts';
import { freeSpaceOf } from '../../base/files/free_space.ts';
import { isThere } from '../../base/files/is_there.ts';
import { unlessMissing } from '../../base/system_errors.ts';
import { readableBytes } from '../../base/text/byte_sizes.ts';
import { foundReplicaWith } from '../../s3db/cluster/offline_state.ts';
import { firstMembers } from '../../server/cluster/membership.ts';
import type { BackupRow } from '../../s3db/state/backup_file.ts';
import { encodeKey } from '../../s3db/tables/level_tables.ts';
import type { Config } from '../../server/config/config.ts';
import { filesFolderOf } from '../../server/disks/directories.ts';
import { markNode } from '../../server/disks/marks.ts';
import { UsageError } from '../../server/errors.ts';
import type { Reporter } from '../reporter.ts';

interface Conversion extends MetadataPlace {
  readonly metadataPath: string;
  readonly clusterId: string;
  /** Makes later starts choose the distributed backend. Nothing is refused after this call. */
  readonly record: () => Promise<void>;
  readonly say: Reporter['note'];
}

/** Room for the logs of the new replica and shard node, beside the copy of the metadata. */
const spareBytes = 64 * 1024 ** 2;
const barrierText = 'This store has grown, and its metadata has moved. Start it with s3d 0.18.0 or later.\n';

/** @throws UsageError if the config has something that only the filesystem backend serves */
export function requireConvertible({
  file,
  buckets,
  backend,
  nodes,
  db,
  storage_classes: classes,
}: Config): void {
  if (backend === 'filesystem' && nodes.length + db.length + classes.length > 0)
    throw refusal(
      `${file} has [[nodes]], [[db]] or [[storage_classes]], which don't fit one disk. Remove them, and add storage classes again once the store has its disks`,
    );
  const served = buckets.find(({ pathname }) => pathname !== undefined);
  if (served === undefined) return;
  throw refusal(
    `bucket '${served.name}' serves the directory ${served.pathname}, whose files other programs use, so they can't become shards. Copy its objects into an ordinary bucket, and remove it from ${file}`,
  );
}

/**
 * Converts the store, or finishes a conversion that was interrupted. Does nothing if it is converted.
 * @param config the config of the distributed store, whose first node and replica are new
 * @throws UsageError, after which the filesystem backend still serves the store, unless an earlier call has recorded it
 */
export async function convertStore(config: Config, conversion: Conversion): Promise<void> {
  const { metadataPath } = conversion;
  const [state, retired] = [join(metadataPath, 'state'), join(metadataPath, retiredStateName)];
  const replica = config.db[0];
  const node = config.nodes.find(({ id }) => id === filesNode);
  const isRetired = await isThere(retired);
  // A lost `state/` is mended or refused as at any other start. A disk that was replaced has no `fs/`.
  const hasState =
    (await unlessMissing(stat(state)))?.isDirectory() ??
    (!isRetired && node !== undefined && (await isThere(filesFolderOf(node))) && !(await isThere(node.path)));
  if (!hasState && !isRetired) return;
  const hasGrown = config.nodes.some(({ beside }) => beside !== undefined);
  if (
    replica === undefined ||
    node === undefined ||
    hasGrown ||
    (hasState && (await isThere(replica.path)))
  ) {
    // The disk is an old copy. Its node and replica have no marks, so they count as lost.
    conversion.say(`warning: ${state} is from before this store grew, and is not used`);
    return;
  }
  const staged = `${replica.path}.converting`;
  if (hasState) {
    requireConvertible(config);
    const databases = await openStoppedMetadata(conversion);
    try {
      await requireFit(databases, { files: filesFolderOf(node), logger: conversion.logger });
      // The config of a host names the nodes of the others too, which must join as a step of growth.
      const members = config.nodes.length > 1 ? firstMembers({ ...config, nodes: [node] }) : undefined;
      await stageReplica(databases, { ...conversion, staged, slot: replica.id, members });
      await conversion.record();
      // The locks are still held, so no other s3d has written since the copy.
      await move(state, retired);
    } finally {
      await databases.users.close().finally(() => databases.state.close());
    }
  }
  // Earlier releases would make new metadata here, and serve an empty store.
  await writeSynced(state, barrierText);
  await markNode(node, { config, clusterId: conversion.clusterId });
  if (await isThere(staged)) await move(staged, replica.path);
  const archive = join(conversion.basePath, archiveName);
  for (const path of [
    join(archive, 'state'),
    join(archive, 'users'),
    join(archive, pointerName),
    join(metadataPath, 'users'),
  ])
    await rm(path, { recursive: true, force: true });
  // The operator may keep other files in a folder of that name.
  await unlessMissing(rmdir(archive), 'ENOTEMPTY', 'EBUSY', 'ENOTDIR');
  // This goes last, because it says that these steps are unfinished.
  await rm(retired, { recursive: true, force: true });
  await syncDirectory(metadataPath);
}

async function requireFit(
  { state, users }: LocalDatabases,
  { files, logger }: Pick<Conversion, 'logger'> & { readonly files: string },
): Promise<void> {
  if (!(await isAbsenceCertain(state)) || !(await isAbsenceCertain(users)))
    throw refusal("its metadata is damaged. Run 's3d recover' first");
  // No later start looks at the mark of these files, which is what shows that the metadata is an older copy.
  const standing = await standingOfFiles(state, { directory: files, logger });
  if (standing !== 'known')
    throw refusal(
      `${standing === undefined ? 'deletion is halted' : 'its files have not been checked'}, so it may have files that its metadata doesn't know. Start it as before, and do what 's3d admin health' says`,
    );
  for await (const { items } of scanPages(state, {
    table: 'buckets',
    prefix: new Uint8Array(0),
    limit: 1000,
  })) {
    const open = items.map(({ value }) => decodeBucket(value)).find((bucket) => bucket.public);
    if (open !== undefined)
      throw refusal(
        `bucket '${open.name}' is public by [[buckets]], which a store of several disks doesn't read. Give it a bucket policy, remove it from the config, and start the store once as before`,
      );
  }
}

async function stageReplica(
  databases: LocalDatabases,
  {
    staged,
    slot,
    members,
    metadataPath,
    say,
  }: Conversion & { readonly staged: string; readonly slot: number; readonly members: MemberSet | undefined },
): Promise<void> {
  await rm(staged, { recursive: true, force: true });
  const neededBytes =
    (await sizeOf(join(metadataPath, 'state'))) + (await sizeOf(join(metadataPath, 'users'))) + spareBytes;
  const freeBytes = await freeSpaceOf(metadataPath);
  if (freeBytes < neededBytes)
    throw refusal(
      `its disk needs ${readableBytes(neededBytes)} for a copy of the metadata, and has ${readableBytes(freeBytes)}. Start it as before, and delete some objects`,
    );
  say(
    'converting the metadata for several disks; the objects stay where they are until the store serves again',
  );
  const source = {
    index: 1,
    term: 1,
    logTimeMs: databases.state.timeMs(),
    rows: members === undefined ? localRows(databases) : withMembers(localRows(databases), members),
  };
  try {
    await foundReplicaWith(source, {
      directory: staged,
      slot,
      id: randomBytes(16).toString('hex'),
      former: [],
    });
  } catch (error) {
    await rm(staged, { recursive: true, force: true });
    throw error;
  }
}

async function* withMembers(rows: AsyncIterable<BackupRow>, members: MemberSet): AsyncGenerator<BackupRow> {
  const row: BackupRow = [encodeKey('state', membersKey), encodeMembers(members)];
  let isDue = true;
  for await (const [key, value] of rows) {
    const order = Buffer.compare(key, row[0]);
    if (isDue && order >= 0) yield row;
    isDue &&= order < 0;
    if (order !== 0) yield [key, value];
  }
  if (isDue) yield row;
}

async function sizeOf(folder: string): Promise<number> {
  let bytes = 0;
  // LevelDB may be compacting.
  for (const name of await readdir(folder))
    bytes += (await unlessMissing(stat(join(folder, name))))?.size ?? 0;
  return bytes;
}

async function move(from: string, to: string): Promise<void> {
  await rename(from, to);
  await syncDirectory(dirname(to));
}

function refusal(reason: string): UsageError {
  return new UsageError(`this store can't grow yet, and nothing was changed: ${reason}`, { kind: 'refused' });
}
