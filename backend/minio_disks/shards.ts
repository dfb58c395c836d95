import type { ReconstructRequest } from '../distributed/erasure/codec.ts';
import type { CodecFactory } from '../distributed/erasure/codec_factory.ts';
import type { KeyInSet } from './erasure_set.ts';
import { asUnreadable, damaged, UnreadableError } from './errors.ts';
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
  /** Told when a disk that should have a shard has a damaged one, or none. */
  readonly onDamage?: (() => void) | undefined;
}

/** One disk's checked piece of a block. */
interface Shard {
  /** Position in the erasure code, from 0. */
  readonly index: number;
  readonly bytes: Buffer;
  readonly isInline: boolean;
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
    const { data, blockBytes } = content;
    const lengthBytes = Math.ceil(Math.min(blockBytes, part.storedBytes - block * blockBytes) / data);
    const extent = {
      offset: block * (digestBytes + Math.ceil(blockBytes / data)),
      lengthBytes: digestBytes + lengthBytes,
    };
    const found: Shard[] = [];
    const untried = [...this.#order];
    let failure: UnreadableError | undefined;
    const readOne = async (): Promise<void> => {
      for (let at = untried.shift(); at !== undefined; at = untried.shift()) {
        try {
          found.push(await this.#shard(at, { part, extent }));
          return;
        } catch (error) {
          failure = asUnreadable(error);
          if (this.#stored.place.files.has(at)) this.#stored.onDamage?.();
          // The disk is still the last resort, because its other blocks may be good.
          this.#order = [...this.#order.filter((other) => other !== at), at];
        }
      }
    };
    await Promise.all(Array.from({ length: data }, readOne));
    const name = `block ${block} of part ${part.number}`;
    if (found.length < data) {
      const cause = failure?.message ?? 'disks are missing';
      throw damaged(`${name} has ${found.length} good shards, but needs ${data} (${cause})`);
    }
    const inFiles = (): Shard[] => found.filter(({ isInline }) => !isInline);
    // If some disks have this write in files, the inline shards of the others may be from an earlier one.
    if (inFiles().length > 0 || (await this.#hasFile(untried, part)))
      while (inFiles().length < data && untried.length > 0) await readOne();
    const [witness, ...others] = inFiles();
    if (witness === undefined) return this.#dataOf(found, lengthBytes);
    if (inFiles().length >= data) return this.#dataOf(inFiles(), lengthBytes);
    const rest = [...others, ...found.filter(({ isInline }) => isInline)].slice(0, data);
    const [expected] =
      rest.length < data ? [] : this.#compute(rest, { wanted: [witness.index], lengthBytes });
    if (expected?.equals(witness.bytes) !== true)
      throw damaged(`${name} has inline shards that its shards in files don't confirm`);
    return this.#dataOf(rest, lengthBytes);
  }

  /** Returns whether one of these disks shows a file of the part. */
  async #hasFile(positions: readonly number[], { number }: Part): Promise<boolean> {
    const { place, content } = this.#stored;
    const path = `${place.folder}/${content.folder}/part.${number}`;
    const found = await Promise.all(
      positions.map(async (at) => place.set.disks[at]?.stat(path).catch(asUnreadable)),
    );
    // A disk that fails could not contribute its shard either.
    return found.some((stats) => stats !== undefined && !(stats instanceof UnreadableError));
  }

  #dataOf(found: readonly Shard[], lengthBytes: number): Buffer[] {
    const present = Array.from(
      { length: this.#stored.content.data },
      (_, index) => found.find((shard) => shard.index === index)?.bytes,
    );
    const wanted = [...present.keys()].filter((index) => present[index] === undefined);
    const computed = wanted.length === 0 ? [] : this.#compute(found, { wanted, lengthBytes });
    for (const [at, index] of wanted.entries()) present[index] = computed[at];
    return present.filter((shard) => shard !== undefined);
  }

  #compute(found: readonly Shard[], request: ReconstructRequest): Buffer[] {
    const { content } = this.#stored;
    const pieces = content.shards.map((): Buffer[] | undefined => undefined);
    for (const { index, bytes } of found) pieces[index] = [bytes];
    return this.#tools.codecs
      .codec(content)
      .reconstruct(pieces, request)
      .map((bytes) => Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length));
  }

  async #shard(
    at: number,
    { part, extent }: { readonly part: Part; readonly extent: Extent },
  ): Promise<Shard> {
    const { place, version, content } = this.#stored;
    const disk = place.set.disks[at];
    const where = `${disk?.root}/${place.folder}`;
    const file = await place.file(at);
    const own = file?.versions.find((other) => isSameWrite(version, other));
    // A block's hash says neither which write nor which shard it belongs to.
    if (file === undefined || own?.content === undefined || own.content.shard !== content.shards[at])
      throw damaged(`${where} has no shard of this version`);
    // The mark `inline-data` can be missing or wrong. The file comes first, because its folder belongs to this write
    // alone, while an inline shard can be left from an earlier write with the same version ID.
    let bytes = await disk?.read(`${place.folder}/${own.content.folder}/part.${part.number}`, extent);
    const isInline = bytes === undefined;
    if (isInline && content.parts.length === 1) {
      // The first builds with inline shards named them after the folder.
      const inline = (await file.inlineShard(own.content.folder)) ?? (await file.inlineShard(version.id));
      if (inline?.lengthBytes === shardFileBytes(content, part))
        bytes = await file.bytes({ ...extent, offset: inline.offset + extent.offset });
    }
    if (bytes?.length !== extent.lengthBytes) throw damaged(`a shard in ${where} is missing or cut short`);
    const shard = bytes.subarray(digestBytes);
    if (!this.#tools.hashes.ofShard(shard).equals(bytes.subarray(0, digestBytes)))
      throw damaged(`a shard in ${where} has a wrong checksum`);
    return { index: own.content.shard - 1, bytes: shard, isInline };
  }
}

function shardFileBytes({ data, blockBytes }: Content, { storedBytes }: Part): number {
  const whole = Math.floor(storedBytes / blockBytes) * Math.ceil(blockBytes / data);
  return (
    whole + Math.ceil((storedBytes % blockBytes) / data) + digestBytes * Math.ceil(storedBytes / blockBytes)
  );
}
