import type { Logger } from '../../../base/logger.ts';
import type { Condition } from '../../../s3db/database.ts';
import type { Clock } from '../../../base/clock.ts';
import type { ContentId, Locator } from '../../data_store.ts';
import type { GlobalState } from '../../global_state.ts';
import type { ContentIndex } from '../content_index.ts';
import type { Epochs } from '../epochs.ts';
import type { CodecFactory } from '../erasure/codec_factory.ts';
import { decodeLocator, encodeLocator } from '../locator.ts';
import type { ContentLayout } from '../locator.ts';
import { domainsFor } from '../members/failure_domains.ts';
import type { Pace } from '../../../base/pace.ts';
import type { Membership, NodeState, ShardNode, Timing } from '../ports.ts';
import { crowdingOperation } from './crowding.ts';
import { findMovedShards, rebuildShards, surveyShards } from './repair_content.ts';
import type { RepairContext, ShardSurvey, ShardTarget } from './repair_content.ts';
import type { RepairRow } from './repair_rows.ts';
import { findRetired, notRetired, retireOperation, type IsRetired } from './retired_rows.ts';
import { Room } from './room.ts';
import { shardLength } from '../stripes.ts';
import { withDeadline } from '../waiting.ts';

/** Dependencies for repairing and moving shards. */
export interface RepairerOptions {
  readonly contents: ContentIndex;
  readonly epochs: Epochs;
  readonly codecs: CodecFactory;
  readonly state: GlobalState;
  /** Returns all members. */
  readonly nodes: Membership;
  /** Returns the members that may get rebuilt shards of the content, in order of preference. */
  readonly order: (content: ContentLayout) => readonly ShardNode[];
  readonly pace: Pace;
  readonly clock: Clock;
  readonly timing: Timing;
  readonly logger: Logger;
}

/**
 * Result of a repair: `whole` (all shards are present), `gone` (the content was deleted) or `waiting` (some shards are
 * on nodes that don't answer, or no node is available for them).
 */
export type RepairOutcome = 'whole' | 'gone' | 'waiting';

/** Content to repair. `suspected` are indexes of shards that may be damaged although their nodes have them. */
export interface RepairRequest {
  readonly contentId: ContentId;
  readonly suspected: readonly number[];
}

/**
 * Repairs content. It finds the missing shards itself, rebuilds them from any K others and stores them on their node,
 * or on another member if that node was removed or is full. Repeated or simultaneous repairs do no harm.
 */
export class Repairer {
  /** Full nodes that repairs pass over. Whoever makes passes over the queue refreshes and publishes it. */
  readonly room: Room;
  readonly #options: RepairerOptions;

  constructor(options: RepairerOptions) {
    this.#options = options;
    this.room = new Room('repair', options);
  }

  /** Repairs many contents like `repair`. Resolves with the outcome or the error of each, in their order. */
  async repairMany(
    requests: readonly RepairRequest[],
    { signal }: { readonly signal: AbortSignal },
  ): Promise<PromiseSettledResult<RepairOutcome>[]> {
    const results: PromiseSettledResult<RepairOutcome>[] = [];
    for (const { contentId, suspected } of requests) {
      results.push(...(await Promise.allSettled([this.repair(contentId, { suspected, signal })])));
    }
    return results;
  }

