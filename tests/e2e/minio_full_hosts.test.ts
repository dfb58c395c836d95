/** `s3d server` on four hosts whose real disks have no room for a copy of MinIO's bucket. */
import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { unlessMissing } from '../../base/system_errors.ts';
import { canMountDisks } from '../harness/disks.ts';
import { fillDisks } from '../harness/migration/full_disks.ts';
import { MinioOnHosts } from '../harness/migration/minio_on_hosts.ts';
import { checkContents, checkListings } from '../harness/migration/model.ts';
import type { PlainClient } from '../harness/migration/plain_client.ts';
import { takeStep, type Served } from '../harness/migration/workload.ts';
import { HostsClient } from '../harness/server_hosts_client.ts';
import { Random } from '../sim/random.ts';

const mebibyte = 1024 ** 2;
/** The hundredth that the move leaves to clients holds the copy of a segment, so a compaction makes no node refuse writes. */
const diskBytes = 32 * 1024 * mebibyte;
const ballast = { bucketBytes: 320 * mebibyte, roomBytes: 80 * mebibyte };
const patience = { timeout: 400_000, interval: 250 };
/** Clients and the operator use this host, which is never stopped. */
const entrance = 4;

/** Only the work that a fault cuts off may fail. */
class Entrance implements Served {
  readonly #client: PlainClient;
  #calm: Promise<void> = Promise.resolve();

  constructor(client: PlainClient) {
    this.#client = client;
  }

  async attempt<T>(work: (client: PlainClient) => Promise<T>): Promise<T | undefined> {
    const calm = this.#calm;
    await calm;
    return work(this.#client).catch((error: unknown) => {
      if (calm === this.#calm) throw error;
      return undefined;
    });
  }

  async read<T extends object | string>(work: (client: PlainClient) => Promise<T>): Promise<T> {
    return (await this.attempt(work)) ?? this.read(work);
  }

  during(fault: () => Promise<void>): Promise<void> {
    return (this.#calm = fault());
  }
}

test.skipIf(!canMountDisks)(
  'four full hosts move in under clients, with one down for a while, a power cut and a new disk',
  { timeout: 900_000 },
  async () => {
    await using minio = await MinioOnHosts.start({ diskBytes });
    const { hosts } = minio;
    const random = new Random(4);
    const folders = await fillDisks(minio, { disks: 8, ballast, random, say: () => undefined });
    const [bucket = ''] = folders.map((folder) => folder.bucket);
    const start = async (some: readonly number[]): Promise<void> => {
      for (const host of some) hosts.start(host, [minio.line]);
      await new HostsClient(hosts).printed(some, 's3d ready');
    };
    const run = async (host: number, ...args: string[]): Promise<string> => {
      const { code, stdout, stderr } = await hosts.run(host, args);
      expect(code, stdout + stderr).toBe(0);
      return stdout;
    };
    const migrate = (...args: string[]): Promise<string> => run(entrance, 'admin', 'migrate', ...args);
    const mark = join(minio.pathsOf(entrance)[0]!, '.minio.sys/s3d-freed-keys', bucket);
    const batches = async (): Promise<number> => Number((await unlessMissing(readFile(mark, 'utf8'))) ?? 0);
    const nextBatch = async (): Promise<void> => {
      const before = await batches();
      await expect.poll(batches, { ...patience, interval: 5 }).toBeGreaterThan(before);
    };
    const server = new Entrance(minio.clientOf(entrance));
    const disksOf = (host: number) => minio.mounts.slice(2 * host - 2, 2 * host);
    const cutPower = (host: number): Promise<void> =>
      server.during(async () => {
        await hosts.kill(host);
        for (const disk of disksOf(host)) await disk.cutPower();
        const nodes = async () => (await new HostsClient(hosts).health(entrance)).nodes;
        await expect
          .poll(async () => (await nodes())?.filter(({ state }) => state === 'down'), patience)
          .toHaveLength(2);
        await expect
          .poll(async () => (await new HostsClient(hosts).health(entrance)).writable, patience)
          .toBe(true);
      });
    await start(minio.all);

    const ended = new AbortController();
    let steps = 0;
    const use = async (): Promise<void> => {
      for (; !ended.signal.aborted; steps++) {
        await takeStep(server, { folder: random.pick(folders), random, isMinioDialect: true });
        await sleep(500);
      }
    };
    const operate = async (): Promise<void> => {
      await migrate('free', '-as-copied', '-yes');
      await nextBatch();
      await cutPower(2);
      const [batchesBefore, stepsBefore] = [await batches(), steps];
      await expect
        .poll(() => migrate('status'), { ...patience, interval: 2000 })
        .toMatch(/host2:\S+ does not answer/);
      await expect.poll(() => steps, patience).toBeGreaterThan(stepsBefore + 20);
      expect(await batches()).toBe(batchesBefore);
      await start([2]);
      await nextBatch();
      await nextBatch();
      await cutPower(3);
      await disksOf(3)[1]!.replace();
      await start([3]);
      await run(3, 'disk', 'replace', `${hosts.disks}/data2`);
      expect(await migrate('status')).toMatch(/minio:disks +copying/);
      await expect
        .poll(() => migrate('status'), { ...patience, interval: 3000 })
        .toMatch(/minio:disks +verified/);
      await migrate('finish', '-wait');
      await expect
        .poll(
          async () => (await hosts.run(entrance, ['admin', 'migrate', 'free', '-all', '-yes'])).code,
          patience,
        )
        .toBe(0);
    };
    await Promise.all([use(), operate().finally(() => ended.abort())]).finally(() => ended.abort());

    for (const path of minio.paths)
      expect((await readdir(path)).filter((name) => !/^(?:lost\+found|ballast-of-test)$/.test(name))).toEqual(
        ['.s3d.sys'],
      );
    for (const host of minio.all) await checkListings(minio.clientOf(host), folders);
    await checkContents(minio.clientOf(3), folders);
  },
);
