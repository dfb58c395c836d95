import { archivePrefix } from '../../../s3db/backup/archive/archive_store.ts';
import type { Job } from '../../../base/async/job.ts';
import { mapConcurrently } from '../../../base/async/concurrently.ts';
import { PassPace } from '../../../base/async/pass_pace.ts';
import type { ShardStat } from '../../../shards/shard_storage.ts';
import { isSuspicious } from '../../state/audit_report.ts';
import type { LeasedRun } from '../../jobs/lease.ts';
import { decodeLocator, type ContentLayout } from '../locator.ts';
import type { ShardNode } from '../ports.ts';
import { contentIdBefore } from '../shard_order.ts';
import { withDeadline } from '../waiting.ts';
import type { NodeAudit } from './audit_progress.ts';
import type { EpochWatch } from './epoch_watch.ts';
import type { NodeLineage } from './node_lineage.ts';
import { removeOrphans, type Orphan } from './orphan_removal.ts';
import type { RepairPorts } from '../transfer/repair_ports.ts';
import { isRetired } from '../transfer/retired_rows.ts';
import { ShardListing, shardsWithPrefix } from './shard_listing.ts';

export interface AuditPorts extends RepairPorts {
  readonly lineage: NodeLineage;
  /** Lowest number of shards checked per second on all nodes together. A large store is checked faster. */
  readonly shardsPerSecond: number;
  /** Maximum number of orphans that a pass keeps in memory. The others wait for a later audit. */
  readonly maxOrphans?: number;
}

interface PassOptions extends AuditPorts {
  readonly job: Job;
  readonly epochs: EpochWatch;
  /** Whether the pass checks all shards, or those of recent epochs. */
  readonly isFull: boolean;
  /** Time within which the pass should end. */
  readonly intervalMs: number;
}

/** Epochs of a node that are already checked, which the recent audit skips. */
interface Checked {
  /** First epoch to list. */
  readonly since: bigint;
  /** Later epochs whose shards were looked up after their end. */
  readonly epochs: ReadonlySet<bigint>;
}

/** A node's audit, and the part of it that is lost with the process. */
interface Walk {
  readonly audit: NodeAudit;
  readonly checked: Checked;
  readonly listing: ShardListing;
  /**
   * Orphans that this process has counted, as far as they fit. Without an approval, no others are deleted: a second
   * search could find shards whose rows were lost after the count.
   */
  found: Orphan[];
  /** Orphans that may be deleted now. */
  due: Orphan[];
  /** Ended epochs of the shards that were listed, in an audit of recent ones. */
  readonly epochs: Set<bigint>;
  /** Monotonic time until which the node is left out, because it didn't answer. */
  retryMs: number;
}

interface NodeWalk {
  readonly node: ShardNode;
  readonly walk: Walk;
}

/** Placements of the content in a range of IDs. */
interface Placements {
  readonly byId: ReadonlyMap<string, ContentLayout['placement']>;
  /** Last ID of the range. Undefined if it has no end. */
  readonly until: Uint8Array | undefined;
}

/** Shards of one node that were compared with the metadata. */
interface Step {
  readonly shards: readonly ShardStat[];
  readonly orphans: Orphan[];
  /** Epochs that had not ended, so that their shards were left out. */
  readonly live: ReadonlySet<bigint>;
}

const contentsPerStep = 1000;
/** Limits for a page of one node's shards, and for the pages of all nodes together. */
const pageShards = { least: 100, most: 2000, together: 48_000 };
/** The nodes choose the size of a page of recent shards, so memory is bounded by the number of nodes. */
const recentNodesAtOnce = 16;
const recentShardsPerStep = 500;
const callsAtOnce = 16;
const defaultMaxOrphans = 200_000;
/** Number of orphans after which the node's lineage mark is checked again. */
const orphansPerCheck = 100;
const retryAfterMs = 60_000;

/**
 * Audits several nodes together, in the order of the content IDs, so that each row of the metadata is read once for all
 * of them. It works in small steps, after each of which its `audits` can be stored and continued by another process. A
 * node that was away catches up while the others wait.
 */
