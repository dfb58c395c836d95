import { DistributedState } from '../../backend/distributed/distributed_state.ts';
import { dialectFreshMs, openDialect, readDialect } from '../../backend/state/dialect_row.ts';
import type { GlobalState } from '../../backend/state/global_state.ts';
import { WorkLoop } from '../../base/async/work_loop.ts';
import { CorruptRecordError } from '../../base/bytes/cbor_record.ts';
import { dialects, type DialectName } from '../../base/dialect/dialect.ts';
import { given } from '../../base/given.ts';
import type { Database, ReadOptions } from '../../s3db/database.ts';
import { UnavailableError } from '../../s3db/errors.ts';
import { UsageError } from '../errors.ts';
import type { ProcessContext } from './context.ts';
import { hasMinioDisks } from '../config/minio_disks.ts';

const pollMs = 0.8 * dialectFreshMs;
const readMs = 2000;

type Context = Pick<ProcessContext, 'settings' | 'logger' | 'shutdown' | 'fatal' | 'diskSleep'> & {
  readonly flags: Pick<ProcessContext['flags'], 'dialect'>;
};

/** Returns the dialect that the operator has asked for, which only a new store takes. */
export function askedDialect({ flags, settings }: Context): DialectName | undefined {
  return flags.dialect ?? settings.fromFile.initial_dialect;
}

/** Keeps `Settings.dialect` of one thread in line with the metadata. */
export class StoredDialect {
  readonly #context: Context;
  readonly #state: GlobalState;
  /** When the newest successful read began, on the monotonic clock. */
  #readMs = -Infinity;
  /** Whether it was read after a bucket or user. Until then, a restore or a pairing may replace it at any moment. */
  #isConfirmed = false;

  constructor(context: Context, state: GlobalState) {
    this.#context = context;
    this.#state = state;
  }

  /** Undefined until it has been read. */
  get name(): DialectName | undefined {
    return this.#readMs === -Infinity ? undefined : this.#context.settings.dialect.name;
  }

  /** Reads the dialect, unless it is known already. */
  known(options?: ReadOptions): Promise<void> | undefined {
    return this.name === undefined ? this.refresh(options) : undefined;
  }

  /** @throws UnavailableError; UsageError for a dialect that this release doesn't know, which also ends the process */
  async refresh({ deadlineMs, signal }: ReadOptions = {}): Promise<void> {
    const { settings, logger, fatal } = this.#context;
    const initial = askedDialect(this.#context) ?? (hasMinioDisks(settings.fromFile) ? 'minio' : 'aws');
    const options = given({ deadlineMs, signal });
    const beganMs = performance.now();
    try {
      const { name } = await (this.name === undefined
        ? openDialect(this.#state, { ...options, initial })
        : readDialect(this.#state, options));
      if (beganMs < this.#readMs) return;
      this.#readMs = beganMs;
      if (name !== settings.dialect.name) logger.info({ dialect: name }, 'using the dialect of the store');
      settings.useDialect(dialects[name]);
    } catch (error) {
      this.#isConfirmed = false;
      if (!(error instanceof CorruptRecordError)) throw error;
      this.#readMs = -Infinity;
      const refusal = new UsageError(
        `this release doesn't know the store's dialect (${error.message}); run the release that has set it`,
      );
      fatal(refusal);
      throw refusal;
    }
  }

  /** Follows the changes until the process ends. */
  follow(): void {
    const { logger, shutdown } = this.#context;
    const loop = new WorkLoop({
      name: 'the watch of the dialect',
      turn: (signal) => this.refresh({ deadlineMs: readMs, signal }).then(() => pollMs),
      failed: (error) => {
        // Other parts report a database that is away.
        const level = error instanceof UnavailableError ? 'debug' : 'warn';
        logger[level]({ err: error }, 'could not read the dialect; will retry');
        return pollMs;
      },
    });
    loop.start();
    shutdown.add('watch of the dialect', () => loop.close());
  }

  /**
   * Returns the metadata of a cluster, whose database may be away at the start or later. Nothing is written before the
   * dialect is known, and no request or job gets a bucket or a user while it may be outdated.
   */
  guarding(database: Database): DistributedState {
    const checked = async <T>(
      reading: Promise<T>,
      { hasRows, options }: { hasRows: (read: T) => boolean; options: ReadOptions | undefined },
    ): Promise<T> => {
      const read = await reading;
      const isFresh = this.#isConfirmed && performance.now() - this.#readMs < dialectFreshMs;
      // A stale read must work without a quorum.
      if (isFresh || options?.consistency === 'stale' || !hasRows(read)) return read;
      await this.refresh(options);
      this.#isConfirmed = true;
      return read;
    };
    const isGuarded = (table: string): boolean => table === 'buckets' || table === 'users';
    const guarded: Database = {
      get: (table, key, options) => {
        const reading = database.get(table, key, options);
        return isGuarded(table) ? checked(reading, { hasRows: Boolean, options }) : reading;
      },
      scan: (request, options) => {
        const reading = database.scan(request, options);
        return isGuarded(request.table)
          ? checked(reading, { hasRows: ({ items }) => items.length > 0, options })
          : reading;
      },
      batch: (batch, options) =>
        this.known(options)?.then(() => database.batch(batch, options)) ?? database.batch(batch, options),
      timeMs: () => database.timeMs(),
      close: () => database.close(),
    };
    return new DistributedState(guarded, this.#context.diskSleep);
  }
}
