import type { ObjectName } from '../api/s3.ts';
import type { FileLocation } from './sources.ts';

const storeName = 'uploads';

/** What the browser keeps of an unfinished upload. It holds no content. */
export interface UploadRecord extends ObjectName, FileLocation {
  readonly id: string;
  readonly sizeBytes: number;
  readonly modifiedMs: number;
  uploadId: string | undefined;
  isPaused: boolean;
  /** Whether the person agreed to replace an object with the same key. */
  mayReplace: boolean;
}

type StoredRecord = UploadRecord & { readonly tab: string };

/** Returns a random ID. A page that came over plain HTTP has no `crypto.randomUUID`. */
export function randomId(): string {
  return crypto.getRandomValues(new Uint32Array(4)).join('-');
}

/**
 * Keeps the unfinished uploads of one access key in IndexedDB. Each belongs to one tab, which holds a Web Lock while it
 * lives, so two tabs never work on the same upload. Over plain HTTP there are no such locks, and nothing is kept.
 */
export class Journal {
  readonly #name: string;
  readonly #tab = randomId();
  #database: Promise<IDBDatabase> | undefined;

  constructor(accessKeyId: string) {
    this.#name = `s3d.uploads.${accessKeyId}`;
  }

  /** Holds this tab's lock until `signal` is aborted, and takes over the uploads of earlier tabs once they are gone. */
  async run(signal: AbortSignal, adopt: (records: UploadRecord[]) => Promise<void>): Promise<void> {
    if (!isSecureContext) return;
    const ended = new Promise((resolve) => signal.addEventListener('abort', resolve));
    const holding = navigator.locks.request(this.#tab, () => ended);
    const others = new Set((await this.#all()).map(({ tab }) => tab));
    others.delete(this.#tab);
    const adopting = Array.from(others, (other) =>
      navigator.locks.request(other, { signal }, async () => {
        const records = (await this.#all()).filter(({ tab }) => tab === other);
        await this.save(records);
        await adopt(records);
      }),
    );
    await Promise.all([holding, ...adopting]);
  }

  async save(records: readonly UploadRecord[]): Promise<void> {
    if (!isSecureContext) return;
    await this.#transact((store) => records.map((record) => store.put({ ...record, tab: this.#tab })));
  }

  async remove(record: UploadRecord): Promise<void> {
    await this.#transact((store) => store.delete(record.id));
  }

  async #all(): Promise<StoredRecord[]> {
    return (await this.#transact((store) => store.getAll())).result as StoredRecord[];
  }

  async #transact<T>(work: (store: IDBObjectStore) => T): Promise<T> {
    this.#database ??= openDatabase(this.#name);
    const transaction = (await this.#database).transaction(storeName, 'readwrite');
    const result = work(transaction.objectStore(storeName));
    transaction.commit();
    return new Promise((resolve, reject) => {
      transaction.oncomplete = () => resolve(result);
      transaction.onabort = () => reject(transaction.error ?? new Error('IndexedDB aborted a transaction.'));
    });
  }
}

function openDatabase(name: string): Promise<IDBDatabase> {
  return new Promise((resolve, reject) => {
    const request = indexedDB.open(name, 1);
    request.onupgradeneeded = () => request.result.createObjectStore(storeName, { keyPath: 'id' });
    request.onsuccess = () => resolve(request.result);
    request.onerror = () => reject(request.error ?? new Error('IndexedDB could not be opened.'));
  });
}
