import { UnavailableError } from '../../../s3db/errors.ts';
import { ContentDamagedError, type ContentCheck, type ContentId } from '../../data_store.ts';
import { membersAt } from '../placement/member_lists.ts';
import { decodeLocator } from '../locator.ts';
import { storeShards, type RepairContext } from '../transfer/repair_content.ts';
import { surveyShards } from '../transfer/shard_survey.ts';
import { repairContext, type RepairerOptions } from '../transfer/placing.ts';
import { stripeCount } from '../stripes.ts';
import { rankCandidates } from './candidates.ts';
import { Decoding, fetchBlocks } from './decoding.ts';

/** Each attempt reads the whole content. A code with a larger K gets K + 1 attempts, which find any one wrong shard. */
const maxAttempts = 64;

/**
 * Finds shards that are wrong although their CRCs are right, and replaces them on their nodes. It searches for K shards
 * whose content passes `isRight`, and writes nothing if there are none. So a shard is only replaced by the bytes that the
 * upload would have stored.
 * @returns the replaced shards; undefined if the content was deleted
 * @throws ContentDamagedError when no K right shards are found; UnavailableError and errors of the nodes
 */
export async function healContent(
  tools: RepairerOptions,
  job: { readonly contentId: ContentId; readonly isRight: ContentCheck; readonly signal: AbortSignal },
): Promise<readonly { readonly index: number; readonly node: number }[] | undefined> {
  const locator = await tools.contents.find(job.contentId);
  if (locator === undefined) return undefined;
  const content = decodeLocator(locator);
  const nodes = membersAt(tools.nodes(), content.placement);
  const context = repairContext(tools, { content, nodes, signal: job.signal });
  const { present, unknown } = await surveyShards(context, [...nodes.keys()]);
  const decoding = await findRightDecoding(context, { present, isRight: job.isRight });
  if (decoding === undefined) {
    if (unknown.length > 0)
      throw new UnavailableError(`the nodes of shards ${unknown.join(', ')} do not answer`);
    throw new ContentDamagedError(`found no ${content.data} right shards among ${present.length}`);
  }
  const wrong = await findWrongShards(context, { present, decoding });
  const targets = nodes.flatMap((node, index) =>
    node !== undefined && wrong.has(index) ? [{ index, node }] : [],
  );
  if (targets.length === 0) return [];
  // If the content is moved or deleted meanwhile, the audit deletes the new shards after this epoch has ended.
  const use = await tools.epochs.acquire();
  try {
    await storeShards(context, {
      targets,
      epoch: use.epoch,
      blocksOf: async ({ stripes }) => {
        const encoded = await Promise.all(stripes.map((stripe) => decoding.encode(stripe)));
        return encoded.map((blocks) => targets.map(({ index }) => blocks.slice(index, index + 1)));
      },
    });
  } finally {
    use.release();
  }
  return targets.map(({ index, node }) => ({ index, node: node.id }));
}

async function findRightDecoding(
  context: RepairContext,
  { present, isRight }: { readonly present: readonly number[]; readonly isRight: ContentCheck },
): Promise<Decoding | undefined> {
  const { data } = context.content;
  // Without a spare shard there is nothing to choose from.
  if (present.length <= data) return undefined;
  const candidates = await rankCandidates(context, present);
  for (const sources of candidates.slice(0, Math.max(maxAttempts, data + 1))) {
    const decoding = new Decoding(context, sources);
    if (await isRight(async (range) => decoding.read(range))) return decoding;
  }
  return undefined;
}

async function findWrongShards(
  context: RepairContext,
  { present, decoding }: { readonly present: readonly number[]; readonly decoding: Decoding },
): Promise<ReadonlySet<number>> {
  const wrong = new Set<number>();
  for (let stripe = 0; stripe < stripeCount(context.content); stripe++) {
    const stored = await fetchBlocks(context, {
      stripe,
      shards: present.filter((index) => !wrong.has(index)),
    });
    for (const [index, block] of (await decoding.encode(stripe)).entries()) {
      if (stored[index]?.equals(block) === false) wrong.add(index);
    }
  }
  return wrong;
}
