import type { RemovalPorts } from './orphan_removal.ts';
import { Job } from '../../../base/async/job.ts';
import { given } from '../../../base/given.ts';
import { mapConcurrently } from '../../../base/async/concurrently.ts';
import type { Operation } from '../../../s3db/database.ts';
import type { ContentId } from '../../data_store.ts';
import type { LeasedRun } from '../../jobs/lease.ts';
import { auditHaltedKey } from '../../state/lineage.ts';
import { removeAll, type Row } from '../../state/state_rows.ts';
import { withDeadline } from '../waiting.ts';
import type { ShardNode } from '../ports.ts';
import { defineRow } from '../../state/row.ts';

const contentIdBytes = 32;
const rowsPerPage = 1000;
const deletionsAtOnce = 64;
const removals = defineRow({ key: 'removal/', kind: 'removal', version: 1, format: 'list', fields: {} });
const prefix = removals.key;
const afterAllShards = Buffer.alloc(contentIdBytes + 2, 255);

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
  return removals.withKey(prefixOf(node)).at(contentId, Buffer.of(index)).put({});
}

function prefixOf(node: number): Uint8Array {
  const id = Buffer.alloc(4);
  id.writeUInt32BE(node);
  return Buffer.concat([prefix, id]);
}

function nodeOf({ key }: Row): number {
  return Buffer.from(key).readUInt32BE(prefix.length);
}

/**
 * Deletes shards of deleted content from nodes that were down when the content was removed. Each node has a queue of its
 * own, so a node that stays down costs one row for each pass.
 */
export class RemovalQueue {
  readonly job = new Job({ name: 'deleted-shards', scope: 'store', unit: 'shards' });
  readonly #options: RemovalPorts;
  /** Position of the pass that is under way. */
  #startAfter: Uint8Array | undefined;
  /** Number of rows to read next. The first row of a queue tells whose it is. */
  #limit = 1;

  constructor(options: RemovalPorts) {
    this.#options = options;
  }

  /**
   * Works off the queues of all nodes that are up, and deletes those of former members, whose shards don't count any
   * more. Continues where the last run has ended. What fails stays for the next pass.
   */
  async drain(run: LeasedRun): Promise<void> {
    const { state, nodes } = this.#options;
    while (!run.signal.aborted && (await run.keep())) {
      const place = given({ startAfter: this.#startAfter });
      const { items } = await state.scan({ table: 'state', prefix, limit: this.#limit, ...place });
      const id = items[0] && nodeOf(items[0]);
      if (id === undefined || (await state.exists('state', auditHaltedKey))) {
        this.#startAfter = undefined;
        this.#limit = 1;
        return;
      }
      const node = nodes().find((member) => member.id === id);
      const isAway = node !== undefined && node.state() !== 'up';
      if (!isAway && this.#limit === 1) {
        this.#limit = rowsPerPage;
        continue;
      }
      const own = items.filter((row) => nodeOf(row) === id);
      const removed = node === undefined ? own : await this.#removeAll(node, own);
      await removeAll(state, removed);
      this.job.did(removed.length);
      const hasMore = removed.length === rowsPerPage;
      this.#startAfter = hasMore ? own.at(-1)?.key : Buffer.concat([prefixOf(id), afterAllShards]);
      if (!hasMore) this.#limit = 1;
    }
  }

  /** Deletes the shards of these rows from the node. Resolves with the rows whose shards are gone. */
  async #removeAll(node: ShardNode, rows: readonly Row[]): Promise<readonly Row[]> {
    const { clock, timing, logger, lineage } = this.#options;
    if (node.state() !== 'up' || !(await lineage.confirms(node))) return [];
    const removed: Row[] = [];
    try {
      await mapConcurrently(
        rows,
        () => this.job.atOnce(deletionsAtOnce),
        async (row) => {
          const rest = Buffer.from(row.key.subarray(prefixOf(node.id).length));
          const shard = {
            contentId: rest.subarray(0, contentIdBytes),
            index: rest.readUInt8(contentIdBytes),
          };
          await withDeadline(node.storage.delete(shard), { clock, ms: timing.callMs });
          removed.push(row);
        },
      );
    } catch (error) {
      this.job.failed(error);
      logger.info({ err: error, node: node.id }, 'could not delete shards of deleted content; will retry');
    }
    return removed;
  }
}
