/** A shard store that one thread has and another one uses. */
import type { MessagePort } from 'node:worker_threads';
import { given } from '../base/given.ts';
import { Calls } from '../base/threads/calls.ts';
import * as logErrors from '../wal/errors.ts';
import {
  IndexDamagedError,
  ShardDamagedError,
  ShardInvalidError,
  ShardNotFoundError,
  ShardStoreError,
  StoreClosedError,
} from './errors.ts';
import type {
  BackgroundStorage,
  ByteRange,
  NewShard,
  ShardKey,
  ShardStorage,
  WantedShard,
} from './shard_storage.ts';
import { CachedBlocks, type CachedBlocksHandle, type NearbyStorage } from './store/cached_blocks.ts';

interface Offer extends Omit<ShardStorage, 'background'>, Omit<BackgroundStorage, 'put' | 'get'> {
  readonly backgroundPut: BackgroundStorage['put'];
  readonly backgroundGet: BackgroundStorage['get'];
  readonly readsCachedBlocks: () => void;
}

interface UserOffer {
  readonly useCachedBlocks: (handle: CachedBlocksHandle) => void;
}

/** A gateway asks only for what it has memory for, so a read seldom needs to wait for it. */
const readWindowBytes = 8 * 1024 * 1024;

const errors = [
  ...Object.values(logErrors),
  ...[IndexDamagedError, ShardDamagedError, ShardInvalidError, ShardNotFoundError],
  ...[ShardStoreError, StoreClosedError],
];

/** Serves a store to the `ThreadStorage` at the other end of the port, until either side closes. */
export function serveStorage(port: MessagePort, store: NearbyStorage): Pick<Calls, 'close'> {
  const { background, cachedBlocks } = store;
  const offer: Offer = {
    put: (...args) => store.put(...args),
    get: (...args) => store.get(...args),
    stat: (...args) => store.stat(...args),
    delete: (...args) => store.delete(...args),
    scan: (...args) => store.scan(...args),
    scanRecent: (...args) => store.scanRecent(...args),
    usage: () => store.usage(),
    mark: (...args) => store.mark(...args),
    backgroundPut: (...args) => background.put(...args),
    backgroundGet: (...args) => background.get(...args),
    statMany: (...args) => background.statMany(...args),
    getMany: (...args) => background.getMany(...args),
    putMany: (...args) => background.putMany(...args),
    scanLog: (...args) => background.scanLog(...args),
    readsCachedBlocks: () => cachedBlocks?.onUse(),
  };
  const options = { offer, windowBytes: readWindowBytes, handsOverBytes: true, waitsForOthers: true };
  const calls = new Calls<UserOffer>(port, options);
  if (cachedBlocks !== undefined) calls.tell('useCachedBlocks', cachedBlocks.handle);
  return calls;
}

/** It sends only the fields that the interface names, because callers keep their own beside them. */
export class ThreadStorage implements NearbyStorage {
  /** Set once the store is closed. */
  failure: Error | undefined;
  cachedBlocks: CachedBlocks | undefined;
  readonly #calls: Calls<Offer>;

  constructor(port: MessagePort) {
    const closedError = (): Error => new StoreClosedError();
    const offer: UserOffer = {
      useCachedBlocks: (handle) => {
        this.cachedBlocks = new CachedBlocks(handle, () => this.#calls.tell('readsCachedBlocks'));
      },
    };
    this.#calls = new Calls(port, {
      offer,
      errors,
      handsOverBytes: true,
      waitsForOthers: true,
      closedError,
      onClose: () => (this.failure = closedError()),
    });
  }

  readonly put = this.#putBy('put');
  readonly get = this.#getBy('get');
  readonly stat: ShardStorage['stat'] = (shard) => this.#calls.call('stat', keyOf(shard));
  readonly delete: ShardStorage['delete'] = (shard, options) =>
    this.#calls.call('delete', keyOf(shard), given({ epoch: options?.epoch }));
  readonly scan: ShardStorage['scan'] = ({ limit, startAfter }) =>
    this.#calls.call('scan', { limit, ...(startAfter && { startAfter: keyOf(startAfter) }) });
  readonly scanRecent: ShardStorage['scanRecent'] = ({ since, startAfter }) =>
    this.#calls.call('scanRecent', { since, ...(startAfter && { startAfter: keyOf(startAfter) }) });
  readonly usage: ShardStorage['usage'] = () => this.#calls.call('usage');
  readonly mark: ShardStorage['mark'] = (change) => this.#calls.call('mark', change);
  readonly background: BackgroundStorage = {
    put: this.#putBy('backgroundPut'),
    get: this.#getBy('backgroundGet'),
    statMany: (shards) => this.#calls.call('statMany', shards.map(keyOf)),
    getMany: (shards, signal) => this.#calls.call('getMany', shards.map(wantedOf), signal),
    putMany: (shards, signal) => this.#calls.call('putMany', shards.map(newShardOf), signal),
    scanLog: ({ from: { segment, offset }, limit }) =>
      this.#calls.call('scanLog', { from: { segment, offset }, limit }),
  };

  #putBy(name: 'put' | 'backgroundPut'): ShardStorage['put'] {
    return (shard, { epoch, blockSizeBytes }, body, signal) =>
      this.#calls.call(name, keyOf(shard), { epoch, blockSizeBytes }, body, signal);
  }

  #getBy(name: 'get' | 'backgroundGet'): ShardStorage['get'] {
    return (shard, range) => this.#calls.call(name, keyOf(shard), range && rangeOf(range));
  }
}

function keyOf({ contentId, index }: ShardKey): ShardKey {
  return { contentId, index };
}

function rangeOf({ offset, lengthBytes, followingBytes }: ByteRange): ByteRange {
  return { offset, lengthBytes, followingBytes };
}

function wantedOf({ contentId, index, sizeBytes }: WantedShard): WantedShard {
  return { contentId, index, sizeBytes };
}

function newShardOf({ contentId, index, sizeBytes, blockSizeBytes, epoch, pieces }: NewShard): NewShard {
  return { contentId, index, sizeBytes, blockSizeBytes, epoch, pieces };
}
