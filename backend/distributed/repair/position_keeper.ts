import { essential } from '../../../s3db/database.ts';
import type { Logger } from '../../../base/logger.ts';
import type { Clock } from '../../../base/time/clock.ts';
import type { GlobalState } from '../../state/global_state.ts';
import { WorkLoop } from '../../../base/async/work_loop.ts';
import {
  decodePosition,
  doubtOf,
  encodePosition,
  positionKey,
  type Doubt,
  type NodeDisk,
  type NodePosition,
} from './node_position.ts';
import { scanWanted } from './scan_cursor.ts';
import { putRow, unchanged } from '../../state/state_rows.ts';

interface PositionKeeperOptions {
  readonly node: number;
  /** ID and end of the node's log when it was opened, before any write. */
  readonly opened: NodeDisk;
  /** Returns the ID and current end of the node's log. */
  readonly disk: () => NodeDisk;
  /** Sign of data loss from the opening of the disk. It always causes a scan of all content. */
  readonly found?: Doubt | undefined;
  readonly state: GlobalState;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly randomBytes: (count: number) => Uint8Array;
  /** Interval in milliseconds at which the position is written while it changes (default 30 s). */
  readonly everyMs?: number;
}

const defaultEveryMs = 30_000;
const retryMs = 2000;
const stopMs = 2000;
/**
 * Maximum number of sent position rows to remember. With more unanswered writes, an unnecessary scan of all content may
 * be requested.
 */
const maxSent = 16;

/**
 * Keeps up to date the metadata row that records where a shard node's log ends. At the start it compares the disk with
 * the row. Unless the disk is exactly as the node's process left it, the keeper requests a scan that compares all
 * metadata with the shards on this node.
 */
export class PositionKeeper {
  readonly #options: PositionKeeperOptions;
  readonly #loop: WorkLoop;
  /** Result of comparing the disk with the row at the start. Undefined until the row could be read. */
  #start: { readonly starts: number; readonly doubt: Doubt | undefined } | undefined;
  /** Position that this process last wrote to the row. Undefined before the first write. */
  #written: NodePosition | undefined;
  /** Rows sent since the last confirmed write. Any of them may be stored, because an answer can get lost. */
  #sent: Uint8Array[] = [];

  private constructor(options: PositionKeeperOptions) {
    this.#options = options;
    this.#loop = new WorkLoop({
      name: `the position of node ${options.node}`,
      turn: async () => {
        await this.#record();
        return options.everyMs ?? defaultEveryMs;
      },
      failed: (error) => {
        options.logger.info(
          { err: error, node: options.node },
          "could not write a node's position; will retry",
        );
        return retryMs;
      },
      clock: options.clock,
    });
  }

  static open(options: PositionKeeperOptions): PositionKeeper {
    const keeper = new PositionKeeper(options);
    keeper.#loop.start();
    return keeper;
  }

  /** Whether the disk was compared with the row, and a scan is requested if it needs one. */
  get hasReported(): boolean {
    return this.#written !== undefined;
  }

  /** Stops updating the row. */
  async close(): Promise<void> {
    await this.#loop.close();
  }

  /**
   * Records a clean stop. Call it after `close`, when the log is closed and complete.
   * @throws ConditionFailedError when the row was changed by somebody else, and errors of the state
   */
  async noteStop(): Promise<void> {
    const written = this.#written;
    if (written === undefined) return;
    const { node, state, disk } = this.#options;
    const key = positionKey(node);
    const value = encodePosition({ ...written, ...disk(), isStopped: true });
    // The condition fails if this write arrives only after the next start. The row must not say that the node has
    // stopped while it is running again.
    const conditions = [unchanged(key, encodePosition(written))];
    await state.batch({ conditions, operations: [putRow(key, value)] }, { deadlineMs: stopMs });
  }

  async #record(): Promise<void> {
    const { node, state, disk, randomBytes } = this.#options;
    this.#start ??= await this.#compare();
    const { starts, doubt } = this.#start;
    const before = this.#written;
    const position = { ...disk(), starts, isStopped: false };
    const why = before === undefined ? doubt?.why : await this.#restored();
    const isMoved = before?.end.segment !== position.end.segment || before.end.offset !== position.end.offset;
    if (!isMoved && why === undefined) return;
    const isLoss = before === undefined && doubt?.isLoss === true;
    const value = encodePosition(position);
    this.#sent = [...this.#sent, value].slice(-maxSent);
    await state.batch({
      conditions: [essential],
      operations: [
        putRow(positionKey(node), value),
        ...(why === undefined ? [] : [scanWanted({ node, why, isLoss, nonce: randomBytes(8) })]),
      ],
    });
    this.#written = position;
    this.#sent = [value];
  }

  /**
   * Returns the reason for a new scan of all content if the metadata was replaced, otherwise undefined. Only this
   * process writes the row, so a value that it didn't send comes from a backup.
   */
  async #restored(): Promise<string | undefined> {
    const { node, state } = this.#options;
    const row = await state.get('state', positionKey(node));
    if (row !== undefined && this.#sent.some((sent) => Buffer.compare(sent, row) === 0)) return undefined;
    return 'the metadata is not what this node last wrote to (new, or restored): it may reference shards that were moved or deleted since';
  }

  async #compare(): Promise<{ readonly starts: number; readonly doubt: Doubt | undefined }> {
    const { node, state, opened, found, logger } = this.#options;
    const row = await state.get('state', positionKey(node));
    const known = row === undefined ? undefined : decodePosition(row);
    const doubts = [found, doubtOf(known, opened)];
    const doubt = doubts.find((each) => each?.isLoss) ?? doubts.find((each) => each !== undefined);
    if (doubt !== undefined) {
      const message = 'comparing all objects with the shards on the node, because some may be missing';
      if (doubt.isLoss) logger.warn({ node, why: doubt.why }, message);
      else logger.info({ node, why: doubt.why }, message);
    }
    return { starts: (known?.starts ?? 0) + 1, doubt };
  }
}
