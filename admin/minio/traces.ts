/** Serves `mc admin trace`. mc itself filters by path, method, status and the like. */
import { randomUUID } from 'node:crypto';
import { setMaxListeners } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import type { MinioAdminAnswer, MinioAdminRequest } from '../../auth/minio_admin_api.ts';
import { unitsMs } from '../../base/text/durations.ts';
import { Query } from '../../s3/http/query.ts';
import { traceEntry, traceTypes } from '../../s3/watch/minio_entries.ts';
import type { StreamLine } from '../diagnostics/api.ts';
import { followPeers } from '../diagnostics/relay.ts';
import { maxTraces, requestLines, tracedPeers } from '../diagnostics/trace_tickets.ts';
import { HttpError } from '../http/errors.ts';
import type { AdminOptions } from '../options.ts';
import { invalidArgument } from './call.ts';
import { unsupported } from './refusals.ts';

const pollMs = 200;
/** A trace ends if its reader takes nothing for this long, or its thread has died. */
const idleMs = 60_000;

interface Trace {
  readonly take: () => Promise<string>;
  readonly close: () => void;
}

/** The running traces of a process. */
export class Traces {
  readonly #options: AdminOptions;
  readonly #running = new Map<string, Trace>();

  constructor(options: AdminOptions) {
    this.#options = options;
  }

  /** @param authorize throws unless the caller has the right now */
  async open({ rawQuery }: MinioAdminRequest, authorize: () => Promise<void>): Promise<MinioAdminAnswer> {
    await authorize();
    const { diagnostics } = this.#options;
    const query = Query.parse(rawQuery);
    const types = typesOf(query);
    if (diagnostics === undefined || types === 0)
      throw unsupported(
        "This is s3d, which traces only the requests of clients. Use 's3d admin logs' for its own work",
      );
    if (durationMs(query.get('threshold-ttfb')) > 0)
      throw unsupported('This is s3d, which has no threshold for the first byte');
    const filter = {
      errors: query.get('err') === 'true',
      slower_than_ms: durationMs(query.get('threshold')),
    };
    const { own, peers } = await tracedPeers(this.#options, filter);
    const feed = await diagnostics.open({ kind: 'requests', filter, withDetails: true });
    if (this.#running.size >= maxTraces) {
      feed.close();
      throw new HttpError(`${maxTraces} traces run at this gateway already`, {
        code: 'SlowDown',
        status: 503,
      });
    }
    const id = randomUUID();
    const end = new AbortController();
    setMaxListeners(0, end.signal);
    const takeRelayed = followPeers(peers, end.signal);
    const close = (): void => {
      this.#running.delete(id);
      clearTimeout(timer);
      end.abort();
      feed.close();
    };
    const timer = setTimeout(close, idleMs).unref();
    const take = async (): Promise<string> => {
      timer.refresh();
      await sleep(pollMs);
      const lines = [...requestLines(await feed.take()), ...takeRelayed()];
      // The right is checked after the lines were taken, so that none of them is newer than the check.
      await authorize();
      return lines
        .flatMap((line) => entryOf(line, { types, node: own?.gateway }) ?? [])
        .map((entry) => `${JSON.stringify(entry)}\n`)
        .join('');
    };
    this.#running.set(id, { take, close });
    return part(id, '');
  }

  async next({ id, ends }: NonNullable<MinioAdminRequest['stream']>): Promise<MinioAdminAnswer> {
    const trace = this.#running.get(id);
    if (trace !== undefined && !ends) return part(id, await trace.take());
    trace?.close();
    return { status: 204, headers: {}, body: new Uint8Array() };
  }
}

/** A space keeps a quiet connection open. */
function part(streamId: string, text: string): MinioAdminAnswer {
  const headers = { 'content-type': 'text/event-stream', 'x-accel-buffering': 'no' };
  return { status: 200, headers, body: Buffer.from(text || ' '), streamId };
}

function entryOf(
  line: StreamLine,
  { types, node }: { types: number; node: string | undefined },
): object | undefined {
  const gap = (error: string): object => ({
    type: traceTypes.system,
    funcname: 's3d.Gap',
    time: new Date(),
    error,
  });
  if (line.type === 'dropped')
    return gap(`${line.count} requests are left out, because the reader is too slow`);
  if (line.type === 'unreachable')
    return gap(`the requests of ${line.gateway} are left out: ${line.message}`);
  const entry = line.type === 'request' ? traceEntry(line, line.gateway ?? node) : undefined;
  return entry !== undefined && (entry.type & types) !== 0 ? entry : undefined;
}

function typesOf(query: Query): number {
  const bit = (name: 's3' | 'internal'): number =>
    [name, 'all'].some((one) => query.get(one) === 'true')
      ? traceTypes[name]
      : Number(query.get('types')) & traceTypes[name];
  return bit('s3') | bit('internal');
}

/** Parses a duration as Go prints it, such as `1m30.5s`. */
function durationMs(text = ''): number {
  const units: typeof unitsMs = { ...unitsMs, µs: 1e-3, us: 1e-3, ns: 1e-6 };
  const parts = [...text.matchAll(/([\d.]+)([a-zµ]+)/gy)];
  const ms = parts.reduce((sum, [, amount, unit = '']) => sum + Number(amount) * (units[unit] ?? NaN), 0);
  if (!Number.isFinite(ms) || parts.map(([all]) => all).join('') !== text)
    throw invalidArgument('A threshold is a duration, such as 100ms');
  return ms;
}
