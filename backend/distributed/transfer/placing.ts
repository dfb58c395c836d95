/** The steps that repairing and moving have in common: find the contents, store their new shards, and name them. */
import assert from 'node:assert/strict';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { inSlices, slicesOf } from '../../../base/async/in_slices.ts';
import type { Pace } from '../../../base/async/pace.ts';
import type { Condition } from '../../../s3db/database.ts';
import { maxGatheredRows } from '../../../s3db/gathered_reads.ts';
import { maxBatchBytes, maxBatchShards } from '../../../shards/shard_storage.ts';
import type { ContentId, Locator } from '../../data_store.ts';
import type { LocatorChange } from '../content_index.ts';
import type { Epochs } from '../epochs.ts';
import type { CodecFactory } from '../erasure/codec_factory.ts';
import { membersAt } from '../placement/member_lists.ts';
import type { Order } from '../placement/order.ts';
import { decodeLocator, encodeLocator, type ContentLayout } from '../locator.ts';
import type { ShardNode } from '../ports.ts';
import { shardLength } from '../stripes.ts';
import { withDeadline } from '../waiting.ts';
import { crowdingOperation } from './crowding.ts';
import { isSmall, storedBytes, type RepairContext, type ShardTarget } from './repair_content.ts';
import type { RepairPorts } from './repair_ports.ts';
import { findRetiredOfMany, notRetired, retireOperation, type IsRetired } from './retired_rows.ts';
import { transferShards, Transfer } from './shard_transfer.ts';

/** Dependencies for repairing and moving shards. */
export interface RepairerOptions extends RepairPorts {
  readonly epochs: Epochs;
  readonly codecs: CodecFactory;
  /** Returns the members that may get rebuilt shards of the content, in order of preference. */
  readonly order: (content: ContentLayout) => Order<ShardNode>;
  readonly pace: Pace;
}

/** Number of groups of one call that are worked on at a time. A large content is a group by itself. */
const groupsAtOnce = 4;
/** Number of contents that are planned between two turns of the event loop. */
const contentsPerTurn = 64;

/** One live content of a call. The work on it ends by setting `result`. */
export interface Task<Request, Outcome> {
  readonly request: Request;
  readonly locator: Locator;
  context: RepairContext;
  result: PromiseSettledResult<Outcome> | undefined;
}

/** What to do for one content. */
export interface Plan<Outcome> {
  /** Indexes of the shards that may be read. */
  readonly sources: readonly number[];
  readonly targets: readonly ShardTarget[];
  /** Result if all targets get their shards, which is so at once if there are none. */
  readonly outcome: Outcome;
}

export function fulfilled<T>(value: T): PromiseFulfilledResult<T> {
  return { status: 'fulfilled', value };
}

/** Returns the outcome of a call for one content, or throws its error. */
export function onlyOutcome<T>([result]: readonly PromiseSettledResult<T>[]): T {
  assert(result !== undefined, 'each request has a result');
  if (result.status === 'rejected') throw result.reason;
  return result.value;
}

/**
 * Reads the locators of the contents, and calls `work` with groups of those that have shards. All shards of a group of
 * small contents fit into one batch. Resolves with the result of each request, and never rejects.
 */
export async function inGroups<Request extends { readonly contentId: ContentId }, Outcome>(
  options: RepairerOptions,
  call: {
    readonly requests: readonly Request[];
    readonly signal: AbortSignal;
    /** Outcomes for deleted content, and for content without shards. */
    readonly gone: Outcome;
    readonly empty: Outcome;
    readonly work: (group: readonly Task<Request, Outcome>[]) => Promise<void>;
  },
): Promise<PromiseSettledResult<Outcome>[]> {
  const { signal } = call;
  const members = options.nodes();
  const found = await inSlices(call.requests, maxGatheredRows, async (request) => {
    try {
      signal.throwIfAborted();
      const locator = await options.contents.find(request.contentId);
      if (locator === undefined) return fulfilled(call.gone);
      const content = decodeLocator(locator);
      if (content.sizeBytes === 0) return fulfilled(call.empty);
      const nodes = membersAt(members, content.placement);
      const context = repairContext(options, { content, nodes, signal });
      const task: Task<Request, Outcome> = { request, locator, context, result: undefined };
      return task;
    } catch (reason) {
      return { status: 'rejected', reason } as const;
    }
  });
  const groups = groupsOf(found.filter((task) => 'request' in task));
  const lanes = Array.from({ length: groupsAtOnce }, async () => {
    for (let group = groups.shift(); group !== undefined; group = groups.shift()) {
      try {
        signal.throwIfAborted();
        await call.work(group);
      } catch (reason) {
        for (const task of group) task.result ??= { status: 'rejected', reason };
      }
    }
  });
  await Promise.all(lanes);
  return found.map((task) => {
    const result = 'request' in task ? task.result : task;
    assert(result !== undefined, 'the work on a group ends each of its tasks');
    return result;
  });
}

function groupsOf<T extends { readonly context: RepairContext }>(tasks: readonly T[]): T[][] {
  const groups: T[][] = [];
  let open: { readonly tasks: T[]; bytes: number } | undefined;
  for (const task of tasks) {
    const { content } = task.context;
    if (!isSmall(content)) {
      groups.push([task]);
      continue;
    }
    const bytes = storedBytes(content);
    if (open === undefined || open.tasks.length === maxBatchShards || open.bytes + bytes > maxBatchBytes) {
      open = { tasks: [], bytes: 0 };
      groups.push(open.tasks);
    }
    open.tasks.push(task);
    open.bytes += bytes;
  }
  return groups;
}

