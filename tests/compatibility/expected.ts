import type { Seen } from './observe.ts';
import type { Backend, KeyPair } from './store.ts';

/** Path of the quota in the admin API. */
export const quotaPath = '/buckets/settings/quota';

/** Contents of a store, as an archive's `expected.json` describes them. */
export type ExpectedStore = CleanStore | KilledStore;

/** Store that was stopped normally. */
export interface CleanStore {
  /** Output of `s3d version`. */
  readonly madeBy: string;
  readonly backend: Backend;
  readonly end: 'stopped';
  readonly seen: Seen;
  /** Answer of the admin API to `GET /users`. */
  readonly users: unknown;
  /** Answer of the admin API to `GET` of `quotaPath`. */
  readonly quota: unknown;
  /** Key created at run time. It can only read the bucket `plain`. */
  readonly reader: KeyPair;
  /** Service-account key of the same user, which can only read the bucket `plain` too. Since format version 2. */
  readonly serviceKey?: KeyPair;
  /** Stable fields of the answers to other `GET` requests of the admin API, by path. Since format version 2. */
  readonly answers?: Readonly<Record<string, object>>;
  /** A part of the export of users; since format version 6. */
  readonly exported?: object;
  /** A moment to which two buckets can go back; since format version 16. */
  readonly undoTo?: string;
}

/** SHA-256 of an object's content. Null if there is no such object. */
export type Digest = string | null;

/** Store that was ended by `kill -9` under load. */
export interface KilledStore {
  readonly madeBy: string;
  readonly backend: Backend;
  readonly end: 'killed';
  readonly bucket: string;
  /** State of each key after its last acknowledged write. */
  readonly acknowledged: Readonly<Record<string, Digest>>;
  /** Possible states of keys whose last write was not answered: before and after that write. */
  readonly inDoubt: Readonly<Record<string, readonly Digest[]>>;
}
