import type { DirectoryLock } from '../../base/files/file_system.ts';
import type { Config } from '../../server/config/config.ts';
import { UsageError } from '../../server/errors.ts';
import type { Tables } from '../plan/config_tables.ts';
import type { StorePlan } from '../plan/store_plan.ts';
import type { Secrets } from './secrets.ts';
import { saveStoreFiles, type PlacedDisk } from './store.ts';

/** Secrets, disks and layout of the store that is about to start. */
export interface PreparedStore {
  readonly secrets: Secrets;
  /** The disks of this machine. */
  readonly disks: readonly PlacedDisk[];
  /** Number of the store's disks, with those of other hosts. */
  readonly count: number;
  /** Whether all of `disks` are to get their store file and their marks now. */
  readonly isFounding: boolean;
  /** Whether files of MinIO on the disks move in. */
  readonly besideMinio: boolean;
  /** The locks of `claimDisks`. */
  readonly lock: DirectoryLock;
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

/**
 * Founds the store, or brings the store files up to date. After a crash at any step, the same line goes on.
 * @returns warnings
 */
export async function writeDisks(store: PreparedStore, config: Config): Promise<string[]> {
  const { secrets, disks } = store;
  const require = (problems: readonly string[]): void => {
    if (problems.length > 0) throw new UsageError(problems.join('\n'), { kind: 'unavailable' });
  };
  if (store.isFounding) {
    require(await saveStoreFiles(disks, { ...store, isFounded: false }));
    await store.mark(config);
    require(await saveStoreFiles(disks, { ...store, isFounded: true }));
    return [];
  }
  const members = disks.filter(({ member }) => member !== undefined);
  const problems = await saveStoreFiles(members, { ...store, isFounded: true });
  if (secrets.isResealed && problems.length >= members.length / 2) require(problems);
  return problems;
}
