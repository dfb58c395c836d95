import { Job } from '../../../base/async/job.ts';
import { essential, type Operation } from '../../../s3db/database.ts';
import { auditApprovedKey, auditReportRow, isLikeCrash, type AuditReport } from '../../state/audit_report.ts';
import type { LeasedRun } from '../../jobs/lease.ts';
import { leasedRound } from '../../jobs/leased_loop.ts';
import { auditHaltedKey, type Standing } from '../../state/lineage.ts';
import { AuditPass, type AuditPorts } from './audit_pass.ts';
import { auditProgressRow, type NodeAudit, type NodeProgress } from './audit_progress.ts';
import { EpochWatch } from './epoch_watch.ts';
import { deleteRow, putRow, tryBatch, unchanged } from '../../state/state_rows.ts';

// Exported again for code outside this folder that halts the audit.
export { auditHaltedKey };

export interface OrphanAuditOptions extends AuditPorts {
  /** Time between the starts of two audits of all shards. Other audits check only shards of recent epochs. */
  readonly everyMs: number;
}

interface AuditRun extends LeasedRun {
  readonly approved: boolean;
}

/** State of the metadata at the start of a turn. */
interface Situation {
  readonly approved: boolean;
  readonly standings: ReadonlyMap<number, Standing>;
  readonly decision: string;
}

/**
 * Maximum difference between the clocks of gateways, which make the epoch numbers. An epoch that starts after now can
 * have a number from this long before now.
 */
const clockSkewMs = 60 * 60_000;
/** An audit of recent epochs should end before the next epoch does. */
const recentIntervalMs = 60 * 60_000;

/**
 * Deletes orphans: shards that no metadata references or ever will, because the row of their epoch is gone. Every batch
 * that references shards requires that row, so a lookup made after its removal is final. A running upload keeps its
 * row, however slow it is.
 *
 * This conclusion is valid only for the metadata under which the shards were written. So nothing is deleted on a node
 * whose lineage mark this metadata doesn't know (see `Lineage`). If more than 1% of a node's shards are orphans, an
 * operator must approve the deletion, and is asked to unless a crash explains them.
 *
 * Two passes run side by side: one over recent epochs whenever an epoch has ended, and one over all shards. Both work in
 * turns. The second stores its state after each, so that the next holder of the lease continues it.
 */
export class OrphanAudit {
  readonly job: Job;
  readonly #options: OrphanAuditOptions;
  readonly #epochs: EpochWatch;
  readonly #full: AuditPass;
  readonly #recent: AuditPass;
  /** The row of the progress as this process last read or wrote it. */
  #row: Uint8Array | undefined;
  #progress: ReadonlyMap<number, NodeProgress> = new Map();
  /** By node: recent epochs whose shards need not be looked up again. */
  readonly #checked = new Map<number, ReadonlySet<bigint>>();
  /** Epochs that had not ended when the audit of recent epochs began. */
  #liveAtStart: ReadonlySet<bigint> = new Set();
  #isDue = true;
  /** Whether to look for nodes that need an audit of all shards, as soon as the running one has ended. */
  #mayNeedFull = false;
  /** Nodes without a lineage mark whose audit was already begun. */
  readonly #judged = new Set<number>();

