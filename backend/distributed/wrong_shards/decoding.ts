import { hash } from 'node:crypto';
import type { ContentRange } from '../../data_store.ts';
import type { Codec } from '../erasure/codec.ts';
import { fetchCuts, type RepairContext } from '../transfer/repair_content.ts';
import { blockLength, stripeBytes } from '../stripes.ts';

/** Blocks of one stripe by shard index. Undefined for shards that were not read. */
export type Blocks = readonly (Buffer | undefined)[];

/** Reads the blocks of one stripe from these shards. */
export function fetchBlocks(
  context: RepairContext,
  { stripe, shards }: { readonly stripe: number; readonly shards: readonly number[] },
): Promise<Blocks> {
  return Promise.all(
    context.nodes.map(async (node, index) => {
      if (node === undefined || !shards.includes(index)) return undefined;
      return Buffer.concat((await fetchCuts(context, { node, index, window: { stripes: [stripe] } })).flat());
    }),
  );
}

/** Returns all K + M blocks that follow from the K blocks in `sources`. */
export function deriveBlocks(
  codec: Codec,
  { blocks, sources }: { readonly blocks: Blocks; readonly sources: readonly number[] },
): Uint8Array[] {
  const present = blocks.map((block, index) =>
    block !== undefined && sources.includes(index) ? [block] : undefined,
  );
  const wanted = [...blocks.keys()].filter((index) => present[index] === undefined);
  const lengthBytes = blocks.find((block) => block !== undefined)?.length ?? 0;
  const rebuilt = codec.reconstruct(present, { wanted, lengthBytes });
  return present.flatMap((pieces) => pieces ?? rebuilt.splice(0, 1));
}

/**
 * The stored bytes as K particular shards give them. It remembers a hash of each stripe that `read` has returned. So
 * new blocks are only made of bytes that were verified, even if a node answers differently each time.
 */
export class Decoding {
  readonly #context: RepairContext;
  readonly #sources: readonly number[];
  readonly #digests = new Map<number, string>();

  constructor(context: RepairContext, sources: readonly number[]) {
    this.#context = context;
    this.#sources = sources;
  }

  async *read({ offset, lengthBytes }: ContentRange): AsyncGenerator<Uint8Array> {
    const fullBytes = stripeBytes(this.#context.content);
    const end = offset + lengthBytes;
    for (let stripe = Math.floor(offset / fullBytes); stripe * fullBytes < end; stripe++) {
      const start = stripe * fullBytes;
      yield (await this.#decode(stripe)).subarray(Math.max(0, offset - start), end - start);
    }
  }

  /**
   * Returns the K + M blocks of a stripe as a write of the content would store them.
   * @throws Error unless `read` has returned the same bytes for this stripe
   */
  async encode(stripe: number): Promise<Uint8Array[]> {
    const { content, codec } = this.#context;
    if (!this.#digests.has(stripe)) throw new Error(`stripe ${stripe} was not verified`);
    const bytes = await this.#decode(stripe);
    const length = blockLength(content, stripe);
    const data = Array.from({ length: content.data }, (_, i) => bytes.subarray(i * length, (i + 1) * length));
    return [
      ...data,
      ...codec.encode(
        data.map((block) => [block]),
        length,
      ),
    ];
  }

  async #decode(stripe: number): Promise<Buffer> {
    const { content, codec } = this.#context;
    const sources = this.#sources;
    const blocks = await fetchBlocks(this.#context, { stripe, shards: sources });
    const bytes = Buffer.concat(deriveBlocks(codec, { blocks, sources }).slice(0, content.data));
    // No checksum covers the padding, so an error in it must not reach new parity.
    bytes.subarray(content.sizeBytes - stripe * stripeBytes(content)).fill(0);
    const digest = hash('sha256', bytes, 'base64');
    if (digest !== (this.#digests.get(stripe) ?? digest)) {
      throw new Error(`shards ${sources.join(', ')} gave different bytes for stripe ${stripe} in two reads`);
    }
    this.#digests.set(stripe, digest);
    return bytes;
  }
}
