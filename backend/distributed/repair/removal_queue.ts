import { encode } from 'cborg';
import { Job } from '../../../base/job.ts';
import { given } from '../../../base/given.ts';
import type { Operation } from '../../../s3db/database.ts';
import type { ContentId } from '../../data_store.ts';
import type { LeasedRun } from '../../lease.ts';
import { auditHaltedKey } from '../../lineage.ts';
import { scanPages, type Row } from '../../state_rows.ts';
import { withDeadline } from '../waiting.ts';
import type { ShardNode } from '../ports.ts';
import type { NodeLineage } from './node_lineage.ts';
import type { RepairPorts } from './repair_ports.ts';

const version = 1;
const contentIdBytes = 32;
const rowsPerPage = 1000;
const deletionsAtOnce = 64;
const prefix = Buffer.from('removal/');

interface DeletedShard {
  readonly node: number;
  readonly contentId: ContentId;
  readonly index: number;
}

/**
 * Returns the operation that queues a shard of deleted content for removal from its node. It belongs in the batch that
 * deletes the content's row. Content IDs are never used again, so nothing can need the shard later.
 */
export function removalOperation({ node, contentId, index }: DeletedShard): Operation {
  const key = Buffer.concat([prefixOf(node), contentId, Buffer.of(index)]);
  return { type: 'put', table: 'state', key, value: encode([version]) };
}

function prefixOf(node: number): Uint8Array {
  const id = Buffer.alloc(4);
  id.writeUInt32BE(node);
  return Buffer.concat([prefix, id]);
}

interface RemovalQueueOptions extends RepairPorts {
  readonly lineage: Pick<NodeLineage, 'confirms'>;
}

/**
 * Deletes shards of deleted content from nodes that were down when the content was removed. Each node has a queue of its
 * own, so a node that stays down costs nothing.
 */
export class RemovalQueue {
  readonly job = new Job({ name: 'deleted-shards', scope: 'store', unit: 'shards' });
  readonly #options: RemovalQueueOptions;

  constructor(options: RemovalQueueOptions) {
    this.#options = options;
  }

  /** Works off the queues of all nodes that are up. What fails stays for the next run. */
  async drain(run: LeasedRun): Promise<void> {
    const { state, nodes, lineage } = this.#options;
    if (await state.exists('state', auditHaltedKey)) return;
    for (const node of nodes()) {
      if (node.state() !== 'up') continue;
      const queue = { table: 'state', prefix: prefixOf(node.id), limit: rowsPerPage } as const;
      for await (const page of scanPages(state, queue)) {
        if (page.items.length === 0) break;
        if (run.signal.aborted || !(await run.keep()) || !(await lineage.confirms(node))) return;
        const removed = await this.#removeAll(node, page.items);
        await this.#drop(removed);
        this.job.did(removed.length);
        if (removed.length < page.items.length) break;
      }
    }
    await this.#dropQueuesOfFormerMembers();
  }

  /** Deletes the shards of these rows from the node. Resolves with the rows whose shards are gone. */
  async #removeAll(node: ShardNode, rows: readonly Row[]): Promise<readonly Row[]> {
    const { clock, timing, logger } = this.#options;
    const waiting = [...rows];
    const removed: Row[] = [];
    let error: unknown;
    const lanes = Array.from({ length: deletionsAtOnce }, async () => {
      for (let row = waiting.pop(); row !== undefined && error === undefined; row = waiting.pop()) {
        const rest = Buffer.from(row.key.subarray(prefixOf(node.id).length));
        const shard = { contentId: rest.subarray(0, contentIdBytes), index: rest.readUInt8(contentIdBytes) };
        try {
          await withDeadline(node.storage.delete(shard), { clock, ms: timing.callMs });
          removed.push(row);
        } catch (cause) {
          error = cause;
          this.job.failed(cause);
        }
      }
    });
    await Promise.all(lanes);
    if (error !== undefined)
      logger.info({ err: error, node: node.id }, 'could not delete shards of deleted content; will retry');
    return removed;
  }

  /** Deletes the queues of nodes that are no longer members. Their shards don't count any more. */
  async #dropQueuesOfFormerMembers(): Promise<void> {
    const { state, nodes } = this.#options;
    const members = new Set(nodes().map((node) => node.id));
    let startAfter: Uint8Array | undefined;
    for (;;) {
      const page = await state.scan({
        table: 'state',
        prefix,
        limit: rowsPerPage,
        ...given({ startAfter }),
      });
      const first = page.items[0];
      if (first === undefined) return;
      const node = Buffer.from(first.key).readUInt32BE(prefix.length);
      const own = page.items.filter((row) => Buffer.from(row.key).readUInt32BE(prefix.length) === node);
      if (!members.has(node)) await this.#drop(own);
      // Skip the rest of a member's queue.
      startAfter = members.has(node)
        ? Buffer.concat([prefixOf(node), Buffer.alloc(contentIdBytes + 2, 255)])
        : own.at(-1)?.key;
    }
  }

  async #drop(rows: readonly Row[]): Promise<void> {
    if (rows.length === 0) return;
    await this.#options.state.batch({
      conditions: [],
      operations: rows.map(({ key }) => ({ type: 'delete', table: 'state', key })),
    });
  }
}
