import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import type { S3Answer } from '../harness/s3_caller.ts';
import { noise, sha256 } from '../compatibility/contents.ts';
import { StoreClient, type S3Request } from '../compatibility/store.ts';
import type { Member, MixedCluster } from './mixed_cluster.ts';

export const loadBucket = 'load';
const keyCount = 13;
/** Empty, in the metadata, one stripe, and several stripes. */
const sizesBytes = [0, 900, 30_000, 200_000, 1_700_000];
const pauseMs = 250;
const maxWrites = 50_000;
/** A request that gets no answer for this long counts as an outage. */
const outageMs = 60_000;

/**
 * Writes, replaces and deletes objects through all gateways in turn, and reads each change through the next gateway.
 * Like an SDK, it repeats a request after a 503 or a broken connection. Any other error, and any wrong byte, is a failure.
 */
export class VerifiedLoad {
  readonly counts = { writes: 0, reads: 0, repeated: 0, slowestMs: 0 };
  readonly #cluster: MixedCluster;
  /** SHA-256 of each key's content, as acknowledged. Undefined for a deleted key. */
  readonly #expected = new Map<string, string | undefined>();
  readonly #clients = new Map<Member, StoreClient>();
  #turn = 0;

  constructor(cluster: MixedCluster) {
    this.#cluster = cluster;
  }

  /** Runs the load until `work` has ended, and then reads all its keys. */
  async during(work: () => Promise<unknown>): Promise<void> {
    const done = new AbortController();
    const loading = async (): Promise<void> => {
      while (!done.signal.aborted) {
        await this.#step();
        await sleep(pauseMs);
      }
    };
    await Promise.all([loading(), work().finally(() => done.abort())]);
    for (const key of this.#expected.keys()) await this.#verify(key);
    for (const client of this.#clients.values()) client.close();
    this.#clients.clear();
  }

  async #step(): Promise<void> {
    const n = this.counts.writes++;
    assert.ok(n < maxWrites, 'the check takes too long');
    const key = `key-${n % keyCount}`;
    const body = n % 7 === 6 ? undefined : noise(String(n), sizesBytes[n % sizesBytes.length] ?? 0);
    const headers = {
      'x-amz-tagging': `n=${n}`,
      ...(n % 3 === 0 && { 'x-amz-server-side-encryption': 'AES256' }),
    };
    const answer = await this.#send(
      body === undefined ? { method: 'DELETE', key } : { method: 'PUT', key, body, headers },
    );
    assert.ok(answer.status < 300, `the write of ${key} got ${answer.status}: ${answer.body.toString()}`);
    this.#expected.set(key, body && sha256(body));
    await this.#verify(key);
    await this.#verify(`key-${(n * 5) % keyCount}`);
  }

  async #verify(key: string): Promise<void> {
    const { status, body } = await this.#send({ method: 'GET', key });
    assert.ok(
      status === 200 || status === 404,
      `the read of ${key} got ${status}: ${body.toString('utf8', 0, 500)}`,
    );
    assert.equal(status === 200 ? sha256(body) : undefined, this.#expected.get(key), `the content of ${key}`);
    this.counts.reads++;
  }

  #clientOf(gateway: Member): StoreClient {
    const client =
      this.#clients.get(gateway) ?? new StoreClient(this.#cluster.portOf(gateway), this.#cluster.ca);
    this.#clients.set(gateway, client);
    return client;
  }

  async #send(request: S3Request): Promise<S3Answer> {
    const startMs = performance.now();
    for (;;) {
      const gateways = this.#cluster.gateways();
      const gateway = gateways[this.#turn++ % gateways.length];
      assert.ok(gateway !== undefined, 'no gateway runs');
      const client = this.#clientOf(gateway);
      const answer = await client
        .call({ ...request, bucket: loadBucket })
        .catch((error: unknown) => String(error));
      const elapsedMs = Math.round(performance.now() - startMs);
      this.counts.slowestMs = Math.max(this.counts.slowestMs, elapsedMs);
      if (typeof answer !== 'string' && answer.status !== 503) return answer;
      const reason = typeof answer === 'string' ? answer : 'status 503';
      const what = `${request.method} through ${gateway.name}`;
      assert.ok(elapsedMs < outageMs, `${what} has failed for ${elapsedMs} ms: ${reason}`);
      process.stdout.write(`  repeating a ${what}: ${reason}\n`);
      this.counts.repeated++;
      await sleep(pauseMs);
    }
  }
}
