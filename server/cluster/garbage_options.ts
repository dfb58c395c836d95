import type { DatabaseView } from '../../admin/cluster/cluster_view.ts';
import type { ShardNode } from '../../backend/distributed/ports.ts';
import type { EngineOptions } from '../../backend/engine/engine.ts';
import { given } from '../../base/given.ts';
import { reusedFor } from '../../base/async/reused_for.ts';
import { defaultReserveBytes } from '../../s3db/replica/replica.ts';
import { RESERVE_BYTES } from '../../shards/store/shard_store.ts';
import { retainedBackups } from '../../backend/backups/schedule_row.ts';
import type { Config } from '../config/config.ts';
import { readGcDelayMs } from '../config/stored_values.ts';
import { diskOf, keepForBackupBytes, keepsForBackup } from './backup_space.ts';

/** Space above the reserve below which a node's space is scarce, and the largest share of a small disk that it takes. */
const margin = { bytes: 3 * RESERVE_BYTES, share: 0.2 };
/** A disk with less than this above its reserve is about to refuse writes. */
const leastMarginBytes = 16 * 1024 ** 2;
/** Time for which the status of the replicas is reused, so that one check asks them once. */
const statusMs = 1000;

interface Cluster {
  readonly nodes: () => readonly ShardNode[];
  readonly databases: () => Promise<readonly DatabaseView[]>;
  readonly code: () => Config['rs'];
  /** Returns the number of shards of the widest erasure code. */
  readonly shards: () => number;
}

/** Returns the engine's options for the config's table `[gc]` in a cluster. */
export function garbageOptions(
  config: Config,
  { nodes, databases, code, shards }: Cluster,
): Pick<
  EngineOptions,
  | 'gcDelayMs'
  | 'readGcDelayMs'
  | 'garbageIntervalMs'
  | 'keepForBackupBytes'
  | 'retainedBackups'
  | 'isSpaceScarce'
> {
  const keptBytes = (): Promise<number> =>
    keepForBackupBytes({ nodes: nodes(), rs: code(), keep: config.gc.keep_for_backup });
  const replicas = reusedFor(statusMs, databases);
  const { backup } = config;
  return {
    gcDelayMs: config.gc.delay,
    readGcDelayMs: (state) => readGcDelayMs(config, state),
    ...given({ garbageIntervalMs: config.gc.interval }),
    ...(keepsForBackup(config) ? { keepForBackupBytes: keptBytes } : {}),
    ...(backup && { retainedBackups: (state) => retainedBackups(state, backup.keep) }),
    isSpaceScarce: async (kind) => {
      if (kind === 'content') return isShardSpaceScarce(nodes(), shards());
      if (kind === 'metadata') return isDatabaseFull(await replicas());
      // Backups and archives contain inline content, so it can go before any replica is full.
      return (await replicas()).some(({ disk }) => (disk?.freeBytes ?? Infinity) < 2 * defaultReserveBytes);
    },
  };
}

/**
 * Returns whether new objects are about to lose shards for lack of space: some node is nearly full, and in no erasure set
 * are there enough other nodes. One small disk that writes can pass over doesn't shorten how far back a restore reaches.
 */
export async function isShardSpaceScarce(
  nodes: readonly ShardNode[],
  shards: number,
  { isAtReserve = false } = {},
): Promise<boolean> {
  const writable = nodes.filter(({ emptying }) => emptying !== true);
  const disks = await Promise.all(writable.map(diskOf));
  const roomyBySet = new Map<number | undefined, number>();
  let isAnyShort = false;
  for (const [at, disk] of disks.entries()) {
    if (disk === undefined) continue;
    const set = writable[at]?.set;
    const isShort =
      disk.freeBytes < (isAtReserve ? RESERVE_BYTES + leastMarginBytes : scarceBelowBytes(disk.sizeBytes));
    if (isShort) isAnyShort = true;
    else roomyBySet.set(set, (roomyBySet.get(set) ?? 0) + 1);
  }
  return isAnyShort && Math.max(0, ...roomyBySet.values()) < shards;
}

/** Returns the free space below which a disk of this size is nearly full. */
export function scarceBelowBytes(sizeBytes: number): number {
  return RESERVE_BYTES + Math.min(margin.bytes, margin.share * sizeBytes);
}

/** Returns whether the database refuses writes for lack of space. A minority of full replicas only gives up leadership. */
export function isDatabaseFull(databases: readonly DatabaseView[]): boolean {
  const disks = databases.flatMap(({ disk, read_replica: isReader }) =>
    isReader === true ? [] : (disk ?? []),
  );
  const full = disks.filter(({ isFull }) => isFull).length;
  return full > 0 && 2 * full >= disks.length;
}
