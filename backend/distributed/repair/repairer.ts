import { inSlices } from '../../../base/async/in_slices.ts';
import type { ContentId } from '../../data_store.ts';
import { decodeLocator, type ContentLayout } from '../locator.ts';
import { domainsAmong } from '../placement/failure_domains.ts';
import { membersAt } from '../placement/member_lists.ts';
import type { ShardNode } from '../ports.ts';
import { shardLength } from '../stripes.ts';
import { fulfilled, inGroups, onlyOutcome, placeShards } from '../transfer/placing.ts';
import type { Plan, RepairerOptions, Task } from '../transfer/placing.ts';
import type { ShardTarget } from '../transfer/repair_content.ts';
import type { RepairRow } from '../transfer/repair_rows.ts';
import type { IsRetired } from '../transfer/retired_rows.ts';
import { Room } from '../transfer/full_nodes.ts';
import { findMovedShards, surveyMany, type ShardSurvey } from '../transfer/shard_survey.ts';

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

type RepairTask = Task<RepairRequest, RepairOutcome>;
type SurveyedTask = RepairTask & { survey: ShardSurvey };

/** Number of contents for whose shards all members are searched at a time. */
const searchesAtOnce = 4;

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

  /**
   * Repairs many contents, the small ones in batches. Resolves with the outcome or the error of each, in their order. The
   * errors are ContentDamagedError when fewer than K undamaged shards are left, UnavailableError and those of the state.
   */
  repairMany(
    requests: readonly RepairRequest[],
    { signal }: { readonly signal: AbortSignal },
  ): Promise<PromiseSettledResult<RepairOutcome>[]> {
    const work = (group: readonly RepairTask[]): Promise<void> => this.#repairGroup(group);
    return inGroups(this.#options, { requests, signal, gone: 'gone', empty: 'whole', work });
  }

  /** Repairs one content like `repairMany`, and throws its error. */
  async repair(
    contentId: ContentId,
    { suspected, signal }: { readonly suspected: readonly number[]; readonly signal: AbortSignal },
  ): Promise<RepairOutcome> {
    return onlyOutcome(await this.repairMany([{ contentId, suspected }], { signal }));
  }

  async #repairGroup(group: readonly RepairTask[]): Promise<void> {
    const surveys = await surveyMany(
      group.map(({ context, request }) => ({ context, suspected: request.suspected })),
    );
    let tasks = group.flatMap((task, at): SurveyedTask[] => {
      const survey = surveys[at];
      if (survey !== undefined && survey.lost.length > 0) return [Object.assign(task, { survey })];
      task.result = fulfilled(survey?.unknown.length === 0 ? 'whole' : 'waiting');
      return [];
    });
    const short = tasks.filter(({ survey, context }) => survey.present.length < context.content.data);
    await inSlices(short, searchesAtOnce, (task) => this.#searchElsewhere(task));
    // Each further round passes over the nodes that have turned out to be full.
    for (let left = this.#options.nodes().length; left >= 0 && tasks.length > 0; left -= 1) {
      for (const task of tasks) task.result = undefined;
      await placeShards<RepairOutcome, SurveyedTask>(this.#options, {
        tasks,
        plan: (task, isRetired) => this.#plan(task, isRetired),
        gone: 'gone',
        waiting: 'waiting',
      });
      tasks = tasks.filter(
        ({ result }) => result?.status === 'rejected' && this.room.noteFull(result.reason),
      );
    }
  }

  /** Adds shards that are on other nodes than the metadata says to the sources of the task. */
  async #searchElsewhere(task: SurveyedTask): Promise<void> {
    const { context, survey } = task;
    const moved = await findMovedShards(context, { lost: survey.lost, members: this.#options.nodes() });
    task.context = { ...context, nodes: context.nodes.map((node, index) => moved.get(index) ?? node) };
    task.survey = { ...survey, present: [...survey.present, ...moved.keys()] };
  }

  #plan({ context, survey }: SurveyedTask, isRetired: IsRetired): Plan<RepairOutcome> {
    const targets = this.#targets(context.content, { lost: survey.lost, isRetired });
    const isWhole = survey.unknown.length === 0 && targets.length === survey.lost.length;
    return { sources: survey.present, targets, outcome: isWhole ? 'whole' : 'waiting' };
  }

  /**
   * Returns how many more shards the content can lose now and still be read. Shards on nodes that are not up count as
   * lost. Undefined if these nodes, or full ones, prevent a repair.
   */
  spareShards(row: RepairRow): number | undefined {
    const content = decodeLocator(row.locator);
    const { placement, data } = content;
    const states = membersAt(this.#options.nodes(), placement).map((node) => node?.state());
    const isPossible = (index: number): boolean => {
      const id = placement[index] ?? -1;
      if ((states[index] ?? 'up') !== 'up') return false;
      return this.room.fits(id, shardLength(content)) || this.#targets(content, { lost: [index] }).length > 0;
    };
    if (!row.missing.some(isPossible)) return undefined;
    const present = placement.filter((_, index) => states[index] === 'up' && !row.missing.includes(index));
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
    const holders = membersAt(members, content.placement);
    for (const index of of.lost) {
      const own = holders[index];
      if (own === undefined || (own.state() === 'up' && !fits(own))) moving.set(index, own);
      else if (own.state() === 'up') targets.push({ index, node: own });
    }
    if (moving.size === 0) return targets;
    const spares = this.#options
      .order(content)
      .filter((node) => !content.placement.includes(node.id) && node.state() === 'up');
    const staying = content.placement.filter((_, index) => !moving.has(index));
    const domains = domainsAmong(members, { ...content, nodes: spares });
    for (const [index, own] of moving) {
      const candidates = spares.filter((node) => fits(node) && of.isRetired?.(index, node.id) !== true);
      const possible = (): ShardNode[] =>
        members.filter((node) => node.emptying !== true && node.state() === 'up' && fits(node));
      const [node] = domains.choose({ staying, candidates, count: 1, possible });
      if (node === undefined) {
        this.room.waitFor([own ?? [], ...spares].flat().filter((other) => !fits(other)));
        continue;
      }
      staying.push(node.id);
      targets.push({ index, node });
    }
    return targets;
  }
}
