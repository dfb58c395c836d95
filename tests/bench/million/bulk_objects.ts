import { randomFillSync } from 'node:crypto';
import { encodeLocator, type ContentLayout } from '../../../backend/distributed/locator.ts';
import { NodeRings } from '../../../backend/distributed/placement/node_rings.ts';
import type { ShardNode } from '../../../backend/distributed/ports.ts';
import { currentKey, deletedKey, versionKey } from '../../../backend/engine/rows/row_keys.ts';
import type { BucketRow } from '../../../backend/engine/rows/bucket_row.ts';
import { encodeContent } from '../../../backend/engine/rows/content_row.ts';
import { encodeDeleted } from '../../../backend/engine/rows/deleted_row.ts';
import { encodeVersion } from '../../../backend/engine/rows/version_row.ts';
import type { GlobalState } from '../../../backend/state/global_state.ts';
import type { Operation } from '../../../s3db/database.ts';

const idBytes = 32;
/** Leading bytes of a content ID that say which object it belongs to. */
const prefixBytes = 6;
const rowsPerBatch = 6000;

interface BulkOptions {
  readonly objects: number;
  /** Number of further contents whose objects were deleted. */
  readonly deleted: number;
  readonly sizeBytes: number;
  readonly rs: { readonly data: number; readonly parity: number };
}

/**
 * Objects that were never sent: only their rows are written, with the encoders of the engine. Their content is zeros, of
 * which all shards are zeros too, so `BulkNode` can serve the shards without storing them. The content IDs are in the
 * order of their numbers. The deleted ones are spread evenly among the others.
 */
export class BulkObjects {
  readonly count: number;
  readonly #options: BulkOptions;
  readonly #ids: Buffer;
  readonly #spacing: number;
  /** Node of each shard, one content after the other. */
  readonly #placement: Uint8Array;

  constructor(options: BulkOptions, nodes: readonly ShardNode[]) {
    this.#options = options;
    this.count = options.objects + options.deleted;
    this.#spacing = Math.floor(2 ** (8 * prefixBytes) / this.count);
    this.#ids = randomFillSync(Buffer.allocUnsafeSlow(this.count * idBytes));
    this.#placement = new Uint8Array(this.count * this.shards);
    const rings = new NodeRings();
    for (let i = 0; i < this.count; i += 1) {
      this.#ids.writeUIntBE(i * this.#spacing, i * idBytes, prefixBytes);
      const order = rings.order(nodes, { ...options.rs, contentId: this.id(i) }).first(this.shards);
      this.#placement.set(
        order.map((node) => node.id),
        i * this.shards,
      );
    }
  }

  get shards(): number {
    return this.#options.rs.data + this.#options.rs.parity;
  }

  id(i: number): Buffer {
    return this.#ids.subarray(i * idBytes, (i + 1) * idBytes);
  }

  /** Returns the number of the first content whose ID is not below this one. */
  firstFrom(contentId: Uint8Array): number {
    const prefix = Buffer.from(contentId.buffer, contentId.byteOffset).readUIntBE(0, prefixBytes);
    const i = Math.min(Math.floor(prefix / this.#spacing), this.count);
    return i < this.count && Buffer.compare(this.id(i), contentId) < 0 ? i + 1 : i;
  }

  /** Returns the number of the content with this ID. */
  find(contentId: Uint8Array): number | undefined {
    const i = this.firstFrom(contentId);
    return i < this.count && Buffer.compare(this.id(i), contentId) === 0 ? i : undefined;
  }

  /** Returns which shard of the content is on the node, or -1. */
  shardOn(node: number, i: number): number {
    const at = i * this.shards;
    return this.#placement.subarray(at, at + this.shards).indexOf(node);
  }

  isDeleted(i: number): boolean {
    const { deleted } = this.#options;
    return Math.floor(((i + 1) * deleted) / this.count) > Math.floor((i * deleted) / this.count);
  }

  layout(i: number): ContentLayout {
    const { sizeBytes, rs } = this.#options;
    return {
      ...rs,
      sizeBytes,
      blockSizeBytes: Math.ceil(sizeBytes / rs.data),
      contentId: this.id(i),
      layout: 0,
      placement: [...this.#placement.subarray(i * this.shards, (i + 1) * this.shards)],
    };
  }

  /** Writes the rows of all contents, as the engine leaves them after PutObject and DeleteObject. */
  async write(state: GlobalState, bucket: BucketRow): Promise<void> {
    let operations: Operation[] = [];
    let writing = Promise.resolve();
    for (let i = 0; i < this.count; i += 1) {
      operations.push(...this.#rows(i, bucket));
      if (operations.length < rowsPerBatch && i < this.count - 1) continue;
      // Encode the next batch while this one is written.
      await writing;
      writing = state.batch({ conditions: [], operations });
      operations = [];
    }
    await writing;
  }

  #rows(i: number, bucket: BucketRow): Operation[] {
    const { sizeBytes } = this.#options;
    const contentId = this.id(i);
    const mtimeMs = Date.now();
    const put = (table: string, key: Uint8Array, value: Uint8Array): Operation => ({
      type: 'put',
      table,
      key,
      value,
    });
    const content = encodeContent({
      sizeBytes,
      locator: encodeLocator(this.layout(i)),
      metadata: { system: { contentType: 'application/octet-stream' }, user: {} },
    });
    const row = put('objects', contentId, content);
    if (this.isDeleted(i)) {
      return [row, put('objects', deletedKey(contentId), encodeDeleted({ deletedMs: mtimeMs }))];
    }
    const key = `object-${i}`;
    const version = encodeVersion({
      bucketId: bucket.id,
      contentId,
      versionId: 'null',
      mtimeMs,
      sizeBytes,
      etag: contentId.toString('hex', 0, 16),
      owner: bucket.owner,
      storageClass: 'STANDARD',
    });
    return [
      row,
      put('objects', currentKey(bucket.name, key), version),
      put('versions', versionKey(bucket.name, { key, mtimeMs }), version),
    ];
  }
}