export class AuditPass {
  readonly #options: PassOptions;
  readonly #walks = new Map<number, Walk>();
  #pace: PassPace | undefined;

  constructor(options: PassOptions) {
    this.#options = options;
  }

  get audits(): readonly NodeAudit[] {
    return [...this.#walks.values()].map(({ audit }) => audit);
  }

  /** Whether the audit of a node can go on now. */
  get hasWork(): boolean {
    return this.#available().length > 0;
  }

  /** Audits whose results are to be recorded: all that have ended, once there is no more work, and warnings at once. */
  get results(): readonly NodeAudit[] {
    const { hasWork } = this;
    return this.audits.filter(({ stage }) => stage === 'suspicious' || (stage === 'done' && !hasWork));
  }

  auditOf(node: number): NodeAudit | undefined {
    return this.#walks.get(node)?.audit;
  }

  /** Returns the epochs that had ended when a node's audit compared shards of them. */
  epochsOf(node: number): ReadonlySet<bigint> {
    return this.#walks.get(node)?.epochs ?? new Set();
  }

  /** Begins or continues the audit of a node, in the place of any other. */
  add(audit: NodeAudit, checked: Checked = { since: 0n, epochs: new Set() }): void {
    this.#pace = undefined;
    this.#walks.set(audit.node, {
      audit,
      checked,
      listing: new ShardListing({ since: checked.since, startAfter: audit.at }),
      found: [],
      due: [],
      epochs: new Set(),
      retryMs: -Infinity,
    });
  }

  /** Gives up the audits for which `isOver` holds. Returns whether there were any. */
  drop(isOver: (audit: NodeAudit) => boolean): boolean {
    const over = this.audits.filter(isOver);
    for (const { node } of over) this.#walks.delete(node);
    return over.length > 0;
  }

  /** Works until nothing is left to do, or until `run` ends. */
  async work(run: LeasedRun): Promise<void> {
    const { isFull, job } = this.#options;
    for (let walks = this.#available(); walks.length > 0; walks = this.#available()) {
      if (run.signal.aborted || !(await run.keep())) return;
      const deleting = walks.find(({ walk }) => walk.due.length > 0);
      const ended = walks.find(({ walk }) => walk.listing.hasEnded || isJudged(walk.audit));
      if (deleting !== undefined) await this.#deleteSome(deleting);
      else if (ended !== undefined) await this.#endStage(ended);
      else await this.#compareSome(isFull ? walks : walks.slice(0, recentNodesAtOnce), run.signal);
    }
    if (isFull) job.reached(undefined);
  }

  #available(): NodeWalk[] {
    const { nodes, clock } = this.#options;
    return nodes().flatMap((node) => {
      const walk = this.#walks.get(node.id);
      if (walk === undefined || node.state() !== 'up' || clock.monotonicMs() < walk.retryMs) return [];
      return walk.audit.stage === 'counting' || walk.audit.stage === 'deleting' ? [{ node, walk }] : [];
    });
  }

  /** Compares the next shards of these nodes with the metadata, and waits as long as the pace demands. */
  async #compareSome(all: readonly NodeWalk[], signal: AbortSignal): Promise<void> {
    const { epochs, isFull, job } = this.#options;
    const walks = await this.#readAhead(all);
    // The order matters: read the shards, then the active epochs, then the metadata. Shards of an epoch that has
    // ended are referenced by now, or never will be.
    const live = await epochs.live();
    const toCheck = (walk: Walk, shards: readonly ShardStat[]): ShardStat[] =>
      shards.filter(({ epoch }) => !live.has(epoch) && !walk.checked.epochs.has(epoch));
    const { byId, until } = isFull ? await this.#readRange(walks) : await this.#lookUp(walks, toCheck);
    let checked = 0;
    for (const { node, walk } of walks) {
      const shards = walk.listing.upTo(until);
      const unnamed = toCheck(walk, shards).filter(
        ({ contentId, index }) => byId.get(nameOf(contentId))?.[index] !== node.id,
      );
      const orphans = await this.#orphansAmong({ node, walk }, unnamed);
      if (orphans === undefined) continue;
      this.#record(walk, { shards, orphans, live });
      checked += shards.length;
    }
    job.did(checked);
    if (until === undefined) return;
    const share = Buffer.concat([until], 4).readUInt32BE() / 2 ** 32;
    if (isFull) job.reached(share);
    // A step that finds few shards has read rows or index entries all the same.
    await this.#paced().take(Math.max(checked, contentsPerStep), { share, signal });
  }

  #paced(): PassPace {
    const { clock, isFull, intervalMs, shardsPerSecond: floorPerSecond } = this.#options;
    const rounds = isFull ? 1 : Math.ceil(this.#walks.size / recentNodesAtOnce);
    return (this.#pace ??= new PassPace({ clock, floorPerSecond, intervalMs: intervalMs / rounds }));
  }

  /** Reads the next shards of the nodes, and returns those that have answered. */
  async #readAhead(walks: readonly NodeWalk[]): Promise<NodeWalk[]> {
    const { least, most, together } = pageShards;
    const limit = Math.min(Math.max(Math.floor(together / walks.length), least), most);
    const inTime = <T>(call: Promise<T>): Promise<T> => this.#inTime(call);
    const answered = await mapConcurrently(walks, callsAtOnce, async ({ node, walk }) => {
      try {
        await walk.listing.readAhead(node.storage, { limit, inTime });
        return [{ node, walk }];
      } catch (error) {
        this.#leaveOut(walk, error);
        return [];
      }
    });
    return answered.flat();
  }

  /** Reads a page of the content table, from the first shard that any of the nodes has left. */
  async #readRange(walks: readonly NodeWalk[]): Promise<Placements> {
    const listed = walks.map(({ walk }) => walk.listing.readUntil);
    const first = leastOf(walks.map(({ walk }) => walk.listing.ahead[0]?.contentId));
    if (first === undefined) return { byId: new Map(), until: leastOf(listed) };
    const request = { startAfter: contentIdBefore(first), limit: contentsPerStep };
    const { contents, next } = await this.#options.contents.list(request);
    return {
      byId: new Map(contents.map((row) => [nameOf(row.contentId), decodeLocator(row.locator).placement])),
      until: leastOf([next, ...listed]),
    };
  }

  /** Reads the rows of the next shards one by one, and each only once. */
  async #lookUp(
    walks: readonly NodeWalk[],
    toCheck: (walk: Walk, shards: readonly ShardStat[]) => ShardStat[],
  ): Promise<Placements> {
    const until = leastOf(
      walks.map(
        ({ walk: { listing } }) => listing.ahead[recentShardsPerStep]?.contentId ?? listing.readUntil,
      ),
    );
    const shards = walks.flatMap(({ walk }) => toCheck(walk, walk.listing.upTo(until)));
    const ids = new Map(shards.map(({ contentId }) => [nameOf(contentId), contentId]));
    const rows = await mapConcurrently([...ids], callsAtOnce, async ([name, contentId]) => {
      const locator = await this.#options.contents.locate(contentId);
      return [name, locator === undefined ? [] : decodeLocator(locator).placement] as const;
    });
    return { byId: new Map(rows), until };
  }

  /**
   * Leaves out old copies of moved shards, and shards that were deleted with their rows after they were listed. Returns
   * undefined if the node doesn't answer.
   */
  async #orphansAmong(
    { node, walk }: NodeWalk,
    unnamed: readonly ShardStat[],
  ): Promise<Orphan[] | undefined> {
    const areRetired = await mapConcurrently(unnamed, callsAtOnce, ({ contentId, index }) =>
      isRetired(this.#options.state, { contentId, index, node: node.id }),
    );
    // Copy the IDs, which would keep their whole pages in memory.
    const orphans = unnamed
      .filter((_, at) => areRetired[at] !== true)
      .map(({ contentId, index, epoch }) => ({ contentId: Uint8Array.from(contentId), index, epoch }));
    try {
      const stats = await mapConcurrently(orphans, callsAtOnce, (orphan) =>
        this.#inTime(node.storage.stat(orphan)),
      );
      return orphans.filter((_, at) => stats[at] !== undefined);
    } catch (error) {
      this.#leaveOut(walk, error);
      return undefined;
    }
  }

  /** Counts the result of a step. It doesn't wait, so that a step that fails can be repeated. */
  #record(walk: Walk, { shards, orphans, live }: Step): void {
    const { maxOrphans = defaultMaxOrphans, isFull } = this.#options;
    const { audit, listing } = walk;
    listing.pass(shards.length);
    if (!isFull) for (const { epoch } of shards) if (!live.has(epoch)) walk.epochs.add(epoch);
    audit.shards += shards.length;
    audit.orphans += orphans.length;
    if (audit.mode === 'approved') walk.due = orphans;
    else if (orphans.length > 0) {
      let room = maxOrphans;
      for (const { found } of this.#walks.values()) room -= found.length;
      walk.found.push(...orphans.slice(0, room));
    }
    if (walk.due.length === 0) audit.at = listing.at;
  }

  async #deleteSome({ node, walk }: NodeWalk): Promise<void> {
    const orphans = walk.due.slice(0, orphansPerCheck);
    walk.audit.deleted += await removeOrphans(this.#options, { node, orphans });
    walk.due = walk.due.slice(orphans.length);
    if (walk.due.length === 0) walk.audit.at = walk.listing.at;
  }

  /** Decides, when all orphans of a node are counted, whether they may be deleted. */
  async #endStage({ node, walk }: NodeWalk): Promise<void> {
    const { audit, found } = walk;
    if (audit.stage === 'deleting' || (audit.orphans === 0 && audit.mode === 'usual')) {
      audit.stage = 'done';
      return;
    }
    const shards = await this.#countShards(node, audit.shards);
    if (isSuspicious({ orphans: audit.orphans, shards })) {
      audit.shards = shards;
      audit.stage = 'suspicious';
    } else if (audit.mode === 'unmarked') {
      // There are few orphans. So the metadata belongs to this node, which gets its first mark. The orphans are deleted
      // only by the next audit.
      await this.#options.lineage.compare({ raise: false, admit: new Set([node.id]) });
      audit.stage = 'done';
    } else {
      audit.stage = 'deleting';
      walk.due = found;
    }
    walk.found = [];
  }

  /** Returns how many shards of objects the node has, or those that were checked if it doesn't answer. */
  async #countShards(node: ShardNode, checked: number): Promise<number> {
    try {
      const deadline = { clock: this.#options.clock, ms: this.#options.timing.callMs };
      const archived = await shardsWithPrefix(node.storage, { prefix: archivePrefix, deadline });
      return Math.max((await this.#inTime(node.storage.usage())).shards - archived.length, checked);
    } catch {
      return checked;
    }
  }

  #leaveOut(walk: Walk, error: unknown): void {
    const { job, logger, clock } = this.#options;
    walk.retryMs = clock.monotonicMs() + retryAfterMs;
    job.failed(error);
    logger.info({ err: error, node: walk.audit.node }, 'cannot audit a node; will retry');
  }

  #inTime<T>(call: Promise<T>): Promise<T> {
    return withDeadline(call, { clock: this.#options.clock, ms: this.#options.timing.callMs });
  }
}

/** Returns whether an audit has ended its count and only deletes what it has found. */
function isJudged({ stage, mode }: NodeAudit): boolean {
  return stage === 'deleting' && mode !== 'approved';
}

function leastOf(ids: readonly (Uint8Array | undefined)[]): Uint8Array | undefined {
  return ids.reduce(
    (least, id) => (least && (!id || Buffer.compare(least, id) <= 0) ? least : id),
    undefined,
  );
}

function nameOf(contentId: Uint8Array): string {
  return Buffer.from(contentId.buffer, contentId.byteOffset, contentId.length).toString('latin1');
}
