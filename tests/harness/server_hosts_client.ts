import { randomBytes } from 'node:crypto';
import { CreateBucketCommand, GetObjectCommand, PutObjectCommand, S3Client } from '@aws-sdk/client-s3';
import { expect } from 'vitest';
import type { Health } from '../../admin/cluster/api.ts';
import { sleep } from '../../base/time/clock.ts';
import { attemptsUnderFaults } from './aws_sdk.ts';
import type { ServerHosts } from './server_hosts.ts';

const Bucket = 'first';
export const patience = { timeout: 150_000, interval: 1000 };

/** Writes objects through the hosts of a `ServerHosts`, and checks all that it reads against what it wrote. */
export class HostsClient {
  readonly #hosts: ServerHosts;
  readonly #objects: Buffer[] = [];

  constructor(hosts: ServerHosts) {
    this.#hosts = hosts;
  }

  async makeBucket(host: number): Promise<void> {
    await this.#client(host).send(new CreateBucketCommand({ Bucket }));
  }

  async write(host: number, maxAttempts?: number): Promise<void> {
    const Key = String(this.#objects.length);
    const Body = randomBytes(this.#objects.length % 3 === 0 ? 100 : 50_000);
    await this.#client(host, maxAttempts).send(new PutObjectCommand({ Bucket, Key, Body }));
    this.#objects.push(Body);
  }

  async readAll(host: number): Promise<void> {
    for (const at of this.#objects.keys()) await this.#read(host, { at });
  }

  /** Reads and writes through a host until the work is done. No request may fail. */
  async underLoad(host: number, work: () => Promise<void>): Promise<void> {
    const done = new AbortController();
    const load = async (): Promise<void> => {
      for (let turn = 0; !done.signal.aborted; turn++) {
        await (turn % 4 === 0
          ? this.write(host, 1)
          : this.#read(host, { at: turn % this.#objects.length, maxAttempts: 1 }));
        await sleep(250);
      }
    };
    await Promise.all([load(), work().finally(() => done.abort())]);
  }

  async printed(some: readonly number[], text: string): Promise<void> {
    for (const host of some)
      await expect.poll(() => this.#hosts.printed(host), { ...patience, interval: 100 }).toContain(text);
  }

  async health(host: number): Promise<Health> {
    const { MINIO_ROOT_USER: user, MINIO_ROOT_PASSWORD: password } = this.#hosts.env;
    const headers = { authorization: `Basic ${btoa(`${user}:${password}`)}` };
    return (await (
      await fetch(`http://${this.#hosts.address(host)}:10000/health`, { headers })
    ).json()) as Health;
  }

  /** Waits until the store is whole, and would serve reads and writes without any one host. */
  async untilHostMayFail(host: number): Promise<void> {
    await expect
      .poll(() => this.health(host), patience)
      .toMatchObject({
        verdict: 'good',
        protection: { may_fail: { hosts: 1 }, may_fail_for_writes: { hosts: 1 } },
      });
  }

  async #read(host: number, { at, maxAttempts }: { at: number; maxAttempts?: number }): Promise<void> {
    const get = new GetObjectCommand({ Bucket, Key: String(at) });
    const { Body } = await this.#client(host, maxAttempts).send(get);
    expect(this.#objects[at]?.equals((await Body?.transformToByteArray()) ?? Buffer.alloc(0))).toBe(true);
  }

  #client(host: number, maxAttempts = attemptsUnderFaults): S3Client {
    const { MINIO_ROOT_USER: accessKeyId = '', MINIO_ROOT_PASSWORD: secretAccessKey = '' } = this.#hosts.env;
    return new S3Client({
      endpoint: `http://${this.#hosts.address(host)}:9000`,
      region: 'us-east-1',
      forcePathStyle: true,
      credentials: { accessKeyId, secretAccessKey },
      maxAttempts,
      requestHandler: { httpAgent: { keepAlive: false } },
    });
  }
}
