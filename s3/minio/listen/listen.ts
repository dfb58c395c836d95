import { setImmediate } from 'node:timers/promises';
import type { ChangeFeed, Watch, WatchedChange } from '../../../backend/change_feed.ts';
import { mapConcurrently } from '../../../base/async/concurrently.ts';
import { ClientCounts } from '../../../base/http/client_counts.ts';
import { signedOwner } from '../../authorization.ts';
import { refusalOf, S3Error } from '../../errors.ts';
import type { Call } from '../../exchange.ts';
import { countedKey } from '../../middleware/in_flight_limit.ts';
import type { Operation } from '../../operation.ts';
import { WatchAccess } from './watch_access.ts';
import { watchRecord } from './watch_record.ts';
import { readWatchRequest } from './watch_request.ts';

/** Shares of all watches that one access key, and all anonymous clients together, may have. */
const shares = { key: 1 / 2, anonymous: 1 / 8 };
/** Interval at which the caller's rights are checked while nothing changes. */
const checkMs = 2000;
const readsAtOnce = 16;
const ping = Buffer.from('{"Records":null}\n');

/** Returns the handler that streams the changes of a bucket, or of all buckets, as lines of JSON. */
export function listenHandler(feed: ChangeFeed): Operation['handle'] {
  const ofKeys = new ClientCounts();
  let watches = 0;
  const takeSlot = ({ caller, services }: Call, signal: AbortSignal): void => {
    const max = services.limits.maxWatches;
    const key = countedKey(caller);
    if (watches >= max || ofKeys.of(key ?? '') >= max * (key === undefined ? shares.anonymous : shares.key))
      throw new S3Error('SlowDown', 'There are too many watches.');
    signal.throwIfAborted();
    const release = ofKeys.add(key ?? '');
    watches += 1;
    signal.addEventListener('abort', () => {
      watches -= 1;
      release();
    });
  };
  return async (call) => {
    const { prefix, pingMs, wants } = readWatchRequest(call.query);
    const access = new WatchAccess(call, prefix);
    await access.check();
    const ended = new AbortController();
    const signal = AbortSignal.any([call.signal, ended.signal]);
    takeSlot(call, signal);
    const scope = call.bucket === '' ? { account: signedOwner(call).id } : { bucket: call.bucket };
    const watch = await feed.watch({ scope, wants, signal }).catch((error: unknown) => {
      ended.abort();
      throw error;
    });
    return {
      status: 200,
      headers: {
        'content-type': 'text/event-stream',
        'cache-control': 'no-cache',
        'x-accel-buffering': 'no',
      },
      body: { stream: lines(call, { watch, access, pingMs, ended }), isEndless: true },
    };
  };
}

/** Yields the answer. It never ends regularly, because clients would then connect again and tell nobody of the gap. */
async function* lines(
  call: Call,
  open: { watch: Watch; access: WatchAccess; pingMs: number; ended: AbortController },
): AsyncGenerator<Uint8Array> {
  const { watch, access, pingMs } = open;
  try {
    yield ping;
    let [sentMs, checkedMs] = [performance.now(), performance.now()];
    for (;;) {
      const changes = await watch.take(Math.min(sentMs + pingMs, checkedMs + checkMs) - performance.now());
      const text = changes.length === 0 ? '' : await records(call, { changes, access });
      if (text !== '' || performance.now() >= sentMs + pingMs) {
        yield text === '' ? ping : Buffer.from(text);
        sentMs = performance.now();
      }
      if (performance.now() < checkedMs + checkMs) continue;
      await access.check();
      checkedMs = performance.now();
    }
  } catch (error) {
    if (call.signal.aborted) throw error;
    const { code, message } = refusalOf(error);
    call.services.logger.info(
      { requestId: call.requestId, bucket: call.bucket, code, reason: message },
      'ended a watch',
    );
    yield Buffer.from(`${JSON.stringify({ Records: null, Error: { Code: code, Message: message } })}\n`);
    // The error breaks the connection, so the line must reach the socket first.
    await setImmediate();
    throw error;
  } finally {
    open.ended.abort();
  }
}

async function records(
  { services: { region } }: Call,
  { changes, access }: { readonly changes: readonly WatchedChange[]; readonly access: WatchAccess },
): Promise<string> {
  await access.checkCaller();
  const viewers = new Map<string, ReturnType<WatchAccess['viewer']>>();
  const texts = await mapConcurrently(changes, readsAtOnce, async (change) => {
    const id = Buffer.from(change.bucketId).toString('hex');
    const viewer = viewers.get(id) ?? access.viewer(change);
    viewers.set(id, viewer);
    const shown = await (await viewer)(change);
    return shown === undefined ? '' : watchRecord(change, { shown, region });
  });
  return texts.join('');
}
