import { leasedRound } from '../../leased_loop.ts';
import { Job } from '../../../base/job.ts';
import { given } from '../../../base/given.ts';
import {
  auditApprovedKey,
  decodeReport,
  encodeReport,
  isSuspicious,
  type AuditReport,
} from '../../audit_report.ts';
import type { Locator } from '../../data_store.ts';
import type { LeasedRun } from '../../lease.ts';
import { auditHaltedKey, auditReportKey } from '../../lineage.ts';
import { removeUnchanged, scanPages, type Row } from '../../state_rows.ts';
import { decodeEpochRow, epochOfKey, epochPrefix } from '../epochs.ts';
import type { RepairPorts } from './repair_ports.ts';
import { decodeLocator } from '../locator.ts';
import type { NodeLineage } from './node_lineage.ts';
import type { Pace } from '../../../base/pace.ts';
import type { ShardNode } from '../ports.ts';
import type { ShardKey, ShardStat } from '../../../shards/shard_storage.ts';
import { auditProgressKey, decodeProgress, encodeProgress } from './audit_progress.ts';
import { retiredPrefixOf, isRetired } from './retired_rows.ts';
import { contentIdBefore, shardName } from '../shard_order.ts';
import { withDeadline } from '../waiting.ts';

// Exported again for code outside this folder that halts the audit.
export { auditHaltedKey };

export interface OrphanAuditOptions extends RepairPorts {
  readonly lineage: NodeLineage;
  /** Limits the number of shards checked per second on all nodes together. */
  readonly pace: Pace;
  /** Maximum time between two audits of all shards. Other audits check only shards of recent epochs. */
  readonly everyMs: number;
  /** Limit for orphans per node and audit. Once reached, no further pages of the node's shards are read. */
  readonly maxOrphans?: number;
}

interface FoundOrphans {
  /** Number of shards that were checked. */
  readonly shards: number;
  readonly orphans: Orphan[];
  /** Whether the limit for orphans was reached, so that the rest was not checked. */
  readonly isMore?: boolean;
  /** False if the node stopped answering. */
  readonly isComplete?: boolean;
}

interface Orphan {
  readonly contentId: Uint8Array;
  readonly index: number;
  readonly epoch: bigint;
}

const shardsPerPage = 2000;
/**
 * Maximum difference between the clocks of gateways, which make the epoch numbers. An epoch that starts after now can
 * have a number from this long before now.
 */
const clockSkewMs = 60 * 60_000;
const contentsPerPage = 1000;
/** Default limit for orphans per node in one audit. The next audit finds the rest. */
const defaultMaxOrphans = 100_000;
/** Number of orphans after which the node's lineage mark is checked again. */
const orphansPerCheck = 100;
/** Factor for the lease time, to allow for a holder that renews late. */
const leaseGrace = 1.5;

/**
 * Deletes orphans: shards that no metadata references or ever will, because the row of their epoch is gone. Every batch
 * that references shards requires that row, so a lookup made after its removal is final. A running upload keeps its
 * row, however slow it is. The audit also removes the rows of dead processes: those that stayed unchanged for longer
 * than their lease, measured on this process's own clock.
 *
 * This conclusion is valid only for the metadata under which the shards were written. So nothing is deleted on a node
 * whose lineage mark this metadata doesn't know (see `Lineage`). If more than 1% of a node's shards are orphans, an
 * operator must approve the deletion.
 */
export class OrphanAudit {
  readonly job: Job;
  readonly #options: OrphanAuditOptions;
  /** Epoch rows and the time when this process first saw their current value. */
  readonly #seen = new Map<bigint, { readonly value: Uint8Array; readonly sinceMs: number }>();
  #epochsRemoved = true;
  /** Nodes without a lineage mark that were already audited. */
  readonly #judged = new Set<number>();

