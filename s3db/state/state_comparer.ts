import { setImmediate } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import type { Admission } from '../../base/async/admission.ts';
import { sleep } from '../../base/time/clock.ts';
import type { Batch } from '../database.ts';
import { ReplicaFailedError } from '../driver/driver_errors.ts';
import type { Logger } from '../../base/logger.ts';
import type { Status } from '../raft/types.ts';
import { comparisonStart, digestReport, type ClusterRows } from './cluster_rows.ts';
import {
  judgeComparison,
  StateDiffersError,
  StateDigester,
  type ComparisonRequest,
  type ComparisonVerdict,
} from './state_comparison.ts';

/** The rows that all replicas share, with their values, as they are after the log entry of a comparison. */
export type ComparedRows = AsyncIterable<readonly [key: Uint8Array, value: Uint8Array]>;

interface StateComparerOptions {
  readonly cluster: () => ClusterRows;
  readonly logTimeMs: () => number;
  readonly status: () => Status;
  /** Whether every other voter is connected now. */
  readonly othersAreUp: () => boolean;
  /**
   * Commits a batch through the current leader.
   * @throws if it is not certain that the batch was committed
   */
  readonly write: (batch: Batch) => Promise<void>;
  readonly logger: Logger;
  /** Called when the state of this replica is wrong. The replica must stop and be rebuilt from the others. */
  readonly onDiffers: (error: StateDiffersError) => void;
  readonly newId: () => string;
  readonly timing?: ComparisonTiming;
  readonly admission?: Admission | undefined;
  /** Wakes sleeping disks. A leader whose write has to wait for them would step down. */
  readonly wakeDisks?: (() => Promise<void> | undefined) | undefined;
}

/** Times in milliseconds. */
export interface ComparisonTiming {
  /** Delay from the start of the leader's process to the first comparison. */
  readonly firstMs: number;
  /** Interval between comparisons while all states are equal. */
  readonly everyMs: number;
  /** Delay before a comparison is repeated because a replica did not answer or states differed. */
  readonly retryMs: number;
  /** Pause between two attempts to report a digest. */
  readonly pauseMs: number;
}

const defaultTiming: ComparisonTiming = {
  firstMs: 60_000,
  everyMs: 7 * 24 * 3_600_000,
  retryMs: 3_600_000,
  pauseMs: 1000,
};
const maxReportAttempts = 60;
const rowsPerStep = 25;

/**
 * Compares the states of the replicas at regular intervals. The leader starts a comparison, every replica reports its
 * digest, and each one evaluates all reports. If the rows of a replica differ from those of a majority, it stops, and
 * is rebuilt from the others at its next start. Without a majority, nothing is replaced: `verdict` names the rows, and
 * an operator must decide.
 */
export class StateComparer {
  readonly #options: StateComparerOptions;
  readonly #timing: ComparisonTiming;
  readonly #createdMs = performance.now();
  #digesting: Promise<void> = Promise.resolve();
  #judged: { readonly id: string; readonly verdict: ComparisonVerdict } | undefined;
  #starting: Promise<void> | undefined;
  #closed = false;

  constructor(options: StateComparerOptions) {
    this.#options = options;
    this.#timing = options.timing ?? defaultTiming;
  }

  /** Result of the latest comparison; undefined before the first. */
  get verdict(): ComparisonVerdict | undefined {
    return this.#judge();
  }

  /** Computes and reports the digest of the rows. A newer comparison cancels an older one. */
  compare(request: ComparisonRequest, rows: ComparedRows): void {
    this.#digesting = this.#digesting
      .then(() => this.#digestAndReport(request, rows))
      .catch((error: unknown) => {
        this.#options.logger.warn(
          { error: String(error) },
          'this replica could not report the digest of its state; the comparison is repeated later',
        );
      });
  }

