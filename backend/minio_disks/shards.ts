import type { CodecFactory } from '../distributed/erasure/codec_factory.ts';
import type { KeyInSet } from './erasure_set.ts';
import { asUnreadable, damaged, type UnreadableError } from './errors.ts';
import { digestBytes, type Hashes } from './hashes.ts';
import { isSameWrite } from './quorum.ts';
import { internal, type Content, type DiskVersion, type Extent, type Part } from './xl_meta.ts';

export interface ShardTools {
  readonly hashes: Hashes;
  readonly codecs: CodecFactory;
}

interface Stored {
  readonly place: KeyInSet;
  readonly version: DiskVersion;
  readonly content: Content;
}

/** Reads the stored bytes of one version from its shards. No byte is returned before its block was checked. */
export class ShardReader {
  readonly #stored: Stored;
  readonly #tools: ShardTools;
  /** Positions of the disks, in the order in which they are tried. */
  #order: number[];

  constructor(stored: Stored, tools: ShardTools) {
    this.#stored = stored;
    this.#tools = tools;
    const { place, version, content } = stored;
    const isInline = version.metadata.has(`${internal}inline-data`);
    // Computing a small shard is cheaper than reading one more file.
    const cost = (at: number): number => (isInline && place.files.has(at) ? 0 : (content.shards[at] ?? 0));
    this.#order = [...content.shards.keys()]
      .filter((at) => place.set.disks[at] !== undefined)
      .sort((a, b) => cost(a) - cost(b));
  }

  /**
   * Yields the bytes of a part from `start` up to `end`.
   * @throws UnreadableError
   */
  async *read(
    part: Part,
    { start, end }: { readonly start: number; readonly end: number },
  ): AsyncGenerator<Buffer> {
    const { blockBytes } = this.#stored.content;
    let ahead: Promise<Buffer[]> | undefined;
    for (let block = Math.floor(start / blockBytes); block * blockBytes < end; block++) {
      const pieces = await (ahead ?? this.#block(part, block));
      ahead = (block + 1) * blockBytes < end ? this.#block(part, block + 1) : undefined;
      // Its error is thrown in the next turn, if there is one.
      ahead?.catch(() => undefined);
      let at = block * blockBytes;
      const blockEnd = Math.min(end, at + blockBytes);
      for (const piece of pieces) {
        const wanted = piece.subarray(Math.max(0, start - at), Math.max(0, blockEnd - at));
        at += piece.length;
        if (wanted.length > 0) yield wanted;
      }
    }
  }

  /** Returns the data shards of a block. The last ones may end in padding. */
  async #block(part: Part, block: number): Promise<Buffer[]> {
    const { content } = this.#stored;
    const { data, blockBytes, shards } = content;
    const lengthBytes = Math.ceil(Math.min(blockBytes, part.storedBytes - block * blockBytes) / data);
    const extent = {
      offset: block * (digestBytes + Math.ceil(blockBytes / data)),
      lengthBytes: digestBytes + lengthBytes,
    };
    const present = shards.map((): Buffer | undefined => undefined);
    const untried = [...this.#order];
    let failure: UnreadableError | undefined;
    const readOne = async (): Promise<boolean> => {
      for (let at = untried.shift(); at !== undefined; at = untried.shift()) {
        try {
          present[(shards[at] ?? 0) - 1] = await this.#shard(at, { part, extent });
          return true;
        } catch (error) {
          failure = asUnreadable(error);
          // The disk is still the last resort, because its other blocks may be good.
          this.#order = [...this.#order.filter((other) => other !== at), at];
        }
      }
      return false;
    };
    const good = (await Promise.all(Array.from({ length: data }, readOne))).filter(Boolean).length;
    if (good < data) {
      const cause = failure?.message ?? 'disks are missing';
      throw damaged(
        `block ${block} of part ${part.number} has ${good} good shards, but needs ${data} (${cause})`,
      );
    }
    const wanted = [...present.keys()].filter((shard) => shard < data && present[shard] === undefined);
    const pieces = present.map((shard) => shard && [shard]);
    const computed =
      wanted.length === 0
        ? []
        : this.#tools.codecs.codec(content).reconstruct(pieces, { wanted, lengthBytes });
    for (const [at, bytes] of computed.entries())
      present[wanted[at] ?? 0] = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
    return present.slice(0, data).filter((shard) => shard !== undefined);
  }

  async #shard(
    at: number,
    { part, extent }: { readonly part: Part; readonly extent: Extent },
  ): Promise<Buffer> {
    const { place, version, content } = this.#stored;
    const disk = place.set.disks[at];
    const where = `${disk?.root}/${place.folder}`;
    const file = await place.file(at);
    const own = file?.versions.find((other) => isSameWrite(version, other));
    // A block's hash says neither which write nor which shard it belongs to.
    if (file === undefined || own?.content === undefined || own.content.shard !== content.shards[at])
      throw damaged(`${where} has no shard of this version`);
    let bytes = own.metadata.has(`${internal}inline-data`)
      ? undefined
      : await disk?.read(`${place.folder}/${own.content.folder}/part.${part.number}`, extent);
    // The first releases with inline shards didn't mark them.
    if (bytes === undefined && content.parts.length === 1) {
      const inline = await file.inlineShard(version.id);
      if (inline?.lengthBytes === shardFileBytes(content, part))
        bytes = await file.bytes({ ...extent, offset: inline.offset + extent.offset });
    }
    if (bytes?.length !== extent.lengthBytes) throw damaged(`a shard in ${where} is missing or cut short`);
    const shard = bytes.subarray(digestBytes);
    if (!this.#tools.hashes.ofShard(shard).equals(bytes.subarray(0, digestBytes)))
      throw damaged(`a shard in ${where} has a wrong checksum`);
    return shard;
  }
}

function shardFileBytes({ data, blockBytes }: Content, { storedBytes }: Part): number {
  const whole = Math.floor(storedBytes / blockBytes) * Math.ceil(blockBytes / data);
  return (
    whole + Math.ceil((storedBytes % blockBytes) / data) + digestBytes * Math.ceil(storedBytes / blockBytes)
  );
}
