import { Job } from '../../../base/job.ts';
import { given } from '../../../base/given.ts';
import { createHash } from 'node:crypto';
import type { LeasedRun } from '../../lease.ts';
import { LeasedLoop, leasedRound } from '../../leased_loop.ts';
import { scanPages } from '../../state_rows.ts';
import type { EngineContext } from '../context.ts';
import { engineLease } from './engine_lease.ts';
import { LifecyclePass, type PassPlace } from './lifecycle_pass.ts';
import { previewLifecycle } from './lifecycle_preview.ts';
import type { LifecyclePreview, LifecyclePreviewRequest } from '../../backend.ts';
import { decodeRecord, encodeRecord } from '../../../base/cbor_record.ts';
import { STATE_KEYS } from '../rows/row_keys.ts';
import { decodeBucket } from '../rows/rows.ts';
import type { LoadedBucket } from '../bucket_settings.ts';
import { findBucket } from '../read_bucket.ts';

const VERSION = 1;
const dayMs = 24 * 60 * 60 * 1000;
const defaultTickMs = 60_000;
const bucketsPerScan = 1000;
const defaultRowsPerPage = 500;

export interface LifecycleOptions {
  /** Only for tests: length of a day in rules. Actions are then due at an exact time instead of at midnight. */
  readonly debugDayMs?: number | undefined;
  /** Interval between two checks for due actions. Default: a minute, or an eighth of the debug day. */
  readonly tickMs?: number | undefined;
  /** Number of rows per page. After each page, the progress is stored and the worker pauses. */
  readonly rowsPerPage?: number | undefined;
}

/** Row of table `state` with the progress of a bucket's rules. */
interface Progress {
  /** Digest of the rules. If they have changed, the work starts again. */
  readonly rules: Uint8Array;
  /** Time up to which the rules were executed: midnight (UTC), or any time with a debug day. */
  readonly roundMs: number;
  /** Position of an unfinished pass. Undefined if it was completed. */
  readonly place: PassPlace | undefined;
}

/**
 * Executes lifecycle rules in the background. It makes a pass over each bucket with rules after midnight (UTC) and when
 * its rules change. Only one gateway does this at a time, and it stores its progress, so that another one can continue.
 * Two gateways at once would do no harm, because each deletion requires the version to be exactly as it was evaluated.
 */
export class LifecycleWorker {
  readonly job = new Job({ name: 'lifecycle', scope: 'store', unit: 'rows' });
  readonly #context: EngineContext;
  readonly #debugDayMs: number | undefined;
  readonly #rowsPerPage: number;
  readonly #loop: LeasedLoop;

