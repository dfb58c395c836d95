import { access, constants, rm } from 'node:fs/promises';
import { hasCode } from '../../../base/system_errors.ts';
import { inTime } from '../../../server/disks/state_copies.ts';
import { UsageError } from '../../../server/errors.ts';
import { judgeDisks, openDisks, type ClaimedDisks } from '../store.ts';
import { notWritable } from '../survey.ts';
import { nearestFolder } from './founding.ts';

type Options = Parameters<typeof openDisks>[1];

/** A host's hold on its disks. A lock is a file, so disks of MinIO get theirs only once the host has a place in a store. */
export class HostClaim {
  /** The disks as the start has found them. */
  readonly found: Omit<ClaimedDisks, 'lock'>;
  readonly #open: () => Promise<ClaimedDisks>;
  #claimed: ClaimedDisks | undefined;

  private constructor(found: ClaimedDisks | HostClaim['found'], open: () => Promise<ClaimedDisks>) {
    this.found = found;
    this.#claimed = 'lock' in found ? found : undefined;
    this.#open = open;
  }

  /** @throws UsageError as `openDisks` does */
  static async open(paths: readonly string[], options: Options): Promise<HostClaim> {
    const open = (): Promise<ClaimedDisks> => openDisks(paths, options);
    const found = await judgeDisks(paths, options);
    if (found.files.length > 0 || !found.besideMinio) return new HostClaim(await open(), open);
    // This must show before the other hosts have made the cluster.
    for (const { path, folder } of found.disks) {
      await inTime(path, access(await nearestFolder(folder), constants.W_OK)).catch(
        async (error: unknown) => {
          throw hasCode(error, 'EACCES', 'EPERM')
            ? await notWritable(path)
            : new UsageError(`${path} can't be written`, { cause: error });
        },
      );
    }
    return new HostClaim(found, open);
  }

  /** Returns the disks with their lock. */
  async take(): Promise<ClaimedDisks> {
    this.#claimed ??= await this.#open();
    if (this.#claimed.files.length > 0 && this.found.files.length === 0)
      throw new UsageError('another start has made a store on these disks meanwhile', {
        kind: 'unavailable',
      });
    return this.#claimed;
  }

  /** @param options.leavesNothing whether the folders that were made for the locks are removed */
  async release({ leavesNothing }: { readonly leavesNothing: boolean }): Promise<void> {
    const empty = this.#claimed?.disks.filter(({ state }) => leavesNothing && state === 'empty') ?? [];
    try {
      for (const { path, folder } of empty) await inTime(path, rm(folder, { recursive: true, force: true }));
    } finally {
      await this.#claimed?.lock.release();
    }
  }
}
