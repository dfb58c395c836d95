import assert from 'node:assert/strict';
import type { S3Answer } from '../harness/s3_caller.ts';
import { fillPlain, fillSealed, Writer } from '../compatibility/contents.ts';
import { contentsOf, observe, type Seen } from '../compatibility/observe.ts';
import type { StoreClient, KeyPair, S3Request } from '../compatibility/store.ts';
import type { Member, MixedCluster } from './mixed_cluster.ts';
import { RetryingClient } from './retrying_client.ts';

/** Client that puts a prefix before the names of buckets, so that the same contents can be stored more than once. */
class PrefixingClient extends RetryingClient {
  prefix = '';

  override call(request: S3Request, keys?: KeyPair): Promise<S3Answer> {
    const { bucket = '', body } = request;
    const name = this.prefix + bucket;
    const headers = { ...request.headers };
    const source = headers['x-amz-copy-source'];
    if (source !== undefined) headers['x-amz-copy-source'] = `/${this.prefix}${source.slice(1)}`;
    if (request.query?.['policy'] === undefined)
      return super.call({ ...request, bucket: name, headers }, keys);
    // A policy names its bucket. The headers are left out, because they have the digest of the unchanged text.
    const policy = String(body).replaceAll(`:::${bucket}/`, `:::${name}/`);
    return super.call({ ...request, bucket: name, headers: {}, body: policy }, keys);
  }
}

/** One of everything that a store keeps, written through one gateway: objects, versions, uploads, settings, a user, a quota. */
export class StoredThings {
  readonly #prefix: string;
  readonly #seen: Seen;
  readonly #user: KeyPair;

  private constructor(prefix: string, seen: Seen, user: KeyPair) {
    this.#prefix = prefix;
    this.#seen = seen;
    this.#user = user;
  }

  static async write(
    cluster: MixedCluster,
    at: { readonly gateway: Member; readonly prefix: string },
  ): Promise<StoredThings> {
    const { gateway, prefix } = at;
    const contents = new Map<string, string>();
    const prefixing = Object.assign(new PrefixingClient(cluster.portOf(gateway), cluster.ca), { prefix });
    await fillPlain(new Writer(prefixing, contents));
    await fillSealed(new Writer(prefixing, contents));
    prefixing.close();
    return cluster.through(gateway, async (client) => {
      const user = (await client.admin('POST', '/users', {
        name: `${prefix}reader`,
        account_id: '333333333333',
        policy: [{ bucket: `${prefix}plain`, actions: ['s3:GetObject'] }],
      })) as { readonly access_key_id: string; readonly secret_access_key: string };
      await client.admin('PUT', `/buckets/${prefix}plain/quota`, { max_bytes: 1 << 30, max_objects: 1000 });
      const seen = await observe(client, prefix);
      const written = new Map([...contents].map(([name, digest]) => [prefix + name, digest]));
      // A repeated request may have added a version.
      assert.partialDeepStrictEqual(contentsOf(seen), written, 'the store shows what was written');
      return new StoredThings(prefix, seen, {
        accessKeyId: user.access_key_id,
        secretAccessKey: user.secret_access_key,
      });
    });
  }

  /** Checks that a gateway shows all of these as they were when they had been written. */
  static async check(client: StoreClient, all: readonly StoredThings[]): Promise<void> {
    for (const things of all) {
      assert.deepEqual(await observe(client, things.#prefix), things.#seen);
      const bucket = `${things.#prefix}plain`;
      const read = await client.call({ method: 'GET', bucket, key: 'one byte' }, things.#user);
      const write = await client.call({ method: 'PUT', bucket, key: 'denied', body: '' }, things.#user);
      assert.deepEqual([read.status, write.status], [200, 403], `the user of ${bucket} may only read`);
      assert.partialDeepStrictEqual(await client.admin('GET', `/buckets/${bucket}/quota`), {
        max_objects: 1000,
      });
    }
  }
}
