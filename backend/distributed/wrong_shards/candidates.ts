import { setImmediate as nextTurn } from 'node:timers/promises';
import type { RepairContext } from '../transfer/repair_content.ts';
import { stripeCount } from '../stripes.ts';
import { deriveBlocks, fetchBlocks, type Blocks } from './decoding.ts';

/** Maximum number of byte positions at which the shards are compared to rank the candidates. */
const maxSamples = 16_384;
/** Maximum number of candidates. It covers all of them up to RS(12,4). */
const maxCandidates = 2000;

/**
 * Returns sets of K shards that may all be right, beginning with the set that most other shards agree with. This is only
 * an order for trying them, because a majority can be wrong. If all shards agree, one set stands for all.
 */
export async function rankCandidates(
  context: RepairContext,
  present: readonly number[],
): Promise<(readonly number[])[]> {
  const { content, codec, signal } = context;
  const blocks = await sampleConflicts(context, present);
  if (blocks === undefined) return [present.slice(0, content.data)];
  const ranked: { readonly sources: readonly number[]; readonly votes: number }[] = [];
  for (const sources of subsets(present, content.data)) {
    const derived = deriveBlocks(codec, { blocks, sources });
    const votes = derived.filter((block, index) => blocks[index]?.equals(block)).length;
    if (ranked.push({ sources, votes }) === maxCandidates) break;
    await nextTurn(undefined, { signal });
  }
  return ranked.sort((a, b) => b.votes - a.votes).map(({ sources }) => sources);
}

/**
 * Collects the bytes of all shards at positions where they contradict each other. The code works on each position
 * separately, so these bytes form a small stripe. Returns undefined if there is no contradiction.
 */
async function sampleConflicts(
  context: RepairContext,
  shards: readonly number[],
): Promise<Blocks | undefined> {
  const { content, codec } = context;
  const samples: Uint8Array[] = [];
  for (let stripe = 0; stripe < stripeCount(content) && samples.length < maxSamples; stripe++) {
    const blocks = await fetchBlocks(context, { stripe, shards });
    const derived = deriveBlocks(codec, { blocks, sources: shards.slice(0, content.data) });
    const positions = derived.flatMap((block, index) => {
      const stored = blocks[index];
      if (stored === undefined || stored.equals(block)) return [];
      const differs = (byte: number, at: number): boolean => byte !== stored[at];
      return [block.findIndex(differs), block.findLastIndex(differs)];
    });
    for (const at of new Set(positions)) samples.push(Uint8Array.from(blocks, (block) => block?.[at] ?? 0));
  }
  if (samples.length === 0) return undefined;
  return context.nodes.map((_, index) =>
    shards.includes(index) ? Buffer.from(samples.map((sample) => sample[index] ?? 0)) : undefined,
  );
}

/** Yields all subsets of this size: first those of the first `size` + 1 items, which avoid any single item, and so on. */
export function* subsets<T>(items: readonly T[], size: number): Generator<readonly T[]> {
  if (size === 0) {
    yield [];
    return;
  }
  for (const [at, last] of items.entries()) {
    if (at >= size - 1) for (const rest of subsets(items.slice(0, at), size - 1)) yield [...rest, last];
  }
}
