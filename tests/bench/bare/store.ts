import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { bufferPool } from '../../../base/bytes/buffer_pool.ts';
import { copyPieces, type Disk, openFiles, openLog, type Pieces, sizeOf } from './disks.ts';
import { joinNodes, type NodeOptions } from './nodes.ts';

export interface StoreOptions {
  readonly directory: string;
  /** A file for each object, five logs in this process, or a log in each of five processes. */
  readonly content: 'files' | 'logs' | NodeOptions;
  /** Number of logs that get each object's row. */
  readonly replicas: number;
}

const inlineBytes = 4096;
const row = Buffer.alloc(256);
const dataShards = 3;

/** Objects with a durable row each. Small ones are in their row, and others are written before it. */
export class BareStore {
  readonly #content: Disk;
  readonly #rows: readonly Disk[];

  private constructor(content: Disk, rows: readonly Disk[]) {
    this.#content = content;
    this.#rows = rows;
  }

  static async open({ directory, content, replicas }: StoreOptions): Promise<BareStore> {
    await mkdir(directory);
    if (typeof content === 'object') {
      const nodes = await joinNodes(await openLog(join(directory, 'log')), content);
      return new BareStore(striped(nodes), nodes.slice(-replicas).reverse());
    }
    const logs = (name: string, length: number): Promise<Disk[]> =>
      Promise.all(Array.from({ length }, (_, i) => openLog(join(directory, `${name}-${i}`))));
    const disk = content === 'files' ? await openFiles(directory) : striped(await logs('shards', 5));
    return new BareStore(disk, await logs('rows', replicas));
  }

  async put(key: string, body: Pieces): Promise<void> {
    const isInline = sizeOf(body) <= inlineBytes;
    if (!isInline) await this.#content.put(key, body);
    await Promise.all(this.#rows.map((log) => log.put(`row ${key}`, isInline ? body : [row])));
  }

  head(key: string): Promise<Pieces> {
    return this.#rows[0]!.get(`row ${key}`);
  }

  async get(key: string, sizeBytes: number): Promise<Pieces> {
    const inline = await this.head(key);
    return sizeBytes <= inlineBytes ? inline : this.#content.get(key);
  }
}

/** Gives each disk a third of a record. The disks for parity get data once more. */
function striped(disks: readonly Disk[]): Disk {
  return {
    put: async (name, pieces) => {
      const stripe = copyPieces(pieces, bufferPool.take(sizeOf(pieces)));
      const shardBytes = Math.ceil(stripe.length / dataShards);
      const shard = (i: number): Buffer => stripe.subarray(i * shardBytes, (i + 1) * shardBytes);
      await Promise.all(disks.map((disk, i) => disk.put(name, [shard(i % dataShards)])));
      bufferPool.give(stripe.buffer);
    },
    get: async (name) => (await Promise.all(disks.slice(0, dataShards).map((disk) => disk.get(name)))).flat(),
  };
}
