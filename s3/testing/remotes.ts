import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import type { Credential } from '../../auth/credentials.ts';
import {
  noSuchRemote,
  type BucketPlace,
  type BucketUse,
  type RemoteBucket,
  type Remotes,
} from '../../backend/remotes/remote.ts';
import { abortable } from '../../base/async/waiting.ts';
import type { S3App } from '../app.ts';
import { BucketClient } from '../client/bucket_client.ts';
import type { HttpAnswer, HttpRequest } from '../../base/http/http_sender.ts';
import { S3RemoteBucket } from '../client/remote_bucket.ts';
import { splitTarget } from '../http/target.ts';
import { alice, region } from './harness.ts';

interface TestStore {
  readonly app: S3App;
  /** Default: alice. */
  readonly as?: Credential;
}

interface SeenCall extends BucketPlace {
  readonly method: string;
  /** Empty for a call on the bucket. */
  readonly key: string;
  readonly query: URLSearchParams;
  readonly headers: Readonly<Record<string, string>>;
  readonly isUrgent: boolean;
}

/** Remotes without sockets: the real client calls S3 apps in this process, such as those of `openHarness`. */
export class TestRemotes implements Remotes {
  readonly stores: Map<string, TestStore>;
  readonly calls: SeenCall[] = [];
  /** Runs around each call. If it throws, before or after `apply`, the call gets no answer. It may also wait, or answer itself. */
  intercept: ((call: SeenCall, apply: () => Promise<Response>) => Promise<Response>) | undefined;

  constructor(stores: Readonly<Record<string, TestStore>> = {}) {
    this.stores = new Map(Object.entries(stores));
  }

  async bucket(place: BucketPlace, { isUrgent = false, owner }: BucketUse = {}): Promise<RemoteBucket> {
    return this.#open(place, isUrgent, owner);
  }

  async listBuckets(remote: string): Promise<string[]> {
    return this.#open({ remote, bucket: '' }, true).listBuckets();
  }

  #store(remote: string): TestStore {
    const store = this.stores.get(remote);
    if (store === undefined) throw noSuchRemote(remote);
    return store;
  }

  #open({ remote, bucket }: BucketPlace, isUrgent: boolean, owner?: string): S3RemoteBucket {
    const { accessKeyId, secretAccessKey } = this.#store(remote).as ?? alice;
    const sender = (request: HttpRequest): Promise<HttpAnswer> =>
      abortable(request.signal, () => this.#send(request, { remote, bucket, isUrgent }));
    const access = { urls: ['https://s3.test'], ca: undefined, region, accessKeyId, secretAccessKey, sender };
    return new S3RemoteBucket(new BucketClient(access, bucket, owner), { remote });
  }

  async #send(request: HttpRequest, to: BucketPlace & { isUrgent: boolean }): Promise<HttpAnswer> {
    const { method, path: target, headers, body = Buffer.alloc(0) } = request;
    const bytes = body instanceof Uint8Array ? Buffer.from(body) : await buffer(body);
    const { rawPath, rawQuery } = splitTarget(target);
    const key = decodeURIComponent(rawPath.slice(to.bucket.length + 2));
    const call = { ...to, method, key, query: new URLSearchParams(rawQuery), headers };
    this.calls.push(call);
    const init = { method, headers, ...(bytes.length === 0 ? {} : { body: bytes }) };
    const apply = async (): Promise<Response> =>
      this.#store(to.remote).app.request('https://s3.test/', init, { target });
    const response = await (this.intercept?.(call, apply) ?? apply());
    const answer = Readable.from(response.body ?? []);
    return Object.assign(answer, {
      statusCode: response.status,
      headers: Object.fromEntries(response.headers),
    });
  }
}