  /**
   * Repairs the content with this ID. `suspected` are indexes of shards that may be damaged although their nodes have
   * them.
   * @throws ContentDamagedError when fewer than K undamaged shards are left; UnavailableError and errors of the state
   */
  async repair(
    contentId: ContentId,
    options: { readonly suspected: readonly number[]; readonly signal: AbortSignal },
  ): Promise<RepairOutcome> {
    const locator = await this.#options.contents.find(contentId);
    if (locator === undefined) return 'gone';
    const content = decodeLocator(locator);
    if (content.sizeBytes === 0) return 'whole';
    const members = new Map(this.#options.nodes().map((node) => [node.id, node]));
    const nodes = content.placement.map((id) => (id === null ? undefined : members.get(id)));
    const context = repairContext(this.#options, { content, nodes, signal: options.signal });
    const survey = await surveyShards(context, options.suspected);
    if (survey.lost.length === 0) return survey.unknown.length === 0 ? 'whole' : 'waiting';
    return this.room.passingOver(() => this.#replaceLost(context, { locator, survey }));
  }

  async #replaceLost(
    context: RepairContext,
    { locator, survey }: { readonly locator: Locator; readonly survey: ShardSurvey },
  ): Promise<RepairOutcome> {
    const { contents, epochs } = this.#options;
    const { content } = context;
    const { contentId } = content;
    const use = await epochs.acquire();
    try {
      // Choose the targets after acquiring the epoch, because the epoch is valid for the current members, not for those
      // read above.
      const isRetired = await findRetired(this.#options.state, contentId);
      const targets = this.#targets(content, { lost: survey.lost, isRetired });
      if (targets.length === 0) return 'waiting';
      await this.#rebuild(context, { survey, targets, epoch: use.epoch });
      if (!(await this.#name({ locator, content }, { targets, condition: use.condition }))) {
        // The content was deleted or moved, perhaps to the same nodes as these targets. Delete the shards only if the
        // content is gone; otherwise the audit deletes those that no metadata references.
        const gone = (await contents.find(contentId)) === undefined;
        if (gone) await this.#remove(contentId, targets);
        return gone ? 'gone' : 'waiting';
      }
      return survey.unknown.length === 0 && targets.length === survey.lost.length ? 'whole' : 'waiting';
    } finally {
      use.release();
    }
  }

  async #rebuild(context: RepairContext, work: Parameters<typeof rebuildShards>[1]): Promise<void> {
    const { survey } = work;
    if (survey.present.length >= context.content.data) {
      await rebuildShards(context, work);
      return;
    }
    const moved = await findMovedShards(context, { lost: survey.lost, members: this.#options.nodes() });
    const nodes = context.nodes.map((node, index) => moved.get(index) ?? node);
    const present = [...survey.present, ...moved.keys()];
    await rebuildShards({ ...context, nodes }, { ...work, survey: { ...survey, present } });
  }

  /**
   * Updates the metadata to reference the rebuilt shards. Returns false if the content was moved or deleted in the
   * meantime.
   */
  async #name(
    before: { readonly locator: Locator; readonly content: ContentLayout },
    rebuilt: { readonly targets: readonly ShardTarget[]; readonly condition: Condition },
  ): Promise<boolean> {
    const { contents, nodes, clock } = this.#options;
    const { locator, content } = before;
    const { contentId } = content;
    const moved = rebuilt.targets.filter((target) => target.node.id !== content.placement[target.index]);
    if (moved.length === 0) {
      const now = await contents.find(contentId);
      return now !== undefined && Buffer.compare(now, locator) === 0;
    }
    const members = nodes();
    const after = movedContent(content, moved);
    // A full node may still have a damaged copy of its shard.
    const left = moved.flatMap(({ index }) =>
      members
        .filter(({ id }) => id === content.placement[index])
        .map(({ id }) => ({ contentId, index, node: id })),
    );
    return contents.replace({
      contentId,
      from: locator,
      to: encodeLocator(after),
      // A target may still have an old copy of the shard that waits for deletion. Until that is deleted, the metadata
      // must not reference this place.
      conditions: [
        rebuilt.condition,
        ...moved.map(({ index, node }) => notRetired({ contentId, index, node: node.id })),
      ],
      operations: [
        crowdingOperation(members, after),
        ...left.map((shard) => retireOperation(shard, { retiredMs: clock.nowMs(), epoch: undefined })),
      ],
    });
  }

  /**
   * Returns how many more shards the content can lose now and still be read. Shards on nodes that are not up count as
   * lost. Undefined if these nodes, or full ones, prevent a repair.
   */
  spareShards(row: RepairRow): number | undefined {
    const content = decodeLocator(row.locator);
    const { placement, data } = content;
    const states = new Map(this.#options.nodes().map((node) => [node.id, node.state()]));
    const stateOf = (id: number | null | undefined): NodeState | undefined => states.get(id ?? -1);
    const isPossible = (index: number): boolean => {
      const id = placement[index] ?? -1;
      if ((stateOf(id) ?? 'up') !== 'up') return false;
      return this.room.fits(id, shardLength(content)) || this.#targets(content, { lost: [index] }).length > 0;
    };
    if (!row.missing.some(isPossible)) return undefined;
    const present = placement.filter((id, index) => stateOf(id) === 'up' && !row.missing.includes(index));
    return present.length - data;
  }

  /**
   * Returns the target of each lost shard: its own node, or else the next member that has room, no shard of this content
   * and no old copy that waits for deletion. The limits for failure domains are kept where that is possible; otherwise
   * a crowded shard is better than none.
   */
  #targets(
    content: ContentLayout,
    of: { readonly lost: readonly number[]; readonly isRetired?: IsRetired },
  ): ShardTarget[] {
    const members = this.#options.nodes();
    const fits = ({ id }: ShardNode): boolean => this.room.fits(id, shardLength(content));
    const targets: ShardTarget[] = [];
    const moving = new Map<number, ShardNode | undefined>();
    for (const index of of.lost) {
      const own = members.find(({ id }) => id === content.placement[index]);
      if (own === undefined || (own.state() === 'up' && !fits(own))) moving.set(index, own);
      else if (own.state() === 'up') targets.push({ index, node: own });
    }
    if (moving.size === 0) return targets;
    const spares = this.#options
      .order(content)
      .filter((node) => !content.placement.includes(node.id) && node.state() === 'up');
    const staying = content.placement.filter((_, index) => !moving.has(index));
    const domains = domainsFor(members, { ...content, placement: spares.map(({ id }) => id) });
    for (const [index, own] of moving) {
      const candidates = spares.filter((node) => fits(node) && of.isRetired?.(index, node.id) !== true);
      const [node] = domains.choose({ staying, candidates, count: 1 });
      if (node === undefined) {
        this.room.waitFor([own ?? [], spares].flat().filter((other) => !fits(other)));
        continue;
      }
      staying.push(node.id);
      targets.push({ index, node });
    }
    return targets;
  }

  async #remove(contentId: ContentId, shards: readonly ShardTarget[]): Promise<void> {
    const { clock, timing, logger } = this.#options;
    for (const { index, node } of shards) {
      try {
        await withDeadline(node.storage.delete({ contentId, index }), { clock, ms: timing.callMs });
      } catch (error) {
        logger.warn(
          { err: error, node: node.id },
          'could not delete a rebuilt shard that is not needed; an audit will delete it',
        );
      }
    }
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

function movedContent(content: ContentLayout, moved: readonly ShardTarget[]): ContentLayout {
  const placement = content.placement.map(
    (id, index) => moved.find((target) => target.index === index)?.node.id ?? id,
  );
  return { ...content, placement, layout: content.layout + 1 };
}