  /** Must be called about twice a second. */
  maintain(): void {
    if (this.#closed) return;
    const verdict = this.#judge();
    if (verdict?.kind === 'minority') this.#stopIfDiffering(verdict.differing);
    if (verdict?.kind === 'equal') this.#stopIfDiffering(this.#differingLearners());
    const { status } = this.#options;
    if (status().role !== 'leader' || status().configuration.voters.length < 2) return;
    if (performance.now() - this.#createdMs < this.#timing.firstMs) return;
    const path = this.#nextPath(verdict);
    if (path === undefined) return;
    this.#starting ??= this.#start(path).finally(() => (this.#starting = undefined));
  }

  /** Stops all current work. */
  async close(): Promise<void> {
    this.#closed = true;
    await this.#digesting;
    await this.#starting;
  }

  /**
   * Returns the `path` of the comparison to start now: the prefix of the key hashes that it covers, empty for all rows.
   * Returns undefined if no comparison is due.
   */
  #nextPath(verdict: ComparisonVerdict | undefined): string | undefined {
    const { comparison } = this.#options.cluster();
    if (comparison === undefined || verdict === undefined) return '';
    const ageMs = this.#options.logTimeMs() - comparison.startedMs;
    switch (verdict.kind) {
      case 'waiting':
        return ageMs >= this.#timing.retryMs ? comparison.path : undefined;
      case 'undecided':
        if (verdict.nextPath !== undefined) return verdict.nextPath;
        return ageMs >= this.#timing.retryMs ? '' : undefined;
      case 'minority':
        // The replica that differed may have been replaced since, and the new one may not have reported yet.
        return ageMs >= this.#timing.retryMs ? '' : undefined;
      case 'equal':
        return ageMs >= this.#timing.everyMs ? '' : undefined;
    }
  }

  async #start(path: string): Promise<void> {
    const { cluster, logTimeMs, write, newId, logger } = this.#options;
    const waking = this.#options.wakeDisks?.();
    if (waking !== undefined) await waking;
    const request = { id: newId(), path, startedMs: logTimeMs() };
    try {
      await write(comparisonStart(cluster(), request));
    } catch (error) {
      if (error instanceof ReplicaFailedError) return;
      // Leadership has moved, or another leader has started a comparison. The next call of `maintain` tries again if a
      // comparison is still due.
      logger.debug({ error: String(error) }, 'no comparison of the replicas was started');
    }
  }

  #judge(): ComparisonVerdict | undefined {
    const { cluster, status, logger } = this.#options;
    const { comparison, reports } = cluster();
    if (comparison === undefined) return undefined;
    if (this.#judged?.id === comparison.id) return this.#judged.verdict;
    const reported = new Map(
      [...reports]
        .filter(([, report]) => report.id === comparison.id)
        .map(([name, report]) => [name, report.digest]),
    );
    const voters = status().configuration.voters.map(String);
    const verdict = judgeComparison(comparison.path, reported, voters);
    if (verdict.kind === 'waiting') return verdict;
    this.#judged = { id: comparison.id, verdict };
    if (verdict.kind === 'equal') logger.info({}, 'all replicas hold the same rows');
    if (verdict.kind === 'undecided' && verdict.nextPath === undefined) {
      logger.error(
        { rows: verdict.rows },
        "the replicas hold different rows and no majority agrees: nothing is replaced; 's3d admin db status' names the rows",
      );
    }
    return verdict;
  }

  /** Returns the learners whose rows differ from those of the voters. They have no say, but they serve reads. */
  #differingLearners(): string[] {
    const { comparison, reports } = this.#options.cluster();
    const { voters, learners } = this.#options.status().configuration;
    const digestOf = (id: bigint): unknown => {
      const report = reports.get(String(id));
      return report?.id === comparison?.id ? report?.digest : undefined;
    };
    const agreed = voters.map(digestOf).find((digest) => digest !== undefined);
    if (agreed === undefined) return [];
    return learners.filter((id) => !isDeepStrictEqual(digestOf(id) ?? agreed, agreed)).map(String);
  }

  /** Stops this replica if its rows differ, but only while the others can continue without it. */
  #stopIfDiffering(differing: readonly string[]): void {
    const { status, othersAreUp, onDiffers } = this.#options;
    if (!differing.includes(String(status().id)) || !othersAreUp()) return;
    this.#closed = true;
    onDiffers(new StateDiffersError('the rows of this replica differ from those of the majority'));
  }

  async #digestAndReport(request: ComparisonRequest, rows: ComparedRows): Promise<void> {
    const { status, write, cluster, admission } = this.#options;
    const isCurrent = (): boolean => !this.#closed && cluster().comparison?.id === request.id;
    const digester = new StateDigester(request.path);
    // A comparison that takes too long begins again, so a large database must stop resting.
    const restsUntilMs = performance.now() + this.#timing.retryMs / 4;
    let count = 0;
    for await (const [key, value] of rows) {
      if (++count % rowsPerStep === 0 && performance.now() < restsUntilMs) {
        // Rows arrive in pages of a thousand, and a request would wait for a whole page at each of its steps.
        await setImmediate();
        await admission?.turn();
      }
      if (!isCurrent()) return;
      digester.add(key, value);
    }
    const report = digestReport(String(status().id), { id: request.id, digest: digester.finish() });
    for (let attempt = 1; isCurrent(); attempt++) {
      try {
        await write(report);
        return;
      } catch (error) {
        if (attempt === maxReportAttempts || error instanceof ReplicaFailedError) throw error;
        await sleep(this.#timing.pauseMs);
      }
    }
  }
}
