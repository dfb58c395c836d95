import { buffer } from 'node:stream/consumers';
import { setTimeout as delay } from 'node:timers/promises';
import { abortable } from '../../base/async/waiting.ts';
import { ownText } from '../../base/files/text_file.ts';
import { hasCode } from '../../base/system_errors.ts';
import { causesOf, messageOf } from '../../base/text/error_causes.ts';
import { jsonFields } from '../../base/parsing/json_fields.ts';
import { parseJson } from '../../base/parsing/json.ts';
import { ArchiveUnavailableError } from '../../s3db/backup/archive/archive_store.ts';
import type { ArchiveSource } from '../../s3db/backup/archive/archiver.ts';
import type { LogPosition } from '../../s3db/backup/archive/feed_messages.ts';
import type { LogFeed } from '../../s3db/backup/archive/log_feed.ts';
import { ClientEndpoint, type Call, type EndpointOptions } from '../../s3db/client/client_endpoint.ts';

interface Replicas {
  /** Returns how to reach each replica. It is asked whenever the leader must be found. */
  readonly endpoints: () => Promise<readonly EndpointOptions[]>;
  /** Returns the feed of the leader if it runs on this thread, which saves the HTTP client and its memory. */
  readonly localFeed?: (timeoutMs: number) => Promise<LogFeed> | undefined;
  /** Time without progress after which a request for the log fails. It doubles while that keeps happening. */
  readonly stallMs?: number;
}

interface Request extends Pick<Call, 'method' | 'path'> {
  readonly local: (feed: LogFeed) => Promise<AsyncIterable<Uint8Array> | readonly Uint8Array[]>;
  readonly stallMs: number;
  readonly signal?: AbortSignal | undefined;
}

const pageStallMs = 15_000;
const baseStallMs = 60_000;
const electionPollMs = 200;

/** Reads the log and the bases from whichever replica leads. */
export class LeaderSource implements ArchiveSource {
  readonly #replicas: Replicas;
  readonly #endpoints = new Map<string, ClientEndpoint>();
  /** The leader, until a request fails. */
  #leader: ClientEndpoint | undefined;
  #stalls = 0;

  constructor(replicas: Replicas) {
    this.#replicas = replicas;
  }

  async begin(): Promise<LogPosition> {
    const answer = this.#ask({
      method: 'POST',
      path: '/v1/archive/begin',
      local: async (feed) => [Buffer.from(JSON.stringify(await feed.begin()))],
      stallMs: this.#stallMs,
    });
    return parseJson(ownText(await buffer(answer))) as LogPosition;
  }

  page(after: number): AsyncIterable<Uint8Array> {
    return this.#ask({
      method: 'GET',
      path: `/v1/archive/log?after=${after}`,
      local: async (feed) => [await feed.page(after)],
      stallMs: this.#stallMs,
    });
  }

  base(signal?: AbortSignal): AsyncIterable<Uint8Array> {
    return this.#ask({
      method: 'GET',
      path: '/v1/archive/base',
      local: (feed) => feed.base(),
      stallMs: baseStallMs,
      signal,
    });
  }

  async close(): Promise<void> {
    await Promise.all([...this.#endpoints.values()].map((endpoint) => endpoint.close()));
  }

  get #stallMs(): number {
    return Math.min(pageStallMs, (this.#replicas.stallMs ?? pageStallMs) * 2 ** this.#stalls);
  }

  async *#ask(request: Request): AsyncGenerator<Uint8Array> {
    const { stallMs } = request;
    const stalled = new AbortController();
    const timer = setTimeout(() => stalled.abort(new Error(`no progress for ${stallMs / 1000}s`)), stallMs);
    const signal =
      request.signal === undefined ? stalled.signal : AbortSignal.any([stalled.signal, request.signal]);
    const pieces = this.#pieces(request, signal);
    try {
      for (;;) {
        // A replica of this thread takes no signal, and its disk may hang.
        const next = await abortable(signal, () => pieces.next());
        if (next.done === true) break;
        timer.refresh();
        yield next.value;
      }
      this.#stalls = 0;
    } catch (error) {
      this.#leader = undefined;
      if (stalled.signal.aborted) this.#stalls++;
      throw new ArchiveUnavailableError(`the database can't be read: ${messageOf(error)}`);
    } finally {
      clearTimeout(timer);
      // This releases the leader's snapshot, but only after a read that hangs has ended.
      void Promise.allSettled([pieces.return(undefined)]);
    }
  }

  async *#pieces({ method, path, local, stallMs }: Request, signal: AbortSignal): AsyncGenerator<Uint8Array> {
    const feed = this.#replicas.localFeed?.(stallMs);
    if (feed !== undefined) {
      yield* await local(await feed);
      return;
    }
    for (;;) {
      const leader = (this.#leader ??= await this.#findLeader(signal));
      const answer = await leader.download({ method, path, headers: {} }, signal).catch(unlessBusy);
      if (answer?.status === 200) {
        yield* answer.pieces;
        return;
      }
      const error = answer && refusal(answer.status, await buffer(answer.pieces));
      // A replica that no longer leads answers 503.
      if (error !== undefined && answer?.status !== 503) throw error;
      this.#leader = undefined;
      await delay(electionPollMs, undefined, { signal });
    }
  }

  /** Asks all replicas at once, so that those that are down delay nothing. */
  async #findLeader(signal: AbortSignal): Promise<ClientEndpoint> {
    const endpoints = (await this.#replicas.endpoints()).map((options) => this.#endpoint(options));
    const ended = new AbortController();
    const asking = AbortSignal.any([signal, ended.signal]);
    const onceLeading = async (endpoint: ClientEndpoint): Promise<ClientEndpoint> => {
      const answer = await endpoint
        .send({ method: 'GET', path: '/status', headers: {} }, asking)
        .catch(unlessBusy);
      const body = Buffer.from(answer?.body ?? []);
      if (answer !== undefined && answer.status !== 200) throw refusal(answer.status, body);
      if (jsonFields(body)?.['role'] === 'leader') return endpoint;
      // An election may be under way.
      await delay(electionPollMs, undefined, { signal: asking });
      return onceLeading(endpoint);
    };
    try {
      return await Promise.any(endpoints.map(onceLeading));
    } catch (error) {
      const [first = 'none is known'] = (error as AggregateError).errors as unknown[];
      throw new Error(`no replica leads: ${messageOf(first)}`, { cause: error });
    } finally {
      ended.abort();
    }
  }

  #endpoint(options: EndpointOptions): ClientEndpoint {
    const name = JSON.stringify(options.endpoint);
    // A base occupies one connection for a long time.
    const endpoint =
      this.#endpoints.get(name) ?? new ClientEndpoint({ ...options, connections: 2, maxResponseBytes: -1 });
    this.#endpoints.set(name, endpoint);
    return endpoint;
  }
}

/** Throws the error again, unless a replica only took too long to accept the connection. */
function unlessBusy(error: unknown): undefined {
  if (!causesOf(error).some((cause) => hasCode(cause, 'UND_ERR_CONNECT_TIMEOUT'))) throw error;
  return undefined;
}

function refusal(status: number, body: Buffer): Error {
  const message = jsonFields(body)?.['message'];
  return new Error(typeof message === 'string' ? message : `status ${status}`);
}
