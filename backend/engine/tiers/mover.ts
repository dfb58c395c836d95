import { LRUCache } from 'lru-cache';
import type { Job } from '../../../base/async/job.ts';
import { backoffMs } from '../../../base/async/backoff.ts';
import { Pace } from '../../../base/async/pace.ts';
import { ContentDamagedError, ContentMissingError } from '../../data_store.ts';
import type { LeasedRun } from '../../jobs/lease.ts';
import { RemoteError } from '../../remotes/remote.ts';
import type { EngineContext } from '../context.ts';
import { MoveSpace, NoSpaceToMoveError, type SpaceOptions } from './move_space.ts';
import { VersionMove, type MoveRequest } from './version_move.ts';

/** Number of versions that a job moves at the same time. */
export const movesAtOnce = 8;
const defaultBytesPerSecond = 64 * 1024 ** 2;
const renewMs = 3000;
const firstRetryMs = 30_000;

export interface MoverOptions {
  /** Bytes per second that transitions and recalls of this gateway read. Default and `auto`: 64 MiB. */
  readonly transitionRate?: number | 'auto' | undefined;
  /** Only for tests: length of a day in rules. Actions are then due at an exact time instead of at midnight. */
  readonly debugDayMs?: number | undefined;
}

/** `outdated`: the move is no longer wanted. `postponed`: it has failed or found no space recently. `stopped`: the job must end. */
type MoveOutcome = 'moved' | 'outdated' | 'postponed' | 'stopped';

/** Runs the moves of one gateway at a common pace. Each failure leaves garbage, so what has failed is retried with a backoff. */
export class Mover {
  readonly #context: EngineContext;
  readonly #pace: Pace;
  readonly #space: MoveSpace;
  readonly #backoff: { readonly firstMs: number; readonly maxMs: number };
  /** By the two classes if a remote has failed or space is lacking, and otherwise by the content ID. */
  readonly #failures = new LRUCache<string, { readonly count: number; readonly untilMs: number }>({
    max: 1000,
  });

  constructor(context: EngineContext, options: MoverOptions = {}, space: SpaceOptions = {}) {
    this.#context = context;
    this.#space = new MoveSpace(context, space);
    const { transitionRate = 'auto' } = options;
    this.#pace = new Pace({ perSecond: transitionRate === 'auto' ? defaultBytesPerSecond : transitionRate });
    const firstMs = Math.min(firstRetryMs, (options.debugDayMs ?? Infinity) / 16);
    this.#backoff = { firstMs, maxMs: 32 * firstMs };
  }

  /** @param request `from` is the version's class now */
  async move(
    request: MoveRequest & { readonly from: string },
    run: LeasedRun & { readonly job?: Pick<Job, 'turn'> },
  ): Promise<MoveOutcome> {
    const route = `${request.from} ${request.storageClass}`;
    const space = `${route} space`;
    const content = Buffer.from(request.contentId).toString('hex');
    if (run.signal.aborted || !(await run.keep())) return 'stopped';
    if ([route, space, content].some((name) => this.#isPostponed(name))) return 'postponed';
    const move = new VersionMove(this.#context, request, this.#space);
    const ending = new AbortController();
    const signal = AbortSignal.any([run.signal, ending.signal]);
    const renewing = this.#renew(move, { ...run, signal }).then(() => ending.abort());
    const take: Pace['take'] = async (bytes, stop) => {
      await run.job?.turn(stop);
      await this.#pace.take(bytes, stop);
    };
    try {
      if (!(await move.run({ pace: { take }, signal }))) return 'outdated';
      this.#failures.delete(route);
      return 'moved';
    } catch (error) {
      if (signal.aborted) return 'stopped';
      // A wait for space leaves no garbage and should end soon after a backup, so its pause doesn't grow.
      if (error instanceof NoSpaceToMoveError)
        this.#failures.set(space, { count: 0, untilMs: this.#context.monotonicMs() + this.#backoff.firstMs });
      else this.#postpone(error instanceof RemoteError && !isDamage(error) ? route : content);
      throw error;
    } finally {
      ending.abort();
      await renewing;
    }
  }

  /** Keeps the job's lease and the move alive. Resolves when the lease is lost, the job is paused or the signal aborts. */
  async #renew(move: VersionMove, { signal, keep }: LeasedRun): Promise<void> {
    for (;;) {
      try {
        await this.#context.sleep(renewMs, signal);
        if (!(await keep())) return;
        await move.renew();
      } catch (error) {
        if (signal.aborted) return;
        this.#context.logger.info(
          { err: error },
          'could not renew the row of a running transition; will retry',
        );
      }
    }
  }

  #isPostponed(name: string): boolean {
    return this.#context.monotonicMs() < (this.#failures.get(name)?.untilMs ?? -Infinity);
  }

  #postpone(name: string): void {
    if (this.#isPostponed(name)) return;
    const count = this.#failures.get(name)?.count ?? 0;
    const untilMs = this.#context.monotonicMs() + backoffMs(count, this.#backoff);
    this.#failures.set(name, { count: count + 1, untilMs });
  }
}

/** Returns whether an error says that one piece of content can't be read, which an early retry won't change. */
export function isDamage(error: unknown): boolean {
  if (error instanceof RemoteError)
    return ['NoSuchKey', 'NoSuchVersion', 'InvalidRange', 'InvalidAnswer', 'InvalidObjectState'].includes(
      error.code,
    );
  return error instanceof ContentDamagedError || error instanceof ContentMissingError;
}
