import { Job } from '../../../base/job.ts';
import type { LeasedRun } from '../../lease.ts';
import { auditHaltedKey } from '../../lineage.ts';
import { removeUnchanged, scanPages, type Row } from '../../state_rows.ts';
import type { RepairPorts } from './repair_ports.ts';
import { decodeLocator } from '../locator.ts';
import type { NodeLineage } from './node_lineage.ts';
import type { ShardNode } from '../ports.ts';
import { decodeRetiredKey, decodeRetiredRow, retiredPrefix } from './retired_rows.ts';
import { withDeadline } from '../waiting.ts';

interface RetiredSweepOptions extends RepairPorts {
  readonly lineage: Pick<NodeLineage, 'confirms'>;
  /** Minimum time between moving a shard and deleting its old copy, because reads may still use the old placement. */
  readonly delayMs: number | (() => number);
}

const rowsPerPage = 200;

/**
 * Deletes old copies of shards some time after they were moved. No placement references them, because a batch that
 * places a shard requires that no retired copy exists in the same place. Outdated metadata may list a copy that was
 * moved back since, so nothing is deleted on a node whose lineage mark the metadata doesn't know.
 */
export class RetiredSweep {
  readonly job = new Job({ name: 'moved-shards', scope: 'store', unit: 'shards' });
  readonly #options: RetiredSweepOptions;

  constructor(options: RetiredSweepOptions) {
    this.#options = options;
  }

  /** Deletes the copies that are due. Failed deletions are tried again in the next run. */
  async sweep(run: LeasedRun): Promise<void> {
    const { state, clock, delayMs: delay } = this.#options;
    const delayMs = typeof delay === 'number' ? delay : delay();
    if (await state.exists('state', auditHaltedKey)) return;
    for await (const page of scanPages(state, {
      table: 'state',
      prefix: retiredPrefix,
      limit: rowsPerPage,
    })) {
      const confirmed = new Map<number, Promise<boolean>>();
      for (const row of page.items) {
        if (run.signal.aborted || !(await run.keep())) return;
        const { retiredMs } = decodeRetiredRow(row.value);
        // Compare the absolute difference, so that a clock that was set back doesn't keep the copy forever.
        if (Math.abs(clock.nowMs() - retiredMs) >= delayMs) await this.#free(row, confirmed);
      }
    }
  }

  /**
   * Deletes one old copy and its row.
   * @param confirmed results of `NodeLineage.confirms` by node ID, which are reused for one page of rows
   */
  async #free(row: Row, confirmed: Map<number, Promise<boolean>>): Promise<void> {
    const { nodes, contents, state, clock, timing, logger } = this.#options;
    const shard = decodeRetiredKey(row.key);
    const node = nodes().find((candidate) => candidate.id === shard.node);
    const locator = await contents.locate(shard.contentId);
    const isNamed = locator !== undefined && decodeLocator(locator).placement[shard.index] === shard.node;
    if (isNamed) logger.error({ node: shard.node }, 'shard is still referenced by metadata; not deleted');
    else if (node !== undefined) {
      if (node.state() !== 'up' || !(await this.#isConfirmed(node, confirmed))) return;
      const key = { contentId: shard.contentId, index: shard.index };
      try {
        const ms = timing.callMs;
        let { epoch } = decodeRetiredRow(row.value);
        if (epoch === undefined) {
          epoch = (await withDeadline(node.storage.stat(key), { clock, ms }))?.epoch;
          // A new shard is stored in this place only when the row is gone. So if the row still exists after the call,
          // the epoch is that of the old copy. Otherwise another process has deleted the copy.
          const now = await state.get('state', row.key);
          if (now === undefined || Buffer.compare(now, row.value) !== 0) return;
        }
        if (epoch !== undefined) await withDeadline(node.storage.delete(key, { epoch }), { clock, ms });
      } catch (error) {
        this.job.failed(error);
        logger.info(
          { err: error, node: node.id },
          'could not delete the old copy of a moved shard; will retry',
        );
        return;
      }
    }
    await removeUnchanged(state, row);
    this.job.did(1);
  }

  async #isConfirmed(node: ShardNode, confirmed: Map<number, Promise<boolean>>): Promise<boolean> {
    const answer = confirmed.get(node.id) ?? this.#options.lineage.confirms(node);
    confirmed.set(node.id, answer);
    return answer;
  }
}