  constructor(options: OrphanAuditOptions) {
    const { everyMs, clock } = options;
    this.job = new Job({
      name: 'orphan-audit',
      scope: 'store',
      unit: 'shards',
      makeDue: () => {
        this.#isDue = true;
        this.#checked.clear();
      },
      interval: { ms: () => everyMs, remedy: 'look for a slow disk or a slow metadata database' },
      clock,
    });
    this.#options = options;
    this.#epochs = new EpochWatch(options, () => (this.#isDue = true));
    const shared = { ...options, job: this.job, epochs: this.#epochs };
    this.#full = new AuditPass({ ...shared, isFull: true, intervalMs: everyMs });
    this.#recent = new AuditPass({ ...shared, isFull: false, intervalMs: recentIntervalMs });
  }

  /**
   * Removes the rows of dead epochs. Audits the nodes if it is time, or if an epoch has ended since the last audit: then
   * only the shards of recent epochs can be new orphans. What is left when `run` ends is done by the next calls.
   */
  async auditIfDue(run: LeasedRun): Promise<void> {
    const { state, lineage } = this.#options;
    // This goes on during a pause, because the epoch of a dead process would keep a drain from ending.
    await this.#epochs.expire();
    if (await state.exists('state', auditHaltedKey)) {
      this.#checked.clear();
      return;
    }
    const report = await auditReportRow.read(this.#options.state);
    const approved = await state.exists('state', auditApprovedKey);
    await this.#load();
    if (!this.#full.hasWork && this.#isOverdue(report)) this.#isDue = true;
    if (lineage.unmarked.some((node) => !this.#judged.has(node))) this.#mayNeedFull = true;
    const isUnderWay = [this.#full, this.#recent].some((pass) => pass.hasWork || pass.results.length > 0);
    if (!this.#isDue && !this.#mayNeedFull && !approved && !isUnderWay) return;
    await leasedRound(this.job, run, (round) => this.#turn({ ...round, approved }));
  }

  /** Audits all nodes that are up. Resolves with undefined if no audit has ended, or if deletion is halted. */
  async audit(run: AuditRun): Promise<AuditReport | undefined> {
    this.#isDue = true;
    await this.#load();
    return this.#turn(run);
  }

  #isOverdue(report: AuditReport | undefined): boolean {
    const { clock, everyMs } = this.#options;
    const idle = this.#nodesUp().filter((node) => this.#full.auditOf(node) === undefined);
    const times = [
      report?.finishedMs ?? 0,
      ...idle.flatMap((node) => this.#progress.get(node)?.fullMs ?? []),
    ];
    return times.some((ms) => Math.abs(clock.nowMs() - ms) >= everyMs);
  }

  /** Takes over the stored progress, if another process has changed it. */
  async #load(): Promise<void> {
    const row = await this.#options.state.get('state', auditProgressRow.key);
    if (isSame(row, this.#row)) return;
    const { nodes, audits } = row === undefined ? { nodes: [], audits: [] } : auditProgressRow.decode(row);
    this.#row = row;
    this.#progress = new Map(nodes.map((done) => [done.node, done]));
    this.#checked.clear();
    if (this.#recent.drop(() => true)) this.#isDue = true;
    this.#full.drop(() => true);
    for (const audit of audits) this.#full.add(audit);
  }

  async #turn(run: AuditRun): Promise<AuditReport | undefined> {
    const { lineage } = this.#options;
    const { approved } = run;
    // Compare and renew the marks first, because only the metadata that belongs to a node can tell which of its shards
    // are orphans.
    const raise = this.#isDue || !this.#full.hasWork || this.#isNewlyApproved(approved);
    const standings = await lineage.compare({ raise });
    if (standings === undefined) return undefined;
    const situation = { approved, standings, decision: await lineage.lastDecision() };
    this.#dropOutdated(situation);
    const hasBegun = await this.#begin(situation);
    const outcomes = await Promise.allSettled([this.#recent.work(run), this.#full.work(run)]);
    if (run.signal.aborted) return undefined;
    const report = await this.#store({ hasBegun });
    for (const outcome of outcomes) if (outcome.status === 'rejected') throw outcome.reason;
    return report;
  }

  /** Gives up audits that began under other conditions, because their counts or their approval no longer hold. */
  #dropOutdated({ approved, standings, decision }: Situation): void {
    const members = new Set(this.#options.nodes().map(({ id }) => id));
    const isOutdated = (audit: NodeAudit): boolean =>
      audit.decision !== decision ||
      !members.has(audit.node) ||
      (audit.mode === 'approved' && !approved) ||
      (audit.mode === 'usual' && standings.get(audit.node) === 'unmarked');
    for (const pass of [this.#full, this.#recent]) if (pass.drop(isOutdated)) this.#isDue = true;
  }

  /** Begins the audits that are due. Returns whether that of the recent epochs was. */
  async #begin(situation: Situation): Promise<boolean> {
    const { clock, lineage } = this.#options;
    const { approved, standings, decision } = situation;
    const live = await this.#epochs.live();
    const start = { decision, startedMs: clock.nowMs(), since: this.#firstUnfinished(live) };
    const isRecentDue = this.#isDue && !this.#recent.hasWork;
    this.#mayNeedFull ||= isRecentDue;
    const isUnmarked = (node: number): boolean => standings.get(node) === 'unmarked';
    const isApproved = this.#isNewlyApproved(approved);
    const full = isApproved ? this.#nodesUp() : this.#takeNodesForFull(isUnmarked);
    // With an approval, an operator has said that the metadata belongs to the nodes, which get their first marks.
    if (isApproved && full.some(isUnmarked)) await lineage.compare({ raise: false, admit: new Set(full) });
    for (const node of full) {
      const mode = isApproved ? 'approved' : isUnmarked(node) ? 'unmarked' : 'usual';
      this.#full.add(newAudit({ ...start, node, mode }));
    }
    if (!isRecentDue) return false;
    this.#isDue = false;
    this.#liveAtStart = live;
    this.#recent.drop(() => true);
    for (const node of this.#nodesUp()) {
      const since = this.#progress.get(node)?.since;
      if (since === undefined || isUnmarked(node) || full.includes(node)) continue;
      const epochs = this.#checked.get(node) ?? new Set();
      this.#recent.add(newAudit({ ...start, node, mode: 'usual' }), { since, epochs });
    }
    return true;
  }

  #isNewlyApproved(approved: boolean): boolean {
    return approved && !this.#nodesUp().some((node) => this.#full.auditOf(node)?.mode === 'approved');
  }

  /** Returns the nodes for a new audit of all shards. Those that are due soon join it, to share its reads. */
  #takeNodesForFull(isUnmarked: (node: number) => boolean): readonly number[] {
    if (!this.#mayNeedFull || this.#full.hasWork) return [];
    this.#mayNeedFull = false;
    const { clock, everyMs, lineage } = this.#options;
    for (const node of lineage.unmarked) this.#judged.add(node);
    const ageMs = (node: number): number =>
      isUnmarked(node) ? Infinity : Math.abs(clock.nowMs() - (this.#progress.get(node)?.fullMs ?? Infinity));
    const idle = this.#nodesUp().filter((node) => this.#full.auditOf(node) === undefined);
    return idle.some((node) => ageMs(node) >= everyMs)
      ? idle.filter((node) => ageMs(node) >= everyMs / 2)
      : [];
  }

  /** Returns the number of the first epoch that may still get shards. Earlier epochs have ended. */
  #firstUnfinished(live: Iterable<bigint>): bigint {
    const nextEpoch = BigInt(Math.max(0, this.#options.clock.nowMs() - clockSkewMs)) << 22n;
    return [nextEpoch, ...live].reduce((least, epoch) => (epoch < least ? epoch : least));
  }

  /** Stores the progress and, if audits have ended, their report. */
  async #store({ hasBegun }: { readonly hasBegun: boolean }): Promise<AuditReport | undefined> {
    const [full, recent] = [this.#full.results, this.#recent.results];
    const results = [...full, ...recent];
    const suspicious = new Set(results.flatMap(({ node, stage }) => (stage === 'suspicious' ? [node] : [])));
    const isApprovalUsed = full.some(({ mode }) => mode === 'approved');
    // An audit that began earlier must not take back a warning, unless it deletes with an approval.
    const isOver = (audit: NodeAudit): boolean =>
      results.includes(audit) || (audit.mode === 'approved' ? isApprovalUsed : suspicious.has(audit.node));
    const progress = this.#progressAfter({ full, recent });
    const audits = this.#full.audits.filter((audit) => !isOver(audit));
    const row = auditProgressRow.encode({ nodes: [...progress.values()], audits });
    const isIdle = !this.#full.hasWork && !this.#recent.hasWork;
    const report = results.length > 0 || (hasBegun && isIdle) ? await this.#reportOf(results) : undefined;
    const more: Operation[] = [];
    if (report) more.push(auditReportRow.put(report));
    if (isApprovalUsed) more.push(deleteRow(auditApprovedKey));
    if (!(await this.#write(row, more))) return undefined;
    this.#progress = progress;
    for (const { node, orphans, deleted, startedMs } of recent) {
      const epochs = deleted < orphans ? [] : [...this.#recent.epochsOf(node)];
      // An epoch that began or ended during the audit may have shards behind the audit's position.
      const hadEnded = (epoch: bigint): boolean => epoch >> 22n <= startedMs && !this.#liveAtStart.has(epoch);
      this.#checked.set(node, new Set(epochs.filter(hadEnded)));
    }
    for (const pass of [this.#full, this.#recent]) pass.drop(isOver);
    if (report !== undefined) this.#log(report);
    return report;
  }

  #progressAfter(
    results: Readonly<Record<'full' | 'recent', readonly NodeAudit[]>>,
  ): Map<number, NodeProgress> {
    const progress = new Map(this.#progress);
    const latest = this.#firstUnfinished([]);
    for (const { node, since, startedMs } of results.full) {
      // Audits of recent epochs have got further meanwhile, unless a clock was wrong.
      const further = progress.get(node)?.since ?? 0n;
      progress.set(node, {
        node,
        since: further > since && further <= latest ? further : since,
        fullMs: startedMs,
      });
    }
    for (const { node, since } of results.recent) {
      const before = progress.get(node);
      if (before !== undefined) progress.set(node, { ...before, since });
    }
    // Without progress, a node gets only audits of all its shards, which count the orphans that were kept.
    for (const { node, stage, mode, orphans } of [...results.full, ...results.recent]) {
      if (stage === 'suspicious' || (mode === 'unmarked' && orphans > 0)) progress.delete(node);
    }
    return progress;
  }

  async #reportOf(results: readonly NodeAudit[]): Promise<AuditReport> {
    const sum = (count: 'shards' | 'orphans' | 'deleted'): number =>
      results.reduce((total, audit) => total + audit[count], 0);
    // A warning stays until its node has been audited again.
    const up = this.#nodesUp();
    const earlier = ((await auditReportRow.read(this.#options.state))?.awaitingApproval ?? []).filter(
      ({ node }) => up.includes(node) && !results.some((audit) => audit.node === node),
    );
    const found = results.flatMap(({ stage, mode, node, orphans, shards }) =>
      stage === 'suspicious' && !isLikeCrash({ orphans, shards }, { isMarked: mode === 'usual' })
        ? [{ node, orphans, shards }]
        : [],
    );
    return {
      finishedMs: this.#options.clock.nowMs(),
      shards: sum('shards'),
      orphans: earlier.reduce((total, { orphans }) => total + orphans, sum('orphans')),
      deleted: sum('deleted'),
      awaitingApproval: [...earlier, ...found],
    };
  }

  /** Writes the progress. Resolves with false if another process has written it since it was read. */
  async #write(row: Uint8Array, more: readonly Operation[]): Promise<boolean> {
    if (more.length === 0 && isSame(row, this.#row)) return true;
    const { key } = auditProgressRow;
    const isWritten = await tryBatch(this.#options.state, {
      conditions: [essential, unchanged(key, this.#row)],
      operations: [putRow(key, row), ...more],
    });
    if (isWritten) this.#row = row;
    return isWritten;
  }

  #log({ deleted, shards, awaitingApproval }: AuditReport): void {
    const { logger } = this.#options;
    if (deleted > 0) logger.info({ deleted, shards }, 'deleted orphans: shards that no metadata references');
    if (awaitingApproval.length === 0) return;
    logger.error(
      { nodes: awaitingApproval },
      "no metadata references more than 1% of a node's shards: nothing is deleted there until an operator runs 's3d admin audit approve'",
    );
  }

  #nodesUp(): number[] {
    return this.#options.nodes().flatMap((node) => (node.state() === 'up' ? [node.id] : []));
  }
}

function newAudit(start: Pick<NodeAudit, 'node' | 'startedMs' | 'since' | 'decision' | 'mode'>): NodeAudit {
  const stage = start.mode === 'approved' ? 'deleting' : 'counting';
  return { ...start, stage, at: undefined, shards: 0, orphans: 0, deleted: 0 };
}

function isSame(a: Uint8Array | undefined, b: Uint8Array | undefined): boolean {
  return a === undefined || b === undefined ? a === b : Buffer.compare(a, b) === 0;
}
