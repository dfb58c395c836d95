import { mapConcurrently } from '../../base/async/concurrently.ts';
import type { EngineContext } from '../engine/context.ts';
import { findBucket } from '../engine/read_bucket.ts';
import { identityRow, progressRow, routeName, routeProgress } from '../engine/rows/replication_rows.ts';
import { RemoteError } from '../remotes/remote.ts';
import { isPaired, type Route } from '../replication_configuration.ts';
import { messageOf } from './attempt.ts';
import { recognizeDestination, sampleCopies } from './identity.ts';
import { routesUnder } from './routes.ts';
import { isUnrecognized, updateProgress } from './status.ts';

const roundMs = 5000;
const lookMs = 60_000;
const timeoutMs = 20_000;
const routesAtOnce = 8;

interface Look {
  readonly atMs: number;
  readonly epoch: string;
}

/**
 * Notices that a destination was replaced or removed, also while nothing is sent. It needs no lease, because it writes
 * only when something has changed, and then conditionally.
 */
export class DestinationWatch {
  readonly #context: EngineContext;
  readonly #onError: (error: unknown) => void;
  readonly #stop = new AbortController();
  #looks = new Map<string, Look | undefined>();
  #round: Promise<void> | undefined;
  #roundAtMs = -Infinity;

  constructor(context: EngineContext, onError: (error: unknown) => void) {
    this.#context = context;
    this.#onError = onError;
  }

  /** Begins a round if one is due. */
  wake(): void {
    if (this.#context.monotonicMs() - this.#roundAtMs < roundMs || this.#stop.signal.aborted) return;
    this.#round ??= this.#lookAtAll()
      .catch(this.#onError)
      .finally(() => {
        this.#round = undefined;
        this.#roundAtMs = this.#context.monotonicMs();
      });
  }

  /** Looks at every destination once. */
  async runNow(): Promise<void> {
    await this.#round;
    this.#looks.clear();
    this.#roundAtMs = -Infinity;
    this.wake();
    await this.#round;
  }

  async close(): Promise<void> {
    this.#stop.abort();
    await this.#round;
  }

  async #lookAtAll(): Promise<void> {
    const routes = await routesUnder(this.#context.state, routeProgress.key);
    this.#looks = new Map(
      await mapConcurrently(
        routes,
        routesAtOnce,
        async (route) => [routeName(route), await this.#look(route)] as const,
      ),
    );
  }

  async #look(route: Route): Promise<Look | undefined> {
    const context = this.#context;
    const progress = await progressRow(route).read(context.state);
    if (progress === undefined) return undefined;
    const { epoch, refusal = '' } = progress;
    const [last, atMs] = [this.#looks.get(routeName(route)), context.monotonicMs()];
    const isInDoubt = refusal !== '' || (await isUnrecognized(context, route, progress));
    if (!isInDoubt && last?.epoch === epoch && atMs - last.atMs < lookMs) return last;
    const source = (await findBucket(context, route.bucket))?.row;
    if (source === undefined) return undefined;
    const request = {
      route,
      source,
      signal: AbortSignal.any([this.#stop.signal, AbortSignal.timeout(timeoutMs)]),
    };
    const mayHaveCopies =
      isInDoubt ||
      isPaired(source) ||
      (await context.state.exists('state', identityRow(route).key)) ||
      (await sampleCopies(context, request)).length > 0;
    try {
      if (mayHaveCopies) await recognizeDestination(context, request);
    } catch (error) {
      if (this.#stop.signal.aborted) return undefined;
      if (!(error instanceof RemoteError)) throw error;
      const message = messageOf(error);
      // An outage says nothing against copies that were confirmed.
      const isNews = error.isTransient
        ? isInDoubt && message !== progress.lastError?.message
        : message !== refusal;
      const lastError = { message, atMs: Math.floor(context.clock()) };
      if (isNews)
        await updateProgress(context, route, {
          lastError,
          ...(error.isTransient ? {} : { refusal: message }),
        });
      // The other site of a pair answers, so it is about to have the bucket.
      if (isPaired(source) && error.status !== undefined) return undefined;
    }
    return { atMs, epoch };
  }
}
