import type { ShardStorage } from './shard_storage.ts';
import { toRemote } from './remote_errors.ts';
import {
  decodeDelete,
  decodeGet,
  decodeKey,
  decodeLogScan,
  decodeMarkChange,
  decodePut,
  decodeRecentScan,
  decodeScan,
  encodeFound,
  encodeLogPage,
  encodeMark,
  encodeNext,
  encodeStat,
  encodeStats,
  encodeUsage,
  foundEpochList,
  foundStatList,
  keyList,
  maxScanLimit,
  shardMethods,
  statList,
  wantedList,
} from './shard_protocol.ts';
import { joinPieces, splitBody } from './batch_bodies.ts';
import { checkBatch } from './store/shard_batches.ts';
import { bodyOf } from '../transport/bodies.ts';
import type { Handler, Handlers } from '../transport/transport.ts';

/** Returns the handlers that serve a shard store to other nodes. `ShardClient` is the client for them. */
export function shardHandlers(storage: ShardStorage): Handlers {
  return {
    calls: {
      [shardMethods.put]: putHandler(() => storage),
      [shardMethods.get]: getHandler(() => storage),
      [shardMethods.stat]: typed(async (call) => {
        const stat = await storage.stat(decodeKey(call.header));
        return { header: encodeFound(stat !== undefined, stat) };
      }),
      [shardMethods.delete]: typed(async (call) => {
        const { key, options } = decodeDelete(call.header);
        return { header: encodeFound(await storage.delete(key, options)) };
      }),
      [shardMethods.scan]: typed(async (call) => {
        const { limit, startAfter } = decodeScan(call.header);
        const options = { limit: Math.min(limit, maxScanLimit) };
        const stats = await storage.scan(startAfter === undefined ? options : { ...options, startAfter });
        return { body: bodyOf(encodeStats(stats)) };
      }),
      [shardMethods.recent]: typed(async (call) => {
        const { shards, next } = await storage.scanRecent(decodeRecentScan(call.header));
        return { header: encodeNext(next), body: bodyOf(encodeStats(shards)) };
      }),
      [shardMethods.usage]: typed(async (call) => ({
        header: encodeUsage(await storage.usage(), call.header),
      })),
      [shardMethods.mark]: typed(async (call) => ({
        header: encodeMark(await storage.mark(decodeMarkChange(call.header))),
      })),
      [shardMethods.ping]: () => Promise.resolve({}),
      [shardMethods.backgroundPut]: putHandler(() => storage.background),
      [shardMethods.backgroundGet]: getHandler(() => storage.background),
      [shardMethods.statMany]: typed(async (call) => ({
        header: foundStatList.encode(await storage.background.statMany(keyList.decode(call.header))),
      })),
      [shardMethods.getMany]: typed(async (call) => {
        const shards = await storage.background.getMany(wantedList.decode(call.header), call.signal);
        const header = foundEpochList.encode(shards.map((shard) => shard?.epoch));
        return { header, body: joinPieces(shards.flatMap((shard) => shard?.pieces ?? [])) };
      }),
      [shardMethods.putMany]: typed(async (call) => {
        const stats = statList.decode(call.header);
        const sizes = stats.map(({ sizeBytes }) => sizeBytes);
        checkBatch(sizes);
        const bodies = await splitBody(call.body, sizes);
        const shards = stats.map((stat, at) => ({ ...stat, pieces: bodies[at] ?? [] }));
        await storage.background.putMany(shards, call.signal);
        return {};
      }),
      [shardMethods.scanLog]: typed(async (call) => ({
        header: encodeLogPage(await storage.background.scanLog(decodeLogScan(call.header))),
      })),
    },
  };
}

function putHandler(storage: () => Pick<ShardStorage, 'put'>): Handler {
  return typed(async (call) => {
    const { key, options } = decodePut(call.header);
    return { header: encodeStat(await storage().put(key, options, call.body, call.signal)) };
  });
}

function getHandler(storage: () => Pick<ShardStorage, 'get'>): Handler {
  return typed(async (call) => {
    const { key, range } = decodeGet(call.header);
    const { stat, body } = await storage().get(key, range);
    return { header: encodeStat(stat), body: await withFirstChunk(typedBody(body)) };
  });
}

/** Wraps a handler so that errors of the store are sent with their code. */
function typed(handler: Handler): Handler {
  return async (call) => {
    try {
      return await handler(call);
    } catch (error) {
      throw toRemote(error);
    }
  };
}

/**
 * Waits for the first chunk of a body, so that it leaves in one message with the response's header. If it can't be read,
 * the error stays one of the body.
 */
async function withFirstChunk(body: AsyncGenerator<Uint8Array, void>): Promise<AsyncIterable<Uint8Array>> {
  const ahead = [body.next()];
  await Promise.allSettled(ahead);
  return {
    [Symbol.asyncIterator]: () => ({ next: () => ahead.pop() ?? body.next(), return: () => body.return() }),
  };
}

async function* typedBody(body: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array, void> {
  try {
    yield* body;
  } catch (error) {
    throw toRemote(error);
  }
}
