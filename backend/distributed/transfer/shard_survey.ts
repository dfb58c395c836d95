/** Finds out which shards of some content exist. */
import { ShardDamagedError, ShardNotFoundError } from '../../../shards/errors.ts';
import type { ShardNode } from '../ports.ts';
import { withDeadline } from '../waiting.ts';
import { NodeBatches } from './node_batches.ts';
import { fetchCuts, isSmall, shardOn, windows, type RepairContext } from './repair_content.ts';

/** Indexes of the shards of some content, grouped by their state. */
export interface ShardSurvey {
  /** Indexes of the shards that exist with the right size. */
  readonly present: readonly number[];
  /** Indexes of the shards that are missing, damaged, or on a node that is no longer a member. */
  readonly lost: readonly number[];
  /** Indexes of the shards on nodes that don't answer. */
  readonly unknown: readonly number[];
}

type Finding = keyof ShardSurvey;

interface Surveyed {
  readonly context: RepairContext;
  /** Indexes of shards that are also read completely, because a node may not know that its shard is damaged. */
  readonly suspected: readonly number[];
}

/** Asks every node whether it has its shard of the content. */
export async function surveyShards(
  context: RepairContext,
  suspected: readonly number[],
): Promise<ShardSurvey> {
  const surveys = await surveyMany([{ context, suspected }]);
  return surveys[0] ?? surveyOf([]);
}

/** Asks every node whether it has its shards of one group of contents. Returns their surveys in the same order. */
export async function surveyMany(contents: readonly Surveyed[]): Promise<ShardSurvey[]> {
  const [first] = contents;
  if (first === undefined) return [];
  const batches = new NodeBatches(first.context);
  const all = contents.map(({ context, suspected }) => ({
    context,
    suspected,
    findings: context.nodes.map((node): Finding => (node === undefined ? 'lost' : 'unknown')),
  }));
  const asked = all.flatMap((of) =>
    of.context.nodes.flatMap((node, index) =>
      node === undefined || node.state() === 'down' ? [] : [shardOn(node, { of, index })],
    ),
  );
  const doubted: typeof asked = [];
  for (const [shard, answer] of await batches.stat(asked)) {
    if (answer.status === 'rejected') continue;
    const { of, index, sizeBytes } = shard;
    if (answer.value?.sizeBytes !== sizeBytes) of.findings[index] = 'lost';
    else if (of.suspected.includes(index)) doubted.push(shard);
    else of.findings[index] = 'present';
  }
  const small = doubted.filter(({ of }) => isSmall(of.context.content));
  for (const [{ of, index }, answer] of await batches.get(small)) {
    if (answer.status === 'fulfilled') of.findings[index] = answer.value === undefined ? 'lost' : 'present';
  }
  const large = doubted.filter(({ of }) => !isSmall(of.context.content));
  await Promise.all(
    large.map(async ({ of, node, index }) => {
      of.findings[index] = await readThrough(of.context, { node, index });
    }),
  );
  return all.map(({ findings }) => surveyOf(findings));
}

function surveyOf(findings: readonly Finding[]): ShardSurvey {
  const survey: Record<Finding, number[]> = { present: [], lost: [], unknown: [] };
  findings.forEach((finding, index) => survey[finding].push(index));
  return survey;
}

async function readThrough(
  context: RepairContext,
  shard: { readonly node: ShardNode; readonly index: number },
): Promise<Finding> {
  try {
    for (const window of windows(context.content)) await fetchCuts(context, { ...shard, window });
    return 'present';
  } catch (error) {
    return error instanceof ShardDamagedError || error instanceof ShardNotFoundError ? 'lost' : 'unknown';
  }
}

/**
 * Searches for lost shards on nodes where the metadata doesn't expect them. After metadata was restored from a backup,
 * shards that were moved since the backup are there.
 * @returns the node of each shard that was found, by index
 */
export async function findMovedShards(
  context: RepairContext,
  options: { readonly lost: readonly number[]; readonly members: readonly ShardNode[] },
): Promise<ReadonlyMap<number, ShardNode>> {
  const { content, clock, timing, signal } = context;
  const found = new Map<number, ShardNode>();
  for (const index of options.lost) {
    signal.throwIfAborted();
    const others = options.members.filter((node) => node !== context.nodes[index] && node.state() === 'up');
    const answers = await Promise.allSettled(
      others.map(async (node) => {
        const key = { contentId: content.contentId, index };
        const stat = await withDeadline(node.storage.stat(key), { clock, ms: timing.callMs });
        return stat?.sizeBytes === context.shardBytes ? node : undefined;
      }),
    );
    // Nodes that don't answer now are asked again at the next repair of this content.
    const holder = answers.flatMap((answer) => (answer.status === 'fulfilled' ? [answer.value] : []));
    const node = holder.find((candidate) => candidate !== undefined);
    if (node !== undefined) found.set(index, node);
  }
  return found;
}
