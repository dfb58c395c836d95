import type { Config } from '../../server/config/config.ts';
import type { Tables } from '../plan/config_tables.ts';
import type { StorePlan } from '../plan/store_plan.ts';
import type { Secrets } from './secrets.ts';
import type { ClaimedDisks, PlacedDisk } from './store.ts';

/** Secrets, disks and layout of the store that is about to start. */
export interface PreparedStore extends Pick<ClaimedDisks, 'isFounding' | 'besideMinio' | 'lock'> {
  readonly secrets: Secrets;
  /** The disks of this machine. */
  readonly disks: readonly PlacedDisk[];
  /** Number of the store's disks, with those of other hosts. */
  readonly count: number;
  /** Undefined for one folder, which gets the filesystem backend. */
  readonly plan: StorePlan | undefined;
  /** Keys of the config for a host of a cluster. They replace those from the settings. */
  readonly hostKeys?: Tables;
  /** Flags of the server that choose its roles. */
  readonly flags: readonly string[];
  /** Lines for the log of the start. */
  readonly lines: readonly string[];
  /** Marks the folders of a new store. It must be safe to repeat. */
  mark(config: Config): Promise<void>;
}
