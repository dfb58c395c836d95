import { readdir, rename, rm, stat, utimes, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { threadId } from 'node:worker_threads';
import { withTimeout } from '../../base/async/waiting.ts';
import { syncDirectory } from '../../base/files/durable_files.ts';
import { unlessMissing } from '../../base/system_errors.ts';
import type { NodeConfig } from '../config/roles.ts';
import { diskFolder } from '../disks/directories.ts';
import { hasOwnMark } from '../disks/state_copies.ts';
import type { FeatureThread } from './feature.ts';

export const warnsOfLossMs = 3_600_000;
const retryMs = 10_000;
/** A disk that hangs must not delay the start for long. Its call goes on, and still counts if it ends. */
const diskTimeout = { ms: 3000, late: () => false };

/**
 * Empty files on each disk that tell the next process of a loss. `.unsent-KIND.THREAD` exists while something may wait only
 * in memory, and `.unsent-KIND.lost` has the time of the last loss. They aren't in the metadata, whose outage causes backlogs.
 */
export class BacklogMark {
  readonly #context: FeatureThread['context'];
  readonly #prefix: string;
  /** Folders with a call under way. One that hangs gets no second call. */
  readonly #busy = new Set<string>();
  #isWanted = false;
  #isSet: boolean | undefined = false;
  #hasNewLoss = false;
  #saving: Promise<void> | undefined;
  #failedAtMs = -Infinity;
  #earlierLossMs = -Infinity;

  constructor(kind: 'audit' | 'events', { context, holder }: Pick<FeatureThread, 'context' | 'holder'>) {
    this.#context = context;
    const { config, roles } = context;
    // Several processes can share a `base_path`. Gateways without disks differ only in their ports.
    const name =
      config.backend === 'distributed' && roles.nodes.length === 0 ? `${holder}-${config.port}` : holder;
    this.#prefix = config.disks.copy_state ? `.unsent-${kind}.` : `.unsent-${kind}-${name}.`;
  }

  /** Whether an earlier process may have lost something. True for an hour after that became known. */
  get hasEarlierLoss(): boolean {
    return Math.abs(this.#context.clock() - this.#earlierLossMs) < warnsOfLossMs;
  }

  /** Reads the marks of earlier processes. Call it before any thread serves requests. */
  async recover(): Promise<void> {
    await this.#inEachFolder((folder) => this.#recoverIn(folder));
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
    while (this.#isBehind) {
      const [isWanted, hasNewLoss] = [this.#isWanted, this.#hasNewLoss];
      const isSaved = await this.#inEachFolder(async (folder) => {
        const own = join(folder, `${this.#prefix}${threadId}`);
        if (hasNewLoss) await writeFile(join(folder, `${this.#prefix}lost`), '');
        await (isWanted ? writeFile(own, '') : rm(own, { force: true }));
        await syncDirectory(folder);
      });
      this.#isSet = isSaved ? isWanted : undefined;
      if (!isSaved) {
        this.#failedAtMs = performance.now();
        break;
      }
      if (hasNewLoss) this.#hasNewLoss = false;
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
      logger.warn({ path }, 'the last process ended while audit entries or events may have waited in memory');
      await utimes(path, clock() / 1000, clock() / 1000);
      await rename(path, lost);
    }
    const lostAtMs = (await unlessMissing(stat(lost)))?.mtimeMs ?? -Infinity;
    this.#earlierLossMs = Math.max(this.#earlierLossMs, lostAtMs);
  }

  /** Runs a step in each folder that outlasts the process. Returns whether it succeeded in any; failures are logged. */
  async #inEachFolder(step: (folder: string) => Promise<void>): Promise<boolean> {
    const { config, roles, identity, logger } = this.#context;
    const attempt = async (node: NodeConfig | undefined): Promise<boolean> => {
      const folder = node === undefined ? config.base_path : diskFolder(node.path);
      if (this.#busy.has(folder)) return false;
      this.#busy.add(folder);
      try {
        if (node !== undefined && !(await hasOwnMark(node, identity.clusterId))) return false;
        await step(folder);
        return true;
      } catch (error) {
        logger.warn(
          { err: error, folder },
          "can't keep track of unsent audit entries or events across a restart",
        );
        return false;
      } finally {
        this.#busy.delete(folder);
      }
    };
    const places = config.disks.copy_state ? roles.nodes : [undefined];
    return (await Promise.all(places.map((node) => withTimeout(attempt(node), diskTimeout)))).includes(true);
  }
}
