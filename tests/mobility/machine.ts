/** The disks and the network card of an s3d, in memory, with the faults that can strike its process. */
import { Readable } from 'node:stream';
import { ContentMissingError, type DataStore, type Locator } from '../../backend/data_store.ts';
import { once } from '../../backend/engine/testing/encrypted_objects.ts';
import type { RemoteAccess, RemoteConnection } from '../../backend/remotes/stored_remotes.ts';
import { MemoryState } from '../../backend/testing/memory_state.ts';
import type { HttpSender } from '../../base/http/http_sender.ts';
import { BucketClient } from '../../s3/client/bucket_client.ts';
import { S3RemoteBucket } from '../../s3/client/remote_bucket.ts';
import { UnavailableError, UnknownOutcomeError } from '../../s3db/errors.ts';
import type { Fault, Step } from './script.ts';
import { injected, type World } from './world.ts';

export type Rows = ReadonlyMap<string, Uint8Array>;

type Network = Pick<World, 'clock' | 'call'>;

export class Machine {
  readonly state = new MemoryState();
  readonly contents: Map<string, Buffer>;
  space: Step<'space'>['left'] = 'plenty';
  fault: Fault | undefined;
  readonly #world: Network;

  /** Starts with a copy of the given disks. */
  constructor(world: Network, rows: Rows = new Map(), contents: ReadonlyMap<string, Buffer> = new Map()) {
    this.#world = world;
    this.contents = new Map(contents);
    const { state } = this;
    // The leases of an earlier process would expire by the machine's real clock.
    const lease = Buffer.from(':lease').toString('hex');
    for (const [key, value] of rows) if (!key.endsWith(lease)) state.rows.set(key, value);
    const apply = state.batch.bind(state);
    state.batch = (batch) => this.#effect(() => apply(batch));
    state.timeMs = world.clock;
  }

  get hasCrashed(): boolean {
    return this.state.failure !== undefined;
  }

  /** From now on, the process changes nothing anywhere. */
  crash(): void {
    this.state.failure = new UnavailableError(`${injected}: crash`);
  }

  readonly data: DataStore = {
    write: async (id, body, { storageClass = 'STANDARD' }) => {
      const bytes = await collect(body);
      if (this.space === 'none') throw new UnavailableError(`${injected}: the disks are full`);
      const name = `${storageClass} ${Buffer.from(id).toString('hex')}`;
      await this.#effect(async () => this.contents.set(name, bytes));
      return { locator: Buffer.from(name), sizeBytes: bytes.length, conditions: [], operations: [] };
    },
    read: async (locator, { range } = {}) => {
      const bytes = this.contents.get(nameOf(locator));
      if (bytes === undefined) throw new ContentMissingError('the content is not on the disks');
      return once(Buffer.from(bytes.subarray(range?.offset, range && range.offset + range.lengthBytes)));
    },
    remove: async (locator) => {
      await this.#effect(async () => this.contents.delete(nameOf(locator)));
      return [];
    },
    isStoredAs: (locator, storageClass) => nameOf(locator).startsWith(`${storageClass} `),
    close: () => Promise.resolve(),
  };

  readonly connect = (access: RemoteAccess): RemoteConnection => {
    const sender: HttpSender = async ({ method, path: target, headers, body = Buffer.alloc(0) }) => {
      const bytes = await collect(body instanceof Uint8Array ? once(body) : body);
      const call = { method, target, headers, body: bytes };
      const answer = await this.#effect(() => this.#world.call(access.endpoint, call));
      const stream = Readable.from(answer.body.length === 0 ? [] : [Buffer.from(answer.body)]);
      return Object.assign(stream, { statusCode: answer.status, headers: answer.headers });
    };
    const bucket = (name: string, use?: { readonly owner?: string | undefined }): S3RemoteBucket =>
      new S3RemoteBucket(new BucketClient({ ...access, urls: [access.endpoint], sender }, name, use?.owner), {
        remote: access.name,
      });
    return { bucket, listBuckets: () => bucket('').listBuckets() };
  };

  async #effect<T>(apply: () => Promise<T>): Promise<T> {
    const kind = this.fault?.after === 0 ? this.fault.kind : undefined;
    this.fault &&= { ...this.fault, after: this.fault.after - 1 };
    if (kind === 'crash') this.crash();
    if (this.state.failure !== undefined) throw this.state.failure;
    if (kind === 'lost request') throw new UnavailableError(`${injected}: ${kind}`);
    const result = await apply();
    if (kind === 'lost answer') throw new UnknownOutcomeError(`${injected}: ${kind}`);
    return result;
  }
}

/** Copies each chunk, because it is valid only until the next one. */
export async function collect(body: AsyncIterable<Uint8Array>): Promise<Buffer> {
  return Buffer.concat(await Array.fromAsync(body, (chunk) => Buffer.from(chunk)));
}

function nameOf(locator: Locator): string {
  return Buffer.from(locator).toString();
}
