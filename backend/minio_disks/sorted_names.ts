import { randomUUID } from 'node:crypto';
import fs from 'node:fs';
import { unlink } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { slicesOf } from '../../base/async/in_slices.ts';
import { messageOf } from '../../base/text/error_causes.ts';
import { outage } from './errors.ts';

const [open, read, write] = [promisify(fs.open), promisify(fs.read), promisify(fs.write)];
const namesPerBlock = 512;

/** Closes the file of a list that no listing and no cache refers to any more. */
const files = new FinalizationRegistry<number>((fd) => fs.close(fd, () => undefined));

/** Names in order, in memory or in the file. */
type Block = { readonly last: string } & (
  { readonly names: readonly string[] } | { readonly offset: number; readonly lengthBytes: number }
);

export interface SortOptions {
  /** Folder for a temporary file, which has no name while it is used. */
  readonly scratch: string;
  /** Number of names that are sorted in memory. */
  readonly namesInMemory: number;
}

/** Distinct strings in order, with one character for each byte. Many are sorted in a file, by an external merge sort. */
export class SortedNames {
  readonly #scratch: string;
  #blocks: Block[] = [];
  /** A byte for each name, by its block, which is 1 if it was removed. */
  readonly #removed = new Map<number, Uint8Array>();
  #fd: number | undefined;
  #fileBytes = 0;

  private constructor(scratch: string) {
    this.#scratch = scratch;
  }

  static async of(batches: AsyncIterable<readonly string[]>, options: SortOptions): Promise<SortedNames> {
    const sorted = new SortedNames(options.scratch);
    const runs: Block[][] = [];
    const names = new Set<string>();
    for await (const batch of batches) {
      for (const name of batch) names.add(name);
      if (names.size <= options.namesInMemory) continue;
      runs.push(await sorted.#write([...names].sort()));
      names.clear();
    }
    const rest = [...slicesOf([...names].sort(), namesPerBlock)].map((block) => ({
      last: block.at(-1) ?? '',
      names: block,
    }));
    sorted.#blocks = runs.length === 0 ? rest : await sorted.#merge([...runs, rest]);
    return sorted;
  }

  get isSmall(): boolean {
    return this.#blocks.length <= 1;
  }

  /** Approximate memory that this takes. An open file counts as a mebibyte, so that a cache holds few. */
  get memoryBytes(): number {
    const bytesOf = (block: Block): number =>
      (64 + block.last.length) * ('names' in block ? block.names.length : 2);
    return this.#blocks.reduce((sum, block) => sum + bytesOf(block), this.#fd === undefined ? 1 : 1024 ** 2);
  }

  /** Yields the names that are not less than `first`, each with its place for `remove`. */
  async *from(first: string): AsyncGenerator<{ readonly text: string; readonly place: number }> {
    for (const [index, block] of this.#blocks.entries()) {
      const removed = this.#removed.get(index);
      if (block.last < first || removed?.includes(0) === false) continue;
      for (const [at, text] of (await this.#read(block)).entries())
        if (text >= first && removed?.[at] !== 1) yield { text, place: index * namesPerBlock + at };
    }
  }

  remove(places: readonly number[]): void {
    for (const place of places) {
      const index = Math.floor(place / namesPerBlock);
      const removed = this.#removed.get(index) ?? new Uint8Array(namesPerBlock);
      removed[place % namesPerBlock] = 1;
      this.#removed.set(index, removed);
    }
  }

  async #merge(runs: readonly Block[][]): Promise<Block[]> {
    const merged: Block[] = [];
    let heads = runs.map((blocks) => ({ blocks, names: [] as string[] }));
    let ready: string[] = [];
    for (;;) {
      for (const head of heads) {
        const block = head.names.length === 0 ? head.blocks.shift() : undefined;
        if (block !== undefined) head.names = [...(await this.#read(block))];
      }
      heads = heads.filter(({ names }) => names.length > 0);
      if (heads.length === 0) return [...merged, ...(await this.#write(ready))];
      // No later block of any run has a name up to this one.
      const bound = heads.map(({ names }) => names.at(-1) ?? '').reduce((a, b) => (a < b ? a : b));
      const taken = heads.flatMap(({ names }) => {
        const end = names.findIndex((name) => name > bound);
        return names.splice(0, end < 0 ? names.length : end);
      });
      ready = ready.concat([...new Set(taken)].sort());
      merged.push(...(await this.#write(ready.splice(0, ready.length - (ready.length % namesPerBlock)))));
    }
  }

  async #write(sorted: readonly string[]): Promise<Block[]> {
    const blocks: Block[] = [];
    try {
      this.#fd ??= await this.#create();
      for (const names of slicesOf(sorted, namesPerBlock)) {
        const bytes = Buffer.from(JSON.stringify(names), 'latin1');
        const { bytesWritten } = await write(this.#fd, bytes, 0, bytes.length, this.#fileBytes);
        if (bytesWritten < bytes.length) throw new Error('no space is left');
        blocks.push({ last: names.at(-1) ?? '', offset: this.#fileBytes, lengthBytes: bytes.length });
        this.#fileBytes += bytes.length;
      }
    } catch (error) {
      throw outage(`can't sort the names of a large folder in ${this.#scratch}: ${messageOf(error)}`);
    }
    return blocks;
  }

  async #create(): Promise<number> {
    const path = join(this.#scratch, `s3d-names-${randomUUID()}`);
    const fd = await open(path, 'wx+', 0o600);
    files.register(this, fd);
    await unlink(path);
    return fd;
  }

  async #read(block: Block): Promise<readonly string[]> {
    if ('names' in block) return block.names;
    try {
      const { buffer } = await read(
        this.#fd ?? -1,
        Buffer.alloc(block.lengthBytes),
        0,
        block.lengthBytes,
        block.offset,
      );
      return JSON.parse(buffer.toString('latin1')) as string[];
    } catch (error) {
      throw outage(`can't read sorted names from ${this.#scratch}: ${messageOf(error)}`);
    }
  }
}
