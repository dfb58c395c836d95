/** A shard store that one thread has and another one uses. */
import type { MessagePort } from 'node:worker_threads';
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
import type { BackgroundStorage, ShardStorage } from './shard_storage.ts';

interface Offer extends Omit<ShardStorage, 'background'>, Omit<BackgroundStorage, 'put' | 'get'> {
  readonly backgroundPut: BackgroundStorage['put'];
  readonly backgroundGet: BackgroundStorage['get'];
}

/** A gateway asks only for what it has memory for, so a read seldom needs to wait for it. */
const readWindowBytes = 8 * 1024 * 1024;

const errors = [
  ...Object.values(logErrors),
  ...[IndexDamagedError, ShardDamagedError, ShardInvalidError, ShardNotFoundError],
  ...[ShardStoreError, StoreClosedError],
];

/** Serves a store to the `ThreadStorage` at the other end of the port, until either side closes. */
export function serveStorage(port: MessagePort, store: ShardStorage): Pick<Calls, 'close'> {
  const { background } = store;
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
  };
  return new Calls(port, { offer, windowBytes: readWindowBytes, handsOverBytes: true });
}

export class ThreadStorage implements ShardStorage {
  /** Set once the store is closed. */
  failure: Error | undefined;
  readonly #calls: Calls<Offer>;

  constructor(port: MessagePort) {
    const closedError = (): Error => new StoreClosedError();
    this.#calls = new Calls(port, {
      errors,
      handsOverBytes: true,
      closedError,
      onClose: () => (this.failure = closedError()),
    });
  }

  readonly put: ShardStorage['put'] = (...args) => this.#calls.call('put', ...args);
  readonly get: ShardStorage['get'] = (...args) => this.#calls.call('get', ...args);
  readonly stat: ShardStorage['stat'] = (...args) => this.#calls.call('stat', ...args);
  readonly delete: ShardStorage['delete'] = (...args) => this.#calls.call('delete', ...args);
  readonly scan: ShardStorage['scan'] = (...args) => this.#calls.call('scan', ...args);
  readonly scanRecent: ShardStorage['scanRecent'] = (...args) => this.#calls.call('scanRecent', ...args);
  readonly usage: ShardStorage['usage'] = () => this.#calls.call('usage');
  readonly mark: ShardStorage['mark'] = (...args) => this.#calls.call('mark', ...args);
  readonly background: BackgroundStorage = {
    put: (...args) => this.#calls.call('backgroundPut', ...args),
    get: (...args) => this.#calls.call('backgroundGet', ...args),
    statMany: (...args) => this.#calls.call('statMany', ...args),
    getMany: (...args) => this.#calls.call('getMany', ...args),
    putMany: (...args) => this.#calls.call('putMany', ...args),
  };
}