/**
 * Stores the shards that `plan` asks for, in one epoch. Then it changes the placements by compare-and-set, and leaves the
 * old copies for later deletion. Sets the result of each task, unless it rejects.
 */
export async function placeShards<Outcome, T extends Task<unknown, Outcome>>(
  options: RepairerOptions,
  work: {
    readonly tasks: readonly T[];
    readonly plan: (task: T, isRetired: IsRetired) => Plan<Outcome>;
    /** Outcomes for content that was deleted meanwhile, and for content whose new shards could not be named. */
    readonly gone: Outcome;
    readonly waiting: Outcome;
  },
): Promise<void> {
  if (work.tasks.length === 0) return;
  const use = await options.epochs.acquire();
  try {
    const ids = work.tasks.map(({ context }) => context.content.contentId);
    const retiredOf = await findRetiredOfMany(options.state, ids);
    const planned: { readonly task: T; readonly outcome: Outcome; readonly transfer: Transfer }[] = [];
    // Plan after acquiring the epoch, which is valid for the current members, not for those read before.
    await inTurns(work.tasks, (task) => {
      const plan = work.plan(task, retiredOf(task.context.content.contentId));
      if (plan.targets.length === 0) task.result = fulfilled(plan.outcome);
      else planned.push({ task, outcome: plan.outcome, transfer: new Transfer(task.context, plan) });
    });
    await transferShards(
      planned.map(({ transfer }) => transfer),
      use.epoch,
    );
    const changes = new Map<T, LocatorChange>();
    await inTurns(planned, ({ task, transfer }) => {
      if (transfer.failure !== undefined) task.result = { status: 'rejected', ...transfer.failure };
      else {
        const change = changeOf(options, { transfer, from: task.locator, epoch: use.condition });
        if (change !== undefined) changes.set(task, change);
      }
    });
    const replaced = await options.contents.replaceMany([...changes.values()]);
    const stored = planned.filter(({ transfer }) => transfer.failure === undefined);
    await inSlices(stored, maxGatheredRows, async ({ task, outcome, transfer }) => {
      const change = changes.get(task);
      if (change !== undefined && replaced.has(change)) {
        task.result = fulfilled(outcome);
        return;
      }
      const now = await options.contents.find(task.context.content.contentId);
      // Another process may have placed the same shards, so delete them only if the content is gone. Otherwise, the
      // audit deletes those that no metadata references.
      if (now === undefined) await remove(options, transfer);
      const isNamed = change === undefined && now !== undefined && Buffer.compare(now, task.locator) === 0;
      task.result = fulfilled(isNamed ? outcome : now === undefined ? work.gone : work.waiting);
    });
  } finally {
    use.release();
  }
}

/** Returns the change that makes the metadata name the new shards. Undefined if all are in the places that it names. */
function changeOf(
  { nodes, clock }: RepairerOptions,
  stored: { readonly transfer: Transfer; readonly from: Locator; readonly epoch: Condition },
): LocatorChange | undefined {
  const { context, targets, epochs } = stored.transfer;
  const { content } = context;
  const { contentId, placement } = content;
  const moved = targets.filter(({ index, node }) => node.id !== placement[index]);
  if (moved.length === 0) return undefined;
  const members = nodes();
  const after = { ...content, placement: placementAfter(content, moved), layout: content.layout + 1 };
  const retiredMs = clock.nowMs();
  // Also a node that is down or full may still have a copy of its shard.
  const retired = moved.flatMap(({ index }) => {
    const node = membersAt(members, placement)[index]?.id;
    if (node === undefined) return [];
    const epoch = context.nodes[index]?.id === node ? epochs.get(index) : undefined;
    return [retireOperation({ contentId, index, node }, { retiredMs, epoch })];
  });
  return {
    contentId,
    from: stored.from,
    to: encodeLocator(after),
    // A target may still have an old copy of the shard that waits for deletion. Until that is deleted, the metadata
    // must not reference this place.
    conditions: [
      stored.epoch,
      ...moved.map(({ index, node }) => notRetired({ contentId, index, node: node.id })),
    ],
    operations: [...retired, crowdingOperation(members, after)],
  };
}

export function placementAfter(content: ContentLayout, moved: readonly ShardTarget[]): (number | null)[] {
  return content.placement.map((id, index) => moved.find((to) => to.index === index)?.node.id ?? id);
}

async function remove(
  { clock, timing, logger }: RepairerOptions,
  { context, targets }: Transfer,
): Promise<void> {
  const { contentId } = context.content;
  for (const { index, node } of targets) {
    try {
      await withDeadline(node.storage.delete({ contentId, index }), { clock, ms: timing.callMs });
    } catch (error) {
      logger.warn(
        { err: error, node: node.id },
        'could not delete a new shard of deleted content; an audit will delete it',
      );
    }
  }
}

/** Calls `work` for each item, and lets requests have the thread in between. */
async function inTurns<T>(items: readonly T[], work: (item: T) => void): Promise<void> {
  for (const slice of slicesOf(items, contentsPerTurn)) {
    for (const item of slice) work(item);
    if (slice.length === contentsPerTurn) await nextTurn();
  }
}

/** Returns the context for repairing or moving the shards of some content. */
export function repairContext(
  options: RepairerOptions,
  of: {
    readonly content: ContentLayout;
    readonly nodes: readonly (ShardNode | undefined)[];
    readonly signal: AbortSignal;
  },
): RepairContext {
  const { codecs, clock, timing, pace } = options;
  return {
    content: of.content,
    codec: codecs.codec(of.content),
    nodes: of.nodes,
    clock,
    timing,
    pace: (bytes) => pace.take(bytes, of.signal),
    signal: of.signal,
    shardBytes: shardLength(of.content),
  };
}
