import { UnavailableError } from '../../../s3db/errors.ts';
import type { StorageUsage } from '../../../shards/shard_storage.ts';
import { RESERVE_BYTES } from '../../../shards/store/shard_store.ts';
import type { GlobalState } from '../../state/global_state.ts';
import { defaultTiming, type ShardNode } from '../ports.ts';
import { withDeadline } from '../waiting.ts';
import { LimitedLog } from './limited_log.ts';
import type { RepairPorts } from './repair_ports.ts';
import { arrayOf, number } from '../../state/fields.ts';
import { defineRow } from '../../state/row.ts';

const noRoomRows = defineRow({
  key: 'no-room/',
  kind: 'no room',
  version: 1,
  format: 'list',
  fields: { nodes: arrayOf(number) },
});
/** Time after which a job reads its row again, because another process may have had the lease. */
const rereadMs = 60_000;
/** Free space above the reserve from which a node has ample room: this share of its disk, and at least this much. */
const ample = { share: 0.05, leastBytes: 64 * 1024 ** 2 };

/** Thrown when a node refuses a shard because its disk is full. */
export class NodeFullError extends UnavailableError {
  override readonly name = 'NodeFullError';
  readonly node: number;

  constructor(node: number, options: ErrorOptions) {
    super(`node ${node} is full`, options);
    this.node = node;
  }
}

/** Returns whether an error of a node says that its disk is full. */
export function isDiskFull(error: unknown): boolean {
  return error instanceof Error && 'code' in error && error.code === 'log_full';
}

type RoomOptions = Pick<RepairPorts, 'state' | 'nodes' | 'clock' | 'logger'>;

/**
 * Knows which nodes are too full for the shards of one background job, and tells operators when the job waits for room.
 * A node counts as full only after it has refused a shard, so a job uses all the room there is. From then on, its free
 * space decides.
 */
export class Room {
  readonly #options: RoomOptions;
  readonly #job: string;
  readonly #log: LimitedLog;
  /** Usage of the nodes that have refused a shard. Undefined until they have reported it after the refusal. */
  readonly #usage = new Map<number, StorageUsage | undefined>();
  /** Full nodes for which shards of the current pass wait. */
  readonly #awaited = new Set<number>();
  #stored: { readonly nodes: readonly number[]; readonly readMs: number } | undefined;

  constructor(job: 'repair' | 'rebalance' | 'spread', options: RoomOptions) {
    this.#job = job;
    this.#options = options;
    this.#log = new LimitedLog(options, { lines: 1, perMs: 10 * 60_000 });
  }

  fits(node: number, shardBytes: number): boolean {
    return !this.#usage.has(node) || (this.#usage.get(node)?.freeBytes ?? 0) >= RESERVE_BYTES + shardBytes;
  }

  /** Returns whether the error says that a node is full. `fits` then passes over that node. */
  noteFull(error: unknown): boolean {
    if (!(error instanceof NodeFullError)) return false;
    if (!this.#usage.has(error.node)) {
      this.#options.logger.info({ node: error.node, job: this.#job }, 'a node is full; it is passed over');
    }
    this.#usage.set(error.node, undefined);
    return true;
  }

  /** Asks the nodes that were full for their free space. Never rejects. */
  async refresh(): Promise<void> {
    const watched = this.#options.nodes().filter(({ id }) => this.#usage.has(id));
    await Promise.all(watched.map(async (node) => this.#usage.set(node.id, await this.#ask(node))));
  }

  /** Returns whether a node has so much room again that it is worth looking for the shards that belong there. */
  async isAmple(id: number, shardBytes: number): Promise<boolean> {
    const node = this.#options.nodes().find((candidate) => candidate.id === id);
    const usage = node && (await this.#ask(node));
    if (usage === undefined) return false;
    const { freeBytes, usedBytes } = usage;
    const wantedBytes = Math.max(ample.share * (usedBytes + freeBytes), ample.leastBytes, shardBytes);
    return freeBytes >= RESERVE_BYTES + wantedBytes;
  }

  /** Notes that a shard waits, because only these full nodes could take it. */
  waitFor(nodes: readonly { readonly id: number }[]): void {
    for (const { id } of nodes) this.#awaited.add(id);
  }

  /** Records for `fullNodesInTheWay` what the job waits for. Only a pass that is over shows that a wait has ended. */
  async publish({ isPassOver }: { readonly isPassOver: boolean }): Promise<void> {
    const { state, clock } = this.#options;
    const row = noRoomRows.at(this.#job);
    const nowMs = clock.monotonicMs();
    if (this.#stored === undefined || nowMs - this.#stored.readMs >= rereadMs) {
      this.#stored = { nodes: (await row.read(state))?.nodes ?? [], readMs: nowMs };
    }
    const stored = this.#stored;
    const nodes = distinct([...this.#awaited, ...(isPassOver ? [] : stored.nodes)]);
    if (this.#awaited.size > 0) {
      this.#log.warn(
        { nodes, job: this.#job },
        'shards wait for room, because the nodes that could take them are full; add a node or delete objects',
      );
    }
    if (isPassOver) this.#awaited.clear();
    if (nodes.join() === stored.nodes.join()) return;
    this.#stored = undefined;
    if (nodes.length === 0) await state.delete('state', row.key);
    else await row.write(state, { nodes });
  }

  async #ask(node: ShardNode): Promise<StorageUsage | undefined> {
    const { clock, logger } = this.#options;
    if (node.state() !== 'up') return undefined;
    try {
      return await withDeadline(node.storage.usage(), { clock, ms: defaultTiming.callMs });
    } catch (error) {
      logger.debug({ err: error, node: node.id }, 'a full node did not report its free space');
      return undefined;
    }
  }
}

/** Returns the IDs of the full nodes for which repairs or moves wait, because no other node can take the shards. */
export async function fullNodesInTheWay(state: Pick<GlobalState, 'scan'>): Promise<number[]> {
  return distinct((await Array.fromAsync(noRoomRows.scan(state))).flatMap(({ row }) => row.nodes));
}

function distinct(ids: readonly number[]): number[] {
  return [...new Set(ids)].sort((a, b) => a - b);
}
