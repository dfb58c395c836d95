import { setMaxListeners } from 'node:events';
import { commit } from '../../engine/commit.ts';
import type { EngineContext } from '../../engine/context.ts';
import { findBucket } from '../../engine/read_bucket.ts';
import { maxMessageLength } from '../checkpoints.ts';
import { copyKey } from '../copy_key.ts';
import { nothing, plus } from '../progress.ts';
import { migrationOf, migrationRows, ROWS, type Problem } from '../rows.ts';
import { listedHistory } from '../source.ts';
import { openTransfer, type Transfer } from '../transfer.ts';
import type { Room } from './room.ts';
import { freedKeys } from './rows.ts';

/** More keys wait for the next read that meets their damage, or for their turn in the move. */
const maxKeysAtOnce = 16;

/** Copies a key at once when a client's read has met a damaged shard of it, as MinIO would have healed it. A pause doesn't stop that. */
export class DamagedKeys {
  readonly #context: EngineContext;
  readonly #room: Room;
  readonly #running = new Map<string, Promise<void>>();
  readonly #closing = new AbortController();

  constructor(context: EngineContext, room: Room) {
    this.#context = context;
    this.#room = room;
    setMaxListeners(0, this.#closing.signal);
  }

  readonly report = (bucket: string, key: string): void => {
    const name = `${bucket}/${key}`;
    if (this.#running.has(name) || this.#running.size >= maxKeysAtOnce || this.#closing.signal.aborted)
      return;
    const copying = this.#copy(bucket, key).catch((error: unknown) =>
      this.#context.logger.error(
        { err: error, bucket, key },
        "a key has a damaged shard in MinIO's files, and could not be copied",
      ),
    );
    this.#running.set(
      name,
      copying.finally(() => this.#running.delete(name)),
    );
  };

  async close(): Promise<void> {
    this.#closing.abort();
    await Promise.all(this.#running.values());
  }

  async #copy(bucket: string, key: string): Promise<void> {
    const context = this.#context;
    const found = await findBucket(context, bucket);
    if (found === undefined || migrationOf(found.row) === undefined) return;
    const transfer = await openTransfer(context, found.row, {
      signal: this.#closing.signal,
      isUrgent: false,
    });
    // A download meets missing shards when its key is freed. Only a listing shows that, because reads use a cache.
    const history = await listedHistory(transfer.source, key);
    if (history === undefined) return;
    using _room = await this.#room.take(plus(nothing, history.versions), { isUrgent: true });
    const { copied, problems } = await copyKey(transfer, history);
    if (problems[0] !== undefined && !(await isFreed(transfer, key))) await this.#report(bucket, problems[0]);
    if (copied.length > 0)
      context.logger.warn({ bucket, key }, "a key has a damaged shard in MinIO's files, so it was copied");
  }

  /** Puts the loss into the report, so that `health` tells of it before the move reaches the key. */
  #report(bucket: string, problem: Problem): Promise<void> {
    const { state } = this.#context;
    const [own, entry] = [migrationRows.at(bucket), ROWS.problem(bucket, problem)];
    return commit(this.#context, async () => {
      const found = await own.find(state);
      // A verification makes the report itself.
      if (found?.row.phase !== 'copy' || (await state.exists('state', entry.key)))
        return { conditions: [], operations: [], result: undefined };
      const row = { ...found.row, problems: found.row.problems + 1 };
      const operations = [
        own.put(row),
        entry.put({ ...problem, message: problem.message.slice(0, maxMessageLength) }),
      ];
      return { conditions: [own.unchanged(found)], operations, result: undefined };
    });
  }
}

/** A key looks damaged while its files are deleted. It is in the batch's row before the first one goes, and until the last is gone. */
async function isFreed({ context, migration, source }: Transfer, key: string): Promise<boolean> {
  const freed = await freedKeys.at(migration.bucket).read(context.state);
  if (freed === undefined) return false;
  return freed.pending.some((one) => one.key === key) || (await listedHistory(source, key)) === undefined;
}
