import { readdir, rename, rm, stat, utimes, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { threadId } from 'node:worker_threads';
import { withTimeout } from '../../base/async/waiting.ts';
import { unlessMissing } from '../../base/system_errors.ts';
import { diskFolder } from '../disks/directories.ts';
import { hasOwnMark, inTime } from '../disks/state_copies.ts';
import type { FeatureThread } from './feature.ts';

export const warnsOfLossMs = 3_600_000;
const retryMs = 10_000;
/** A disk that hangs must not delay the start for long. */
const diskTimeout = { ms: 3000, late: () => false };

/**
 * Empty files that tell the next process of a loss. `.unsent-KIND.THREAD` exists while something waits only in memory, and
 * `.unsent-KIND.lost` has the time of the last loss. They aren't in the metadata, whose outage causes backlogs, and they
 * aren't synced, because they change several times a second.
 */
export class BacklogMark {
  readonly #context: FeatureThread['context'];
  readonly #prefix: string;
  #folder: string | undefined;
  #isWanted = false;
  #isSet = false;
  #hasNewLoss = false;
  #saving: Promise<void> | undefined;
  #failedAtMs = -Infinity;
  #earlierLossMs = -Infinity;

  constructor(kind: 'audit' | 'events', { context, holder }: Pick<FeatureThread, 'context' | 'holder'>) {
    this.#context = context;
    // Several processes can share a `base_path`.
    this.#prefix = context.config.disks.copy_state ? `.unsent-${kind}.` : `.unsent-${kind}-${holder}.`;
  }

  /** Whether an earlier process may have lost something. True for an hour after that became known. */
  get hasEarlierLoss(): boolean {
    return Math.abs(this.#context.clock() - this.#earlierLossMs) < warnsOfLossMs;
  }

  /** Reads the marks of earlier processes. Call it before any thread serves requests. */
  async recover(): Promise<void> {
    const read = (folder: string): Promise<void> =>
      inTime(folder, this.#recoverIn(folder)).catch((error: unknown) => this.#warn(error));
    await Promise.all((await this.#folders()).map(read));
  }

  /** Resolves when the mark is saved, or the failure is logged. */
  async set(isWaiting: boolean): Promise<void> {
    this.#isWanted = isWaiting;
    if (this.#isBehind && performance.now() - this.#failedAtMs > retryMs) this.#saving ??= this.#save();
    await this.#saving;
  }

  noteLoss(): void {
    this.#hasNewLoss = true;
    void this.set(this.#isWanted);
  }

  get #isBehind(): boolean {
    return this.#hasNewLoss || this.#isSet !== this.#isWanted;
  }

  async #save(): Promise<void> {
    try {
      const folder = (this.#folder ??= (await this.#folders())[0]);
      if (folder === undefined) throw new Error('no disk is in service');
      const own = join(folder, `${this.#prefix}${threadId}`);
      while (this.#isBehind) {
        if (this.#hasNewLoss) {
          await writeFile(join(folder, `${this.#prefix}lost`), '');
          this.#hasNewLoss = false;
        } else {
          await (this.#isSet ? rm(own, { force: true }) : writeFile(own, ''));
          this.#isSet = !this.#isSet;
        }
      }
    } catch (error) {
      this.#folder = undefined;
      this.#failedAtMs = performance.now();
      this.#warn(error);
    }
    this.#saving = undefined;
  }

  async #recoverIn(folder: string): Promise<void> {
    const { clock, logger } = this.#context;
    const lost = join(folder, `${this.#prefix}lost`);
    for (const name of (await unlessMissing(readdir(folder))) ?? []) {
      const path = join(folder, name);
      if (!name.startsWith(this.#prefix) || path === lost) continue;
      this.#earlierLossMs = clock();
      logger.warn({ path }, 'the last process ended while audit entries or events waited in memory');
      await utimes(path, clock() / 1000, clock() / 1000);
      await rename(path, lost);
    }
    const lostAtMs = (await unlessMissing(stat(lost)))?.mtimeMs ?? -Infinity;
    this.#earlierLossMs = Math.max(this.#earlierLossMs, lostAtMs);
  }

  /** Returns the folders that outlast the process. A disk that fails is left out; `health` reports it anyway. */
  async #folders(): Promise<string[]> {
    const { config, roles, identity } = this.#context;
    if (!config.disks.copy_state) return [config.base_path];
    const found = await Promise.allSettled(
      roles.nodes.map(async (node) =>
        (await withTimeout(hasOwnMark(node, identity.clusterId), diskTimeout)) ? [diskFolder(node.path)] : [],
      ),
    );
    return found.flatMap((one) => (one.status === 'fulfilled' ? one.value : []));
  }

  #warn(error: unknown): void {
    this.#context.logger.warn(
      { err: error },
      "can't keep track of unsent audit entries or events across a restart",
    );
  }
}