  constructor(context: EngineContext, options: LifecycleOptions & { readonly leaseMs: number }) {
    const { debugDayMs, tickMs, leaseMs } = options;
    this.#context = context;
    this.#rowsPerPage = options.rowsPerPage ?? defaultRowsPerPage;
    this.#debugDayMs = debugDayMs;
    const pauseMs =
      tickMs ?? (debugDayMs === undefined ? defaultTickMs : Math.max(10, Math.floor(debugDayMs / 8)));
    this.#loop = new LeasedLoop({
      ...engineLease(context, { key: STATE_KEYS.lifecycleLease(), leaseMs }),
      name: 'the lifecycle worker',
      jobs: [this.job],
      turn: (leased) => leasedRound(this.job, leased, (run) => this.#checkAll(run)),
      pauseMs,
      failure: 'could not execute lifecycle rules; will retry',
      logger: context.logger,
    });
  }

  start(): void {
    if (this.#debugDayMs !== undefined) {
      this.#context.logger.warn(
        { dayMs: this.#debugDayMs },
        'days in lifecycle rules have a different length; use this setting only for tests',
      );
    }
    this.#loop.start();
  }

  /**
   * Checks every bucket once. Resolves with false if another gateway is doing it or the work was interrupted.
   */
  runNow(): Promise<boolean> {
    return this.#loop.runNow();
  }

  /** Evaluates other rules as this worker would, and changes nothing. */
  preview(request: LifecyclePreviewRequest): Promise<LifecyclePreview> {
    return previewLifecycle(this.#context, request, {
      debugDayMs: this.#debugDayMs,
      rowsPerPage: this.#rowsPerPage,
    });
  }

  close(): Promise<void> {
    return this.#loop.close();
  }

  async #checkAll(run: LeasedRun): Promise<boolean> {
    const present = new Set<string>();
    for await (const page of scanPages(this.#context.state, {
      table: 'buckets',
      prefix: new Uint8Array(0),
      limit: bucketsPerScan,
    })) {
      if (!(await mayWork(run))) return false;
      for (const { value } of page.items) {
        const { name, settingPlaces } = decodeBucket(value);
        if (!settingPlaces.has('lifecycle')) continue;
        const bucket = (await findBucket(this.#context, name))?.row;
        if (bucket?.settings.has('lifecycle') !== true) continue;
        present.add(Buffer.from(bucket.id).toString('hex'));
        await this.#checkBucket(bucket, run);
        if (!(await mayWork(run))) return false;
      }
    }
    await this.#deleteOldProgress(present);
    return true;
  }

  async #checkBucket(bucket: LoadedBucket, run: LeasedRun): Promise<void> {
    const rules = digestOf(bucket.settings.get('lifecycle') ?? '');
    const roundMs = this.#roundMs();
    if (roundMs === undefined) return;
    const before = await this.#progressOf(bucket);
    const same = before !== undefined && Buffer.compare(before.rules, rules) === 0;
    // Ignore a time far in the future: it was stored by a gateway with a wrong clock.
    const isDone = same && before.place === undefined && before.roundMs >= roundMs;
    if (isDone && before.roundMs < roundMs + 2 * dayMs) return;
    // A pass that began before midnight continues from its position. The next pass finds what became due since.
    const resumed = same && before.place !== undefined ? before : undefined;
    const round = resumed?.roundMs ?? roundMs;
    const pass = new LifecyclePass(this.#context, {
      bucket,
      debugDayMs: this.#debugDayMs,
      signal: run.signal,
      job: this.job,
      rowsPerPage: this.#rowsPerPage,
      from: resumed?.place ?? { table: 'versions' },
      reached: async (place) => {
        await this.#remember(bucket, { rules, roundMs: round, place });
        return mayWork(run);
      },
    });
    const outcome = await pass.run();
    if (outcome === 'done') await this.#remember(bucket, { rules, roundMs: round, place: undefined });
    if (outcome === 'undone') {
      await this.#remember(bucket, { rules, roundMs: round, place: { table: 'versions' } });
    }
  }

  /**
   * Returns the last midnight (UTC) that both the wall clock and the store's time have passed, because actions become
   * due only at midnight. Undefined if the store's time isn't known.
   */
  #roundMs(): number | undefined {
    const storeMs = this.#context.state.timeMs();
    if (storeMs === undefined) return undefined;
    const nowMs = Math.min(storeMs, this.#context.clock());
    return this.#debugDayMs === undefined ? Math.floor(nowMs / dayMs) * dayMs : Math.floor(nowMs);
  }

  async #progressOf(bucket: LoadedBucket): Promise<Progress | undefined> {
    const bytes = await this.#context.state.get('state', STATE_KEYS.lifecycle(bucket.id));
    return bytes === undefined ? undefined : decodeProgress(bytes);
  }

  async #remember(bucket: LoadedBucket, progress: Progress): Promise<void> {
    const { rules, roundMs, place } = progress;
    const value = encodeRecord(VERSION, { rules, roundMs, ...place });
    await this.#context.state.set('state', STATE_KEYS.lifecycle(bucket.id), value);
  }

  /** Deletes the progress of buckets that no longer exist or have no rules. */
  async #deleteOldProgress(present: ReadonlySet<string>): Promise<void> {
    const prefix = STATE_KEYS.lifecyclePrefix();
    for await (const key of this.#context.state.listKeys('state', prefix)) {
      if (present.has(Buffer.from(key.subarray(prefix.length)).toString('hex'))) continue;
      await this.#context.state.delete('state', key);
    }
  }
}

/** Decodes the row with the progress of a bucket's rules. */
export function decodeProgress(bytes: Uint8Array): Progress {
  const fields = decodeRecord(bytes, { kind: 'lifecycle progress', newest: VERSION });
  const table = fields.optionalText('table');
  const after = fields.optionalBytes('after');
  return {
    rules: fields.bytes('rules'),
    roundMs: fields.integer('roundMs'),
    place:
      table === undefined
        ? undefined
        : {
            table: table === 'multipart' ? 'multipart' : 'versions',
            ...given({ after }),
          },
  };
}

function digestOf(text: string): Uint8Array {
  return new Uint8Array(createHash('sha256').update(text, 'utf8').digest().subarray(0, 16));
}

async function mayWork({ signal, keep }: LeasedRun): Promise<boolean> {
  return !signal.aborted && (await keep());
}
