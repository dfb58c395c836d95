import { systemClock, type Clock } from '../../base/time/clock.ts';
import { makeRoom } from '../../base/make_room.ts';
import type { Pace } from '../../base/async/pace.ts';
import type { GlobalState } from '../state/global_state.ts';
import { Bandwidth } from './bandwidth.ts';
import {
  disksRemote,
  noSuchRemote,
  RemoteError,
  type BucketPlace,
  type BucketUse,
  type RemoteBucket,
  type Remotes,
} from './remote.ts';
import { remoteRows, type RemoteRow, type RemoteSettings } from './remote_rows.ts';

/** Time after which a process sees the changes that another one has made. */
const cacheMs = 1000;
export const maxRemotes = 100;

/** Encrypts secrets. A ciphertext opens only for the purpose that it was made for. */
interface Sealer {
  seal(secret: string, purpose: string): Uint8Array;
  open(sealed: Uint8Array, purpose: string): string;
}

export interface RemoteAccess extends RemoteSettings {
  readonly name: string;
  readonly secretAccessKey: string;
}

/** The connections to one remote. Unused ones close by themselves. */
export interface RemoteConnection {
  bucket(name: string, use: Pick<BucketUse, 'owner'> & { readonly isUrgent: boolean }): RemoteBucket;
  listBuckets(): Promise<string[]>;
}

/** What `disksRemote` stands for. */
interface LocalSource {
  bucket(name: string, use: Pick<BucketUse, 'isUrgent'>): Promise<RemoteBucket>;
  listBuckets(): Promise<string[]>;
}

interface StoredRemotesOptions<Disks> {
  readonly state: GlobalState;
  readonly sealer: Sealer;
  readonly connect: (access: RemoteAccess, pace: Pick<Pace, 'take'>) => RemoteConnection;
  /** Absent unless this process has MinIO's disks. */
  readonly disks?: Disks | undefined;
  readonly clock?: Clock;
}

interface Opened {
  readonly bytes: Uint8Array;
  readonly row: RemoteRow;
  readonly bandwidth: Bandwidth;
  readonly connection: RemoteConnection;
}

/** The remotes in the metadata, as one process uses them. */
export class StoredRemotes<Disks extends LocalSource = LocalSource> implements Remotes {
  readonly disks: Disks | undefined;
  readonly #options: StoredRemotesOptions<Disks>;
  readonly #clock: Clock;
  readonly #reads = new Map<string, { readonly atMs: number; readonly opened: Promise<Opened> }>();
  readonly #opened = new Map<string, Opened>();

  constructor(options: StoredRemotesOptions<Disks>) {
    this.disks = options.disks;
    this.#options = options;
    this.#clock = options.clock ?? systemClock;
  }

  async bucket(
    { remote, bucket }: BucketPlace,
    { isUrgent = false, isSource, owner }: BucketUse = {},
  ): Promise<RemoteBucket> {
    if (remote === disksRemote) {
      if (isSource === true) return this.#disks().bucket(bucket, { isUrgent });
      throw new RemoteError(`'${remote}' is only read, as the source of a migration`, {
        code: 'NoSuchRemote',
        isTransient: false,
      });
    }
    return (await this.#current(remote)).connection.bucket(bucket, { isUrgent, owner });
  }

  async listBuckets(remote: string): Promise<string[]> {
    if (remote === disksRemote) return this.#disks().listBuckets();
    return (await this.#current(remote)).connection.listBuckets();
  }

  async endpointOf(remote: string): Promise<string> {
    return (await this.#current(remote)).row.endpoint;
  }

  /** Returns these remotes as they would be with another row for one of them. No bandwidth limit applies to that one. */
  withRow(name: string, row: RemoteRow): Remotes {
    const access = { ...row, name, secretAccessKey: this.#secretOf(name, row) };
    const connection = this.#options.connect(access, { take: () => Promise.resolve() });
    return {
      bucket: async (place, options) =>
        place.remote === name
          ? connection.bucket(place.bucket, { isUrgent: true })
          : this.bucket(place, options),
      listBuckets: (remote) => (remote === name ? connection.listBuckets() : this.listBuckets(remote)),
    };
  }

  /** Makes the next use of a remote read its row again. */
  refresh(name: string): void {
    this.#reads.delete(name);
  }

  /** Encrypts a secret for a remote's row. */
  seal(access: Pick<RemoteAccess, 'name' | 'endpoint' | 'secretAccessKey'>): Uint8Array {
    return this.#options.sealer.seal(access.secretAccessKey, purposeOf(access.name, access.endpoint));
  }

  #disks(): LocalSource {
    if (this.disks !== undefined) return this.disks;
    throw new RemoteError("this gateway lacks MinIO's disks; name them in [minio] disks of its config", {
      code: 'NoSuchRemote',
      isTransient: false,
    });
  }

  #current(name: string): Promise<Opened> {
    const atMs = this.#clock.monotonicMs();
    const last = this.#reads.get(name);
    if (last !== undefined && atMs - last.atMs < cacheMs) return last.opened;
    const opened = this.#read(name).catch((error: unknown) => {
      // A remote that another gateway has just added must be usable at once.
      this.refresh(name);
      throw error;
    });
    makeRoom(this.#reads, 2 * maxRemotes);
    this.#reads.set(name, { atMs, opened });
    return opened;
  }

  async #read(name: string): Promise<Opened> {
    const { state, connect } = this.#options;
    const found = await remoteRows.at(name).find(state);
    if (found === undefined) throw noSuchRemote(name);
    const { bytes, row } = found;
    const before = this.#opened.get(name);
    if (before !== undefined && Buffer.compare(before.bytes, bytes) === 0) return before;
    const bytesPerSecond = async (): Promise<number | undefined> =>
      (await this.#current(name)).row.bytesPerSecond;
    const bandwidth =
      before?.bandwidth ?? new Bandwidth({ remote: name, bytesPerSecond, state, clock: this.#clock });
    const connection = connect({ ...row, name, secretAccessKey: this.#secretOf(name, row) }, bandwidth);
    const opened = { bytes, row, bandwidth, connection };
    makeRoom(this.#opened, 2 * maxRemotes);
    this.#opened.set(name, opened);
    return opened;
  }

  #secretOf(name: string, { sealedSecret, endpoint }: RemoteRow): string {
    try {
      return this.#options.sealer.open(sealedSecret, purposeOf(name, endpoint));
    } catch {
      throw new RemoteError(
        `the secret of remote '${name}' can't be decrypted with this cluster secret; ` +
          `give it again with 's3d admin remote set ${name} -secret-file FILE'`,
        { code: 'InvalidSecret', isTransient: false },
      );
    }
  }
}

/** With the endpoint in it, somebody who can write rows still can't send signed requests elsewhere. */
function purposeOf(name: string, endpoint: string): string {
  return `remote ${name} at ${endpoint}`;
}
