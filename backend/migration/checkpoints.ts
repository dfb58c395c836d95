import type { Job } from '../../base/async/job.ts';
import type { Operation } from '../../s3db/database.ts';
import { commit } from '../engine/commit.ts';
import type { EngineContext } from '../engine/context.ts';
import { unchanged } from '../state/state_rows.ts';
import { paceAfter } from './progress.ts';
import { migrationRows, storeMigration, type MigrationRow } from './rows.ts';

export const maxMessageLength = 2000;
const progressIntervalMs = 2000;

/** The migration was steered, or advanced by another worker, since this one read it. */
export class OvertakenError extends Error {
  override readonly name = 'OvertakenError';
}

/** One turn of the worker at a migration. */
export interface Turn {
  readonly checkpoints: Checkpoints;
  readonly job: Job;
  readonly signal: AbortSignal;
}

/** Work on a migration that takes turns with others. */
export interface Task {
  readonly row: MigrationRow;
  /** Whether it goes on while the migration is paused. */
  readonly ignoresPause: boolean;
  /** Returns whether other work has become more urgent, so that the turn ends before its next checkpoint. */
  readonly isOutdated?: (() => Promise<boolean>) | undefined;
  /** Yields after each checkpoint, where the worker may end the turn. */
  readonly run: (turn: Turn) => AsyncIterable<void>;
}

interface CheckpointOptions extends Pick<Task, 'ignoresPause'> {
  readonly signal: AbortSignal;
}

interface Besides {
  readonly operations?: readonly Operation[];
  /** Whether it must succeed on a nearly full disk. Default: if the operations only delete. */
  readonly freesSpace?: boolean;
}

/** Advances the row of a migration for one turn of a worker. Methods throw `OvertakenError`. */
export class Checkpoints {
  readonly #context: EngineContext;
  readonly #options: CheckpointOptions;
  #row: MigrationRow;
  #savedMs: number;
  #isSavingEarly = false;

  constructor(context: EngineContext, row: MigrationRow, options: CheckpointOptions) {
    this.#context = context;
    this.#options = options;
    this.#row = row;
    this.#savedMs = context.monotonicMs();
  }

  get row(): MigrationRow {
    return this.#row;
  }

  /** Shows in the status why the work has stopped. */
  async recordError(error: unknown): Promise<void> {
    const message = (error instanceof Error ? error.message : String(error)).slice(0, maxMessageLength);
    if (message !== this.#row.error) await this.save({ error: message });
  }

  /** Like `save`, and updates the pace. */
  saveProgress(changes: Partial<MigrationRow>): Promise<void> {
    const ms = this.#context.monotonicMs() - this.#savedMs;
    return this.save({ ...changes, pace: paceAfter(this.#row, { ...this.#row, ...changes }, ms) });
  }

  /** A page of large objects can take hours, so its lanes store the progress from time to time before the checkpoint. */
  async saveProgressIfDue(changes: Partial<MigrationRow>): Promise<void> {
    if (this.#isSavingEarly || this.#context.monotonicMs() - this.#savedMs < progressIntervalMs) return;
    this.#isSavingEarly = true;
    await this.saveProgress(changes).finally(() => (this.#isSavingEarly = false));
  }

  /** Stores changes, and ends the error unless they have one. */
  async save(changes: Partial<MigrationRow>, { operations = [], freesSpace }: Besides = {}): Promise<void> {
    const { signal, ignoresPause } = this.#options;
    signal.throwIfAborted();
    this.#savedMs = this.#context.monotonicMs();
    const { id, bucket, revision } = this.#row;
    this.#row = await commit(this.#context, async () => {
      const stored = await migrationRows.at(bucket).find(this.#context.state);
      if (stored?.row.id !== id || stored.row.revision !== revision || (stored.row.isPaused && !ignoresPause))
        throw new OvertakenError();
      const row = { ...stored.row, error: undefined, ...changes, revision: revision + 1 };
      return {
        conditions: [unchanged(stored.key, stored.bytes)],
        operations: [...storeMigration(row), ...operations],
        freesSpace: freesSpace ?? operations.every(({ type }) => type === 'delete'),
        result: row,
      };
    });
  }
}