  constructor(options: OrphanAuditOptions) {
    this.job = new Job({
      name: 'orphan-audit',
      scope: 'store',
      unit: 'shards',
      makeDue: () => (this.#epochsRemoved = true),
      clock: options.clock,
    });
    this.#options = options;
  }

  /**
   * Removes the rows of dead epochs. Audits the nodes if it is time, or if an epoch has ended since the last audit: then
   * only the shards of recent epochs can be new orphans.
   */
  async auditIfDue(run: LeasedRun): Promise<void> {
    const { state, clock, lineage } = this.#options;
    // This goes on during a pause, because the epoch of a dead process would keep a drain from ending.
    await this.#expireEpochs();
    if (await state.exists('state', auditHaltedKey)) return;
    const row = await state.get('state', auditReportKey);
    const lastMs = row === undefined ? 0 : decodeReport(row).finishedMs;
    const approved = await state.exists('state', auditApprovedKey);
    const isOverdue = Math.abs(clock.nowMs() - lastMs) >= this.#options.everyMs;
    const isToJudge = lineage.unmarked.some((node) => !this.#judged.has(node));
    if (!this.#epochsRemoved && !isOverdue && !approved && !isToJudge) return;
    this.#epochsRemoved = false;
    const report = await leasedRound(this.job, run, (round) => this.audit({ ...round, approved }));
    if (report === undefined || report === false) this.#epochsRemoved = true;
  }

  /** Audits all nodes that are up. Resolves with undefined if it was interrupted or if deletion is halted. */
  async audit(run: LeasedRun & { readonly approved: boolean }): Promise<AuditReport | undefined> {
    const { nodes, clock, state, lineage, logger } = this.#options;
    // Compare and renew the marks first, because only the metadata that belongs to a node can tell which of its shards
    // are orphans.
    const standings = await lineage.compare({ raise: true });
    if (standings === undefined) return undefined;
    let shards = 0;
    let orphans = 0;
    let deleted = 0;
    let isMore = false;
    const awaitingApproval: { node: number; orphans: number; shards: number }[] = [];
    const row = await state.get('state', auditProgressKey);
    const progress = new Map(row === undefined ? [] : decodeProgress(row).map((done) => [done.node, done]));
    for (const node of nodes()) {
      if (node.state() !== 'up') continue;
      const standing = standings.get(node.id);
      const before = progress.get(node.id);
      const isFull =
        run.approved ||
        standing === 'unmarked' ||
        before === undefined ||
        Math.abs(clock.nowMs() - before.fullMs) >= this.#options.everyMs;
      const since = await this.#firstUnfinishedEpoch();
      const found = await this.#findOrphans(node, { ...run, since: isFull ? 0n : before.since });
      if (found === undefined) return undefined;
      shards += found.shards;
      orphans += found.orphans.length;
      if (standing === 'unmarked') this.#judged.add(node.id);
      const counts = { orphans: found.orphans.length, shards: await this.#countShards(node, found.shards) };
      if (!run.approved && isSuspicious(counts)) {
        awaitingApproval.push({ node: node.id, ...counts });
        continue;
      }
      if (standing === 'unmarked') {
        // There are few orphans, or an operator has approved their deletion. So the metadata belongs to this node,
        // which gets its first mark. Without an approval, the orphans are deleted only by the next audit.
        await lineage.compare({ raise: false, admit: new Set([node.id]) });
        if (!run.approved) continue;
      }
      const removed = await this.#deleteOrphans(node, found.orphans, run);
      if (removed === undefined) return undefined;
      deleted += removed;
      if (removed > 0 && found.isMore === true) isMore = true;
      if (found.isMore === true || found.isComplete === false) continue;
      progress.set(node.id, { node: node.id, since, fullMs: isFull ? clock.nowMs() : before.fullMs });
      await state.set('state', auditProgressKey, encodeProgress([...progress.values()]));
    }
    const report = { finishedMs: clock.nowMs(), shards, orphans, deleted, awaitingApproval };
    await state.set('state', auditReportKey, encodeReport(report));
    // If there are too many orphans for one audit, the approval stays valid for the next ones.
    if (run.approved && !isMore) await state.delete('state', auditApprovedKey);
    if (deleted > 0) logger.info({ deleted, shards }, 'deleted orphans: shards that no metadata references');
    if (awaitingApproval.length > 0) {
      logger.error(
        { nodes: awaitingApproval },
        "no metadata references more than 1% of a node's shards: nothing is deleted there until an operator runs 's3d admin audit approve'",
      );
    }
    return report;
  }

  /** Returns the number of the first epoch that may still get shards. Earlier epochs have ended. */
  async #firstUnfinishedEpoch(): Promise<bigint> {
    const nextEpoch = BigInt(Math.max(0, this.#options.clock.nowMs() - clockSkewMs)) << 22n;
    const live = (await this.#epochRows()).map((row) => row.epoch);
    return [nextEpoch, ...live].reduce((least, epoch) => (epoch < least ? epoch : least));
  }

  /** Returns how many shards the node has, or those that were checked if it doesn't answer. */
  async #countShards(node: ShardNode, checked: number): Promise<number> {
    const { clock, timing } = this.#options;
    try {
      const { shards } = await withDeadline(node.storage.usage(), { clock, ms: timing.callMs });
      return Math.max(shards, checked);
    } catch {
      return checked;
    }
  }

  /**
   * Returns the shards on one node that belong to ended epochs and that no metadata references. Checks only the shards
   * of the epoch `since` and later ones.
   */
  async #findOrphans(
    node: ShardNode,
    run: LeasedRun & { readonly since: bigint },
  ): Promise<FoundOrphans | undefined> {
    const { clock, timing, pace, logger, maxOrphans = defaultMaxOrphans } = this.#options;
    let shards = 0;
    const orphans: Orphan[] = [];
    let startAfter: ShardKey | undefined;
    for (;;) {
      if (run.signal.aborted || !(await run.keep())) return undefined;
      await pace.take(shardsPerPage, run.signal);
      let page: readonly ShardStat[];
      let next: ShardKey | undefined;
      try {
        ({ page, next } = await withDeadline(this.#readShards(node, { since: run.since, startAfter }), {
          clock,
          ms: timing.callMs,
        }));
      } catch (error) {
        this.job.failed(error);
        logger.info({ err: error, node: node.id }, 'cannot audit a node; it is skipped until the next audit');
        return { shards, orphans: [], isComplete: false };
      }
      shards += page.length;
      this.job.did(page.length);
      // The order matters: read the shards, then the active epochs, then the metadata. Shards of an epoch that has
      // ended are referenced by now, or never will be.
      const live = new Set((await this.#epochRows()).map((row) => row.epoch));
      const ended = page.filter((stat) => !live.has(stat.epoch));
      if (ended.length > 0) orphans.push(...(await this.#unnamed(node, ended)));
      if (next === undefined) return { shards, orphans };
      if (orphans.length >= maxOrphans) return { shards, orphans, isMore: true };
      startAfter = next;
    }
  }

  /** Reads the next shards of a node, and returns where to continue. */
  async #readShards(
    node: ShardNode,
    from: { readonly since: bigint; readonly startAfter: ShardKey | undefined },
  ): Promise<{ readonly page: readonly ShardStat[]; readonly next: ShardKey | undefined }> {
    const place = given({ startAfter: from.startAfter });
    if (from.since > 0n) {
      const { shards, next } = await node.storage.scanRecent({ since: from.since, ...place });
      return { page: shards, next };
    }
    const page = await node.storage.scan({ limit: shardsPerPage, ...place });
    return { page, next: page.length < shardsPerPage ? undefined : page.at(-1) };
  }

  /** Returns the shards that no content row places on this node, except old copies of moved shards. */
  async #unnamed(node: ShardNode, shards: readonly Orphan[]): Promise<Orphan[]> {
    const named = new Set<string>();
    const first = shards[0]?.contentId;
    const last = shards.at(-1)?.contentId;
    if (first === undefined || last === undefined) return [];
    let startAfter: Uint8Array | undefined = contentIdBefore(first);
    do {
      const page = await this.#options.contents.list({ startAfter, limit: contentsPerPage });
      for (const { contentId, locator } of page.contents) {
        decodeLocator(locator).placement.forEach((id, index) => {
          if (id === node.id) named.add(shardName({ contentId, index }));
        });
      }
      startAfter = page.next;
    } while (startAfter !== undefined && Buffer.compare(startAfter, last) <= 0);
    const unnamed = shards.filter((shard) => !named.has(shardName(shard)));
    const areRetired = await Promise.all(
      unnamed.map(({ contentId, index }) =>
        isRetired(this.#options.state, { contentId, index, node: node.id }),
      ),
    );
    return unnamed
      .filter((_, at) => areRetired[at] !== true)
      .map(({ contentId, index, epoch }) => ({ contentId, index, epoch }));
  }

  /** Returns the number of deleted orphans, or undefined if interrupted. */
  async #deleteOrphans(
    node: ShardNode,
    orphans: readonly Orphan[],
    run: LeasedRun,
  ): Promise<number | undefined> {
    let deleted = 0;
    for (let at = 0; at < orphans.length; at += orphansPerCheck) {
      const still: Orphan[] = [];
      for (const orphan of orphans.slice(at, at + orphansPerCheck)) {
        if (run.signal.aborted || !(await run.keep())) return undefined;
        if (await this.#isUnneeded(node, orphan)) still.push(orphan);
      }
      // Check the mark after the lookups, because the metadata may have been replaced since the audit began.
      if (still.length > 0 && !(await this.#options.lineage.confirms(node))) return deleted;
      for (const orphan of still) if (await this.#deleteOrphan(node, orphan)) deleted += 1;
    }
    return deleted;
  }

  /**
   * Returns whether the shard can be deleted. Reads the metadata again, because it may have changed since the shard was
   * found.
   */
  async #isUnneeded(node: ShardNode, orphan: Orphan): Promise<boolean> {
    const { contents, state } = this.#options;
    const locator = await contents.locate(orphan.contentId);
    if (locator !== undefined && !(await this.#isSpare(node, orphan, locator))) return false;
    // Shards that were moved away stay until running reads have ended. `RetiredSweep` deletes them.
    const retired = await state.scan({
      table: 'state',
      prefix: retiredPrefixOf(orphan.contentId),
      limit: 1,
    });
    return retired.items.length === 0;
  }

  /**
   * Returns whether this copy of a shard can be deleted, because the node that the metadata names has the shard too. If
   * the metadata was restored from a backup, the shard may have been moved here after the backup, and be the only copy.
   */
  async #isSpare(node: ShardNode, orphan: Orphan, locator: Locator): Promise<boolean> {
    const { nodes, clock, timing, logger } = this.#options;
    const holder = decodeLocator(locator).placement[orphan.index];
    if (holder === node.id) return false;
    const named = nodes().find((candidate) => candidate.id === holder);
    if (named?.state() !== 'up') return false;
    try {
      const key = { contentId: orphan.contentId, index: orphan.index };
      return (await withDeadline(named.storage.stat(key), { clock, ms: timing.callMs })) !== undefined;
    } catch (error) {
      logger.info({ err: error, node: named.id }, 'cannot find out whether a node has a shard; will retry');
      return false;
    }
  }

  /** Deletes the shard, unless it was replaced by one of another epoch. */
  async #deleteOrphan(node: ShardNode, orphan: Orphan): Promise<boolean> {
    const { clock, timing, logger } = this.#options;
    try {
      const deleted = await withDeadline(node.storage.delete(orphan, { epoch: orphan.epoch }), {
        clock,
        ms: timing.callMs,
      });
      if (deleted) {
        const contentId = Buffer.from(orphan.contentId).toString('hex');
        logger.info(
          { contentId, shard: orphan.index, node: node.id, epoch: String(orphan.epoch) },
          'deleted an orphan',
        );
      }
      return deleted;
    } catch (error) {
      logger.info({ err: error, node: node.id }, 'could not delete an orphan; the next audit will retry');
      return false;
    }
  }

  async #expireEpochs(): Promise<void> {
    const { state, clock, logger } = this.#options;
    const rows = await this.#epochRows();
    const nowMs = clock.monotonicMs();
    const known = new Set(rows.map((row) => row.epoch));
    for (const epoch of this.#seen.keys()) {
      if (known.has(epoch)) continue;
      this.#seen.delete(epoch);
      this.#epochsRemoved = true;
    }
    for (const { epoch, key, value } of rows) {
      const seen = this.#seen.get(epoch);
      if (seen === undefined || Buffer.compare(seen.value, value) !== 0) {
        this.#seen.set(epoch, { value, sinceMs: nowMs });
        continue;
      }
      const { holder, leaseMs } = decodeEpochRow(value);
      if (nowMs - seen.sinceMs < leaseMs * leaseGrace) continue;
      if (!(await removeUnchanged(state, { key, value }))) continue;
      this.#seen.delete(epoch);
      this.#epochsRemoved = true;
      logger.info({ epoch: String(epoch), holder }, 'removed the epoch of a dead process');
    }
  }

  async #epochRows(): Promise<(Row & { readonly epoch: bigint })[]> {
    const rows: (Row & { readonly epoch: bigint })[] = [];
    for await (const page of scanPages(this.#options.state, {
      table: 'state',
      prefix: epochPrefix,
      limit: 1000,
    })) {
      for (const { key, value } of page.items) rows.push({ epoch: epochOfKey(key), key, value });
    }
    return rows;
  }
}
