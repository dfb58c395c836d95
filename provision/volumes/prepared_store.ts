import type { HostPath } from '../../backend/minio_disks/host_calls.ts';
import type { Config } from '../../server/config/config.ts';
import type { Tables } from '../plan/config_tables.ts';
import type { StorePlan } from '../plan/store_plan.ts';
import type { HostListKeeper } from './cluster/host_list_keeper.ts';
import type { Growth } from './growth.ts';
import type { Secrets } from './secrets.ts';
import type { ClaimedDisks, PlacedDisk } from './store.ts';

/** Secrets, disks and layout of the store that is about to start. */
export interface PreparedStore extends Pick<ClaimedDisks, 'count' | 'isFounding' | 'besideMinio' | 'lock'> {
  readonly secrets: Secrets;
  /** The disks of this machine. */
  readonly disks: readonly PlacedDisk[];
  /** The folders that this machine's line names. */
  readonly line: readonly string[];
  /** The new folders that the process adds to the store. */
  readonly joining: Growth['joining'];
  /** Whether a disk was ever added or removed. */
  readonly hasGrown: boolean;
  /** Whether the store began with the filesystem backend, and has a plan of one disk. */
  readonly isConverted: boolean;
  /** The founding plan, over which the disks file is laid. Undefined for the filesystem backend. */
  readonly plan: StorePlan | undefined;
  /** Keys of the config for a host of a cluster. They replace those from the settings. */
  readonly hostKeys?: Tables;
  /** Only in a cluster beside MinIO: the disks from which it moves in. */
  readonly minioHostDisks?: readonly HostPath[] | undefined;
  /** Whether this host leaves the default buckets to others, because it can't see which of them MinIO has. */
  readonly leavesBuckets?: boolean;
  /** Only on a host of a cluster. Start it with the store. */
  readonly keeper?: Pick<HostListKeeper, 'start' | 'suggestions'>;
  /** Flags of the server that choose its roles. */
  readonly flags: readonly string[];
  /** Lines for the log of the start. */
  readonly lines: readonly string[];
  /** Marks the folders of a new store. It must be safe to repeat. */
  mark(config: Config): Promise<void>;
}
