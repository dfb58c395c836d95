/** Moves in from a MinIO on four hosts whose real disks have no room for a copy of its bucket, under clients and faults. It needs root. */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { unlessMissing } from '../../../base/system_errors.ts';
import type { Disk } from '../disks.ts';
import { HostsClient } from '../server_hosts_client.ts';
import {
  amountOf,
  checkOnlyStoreIsLeft,
  clientPauseMs,
  eventually,
  fillDisks,
  type FullDisks,
} from './full_disks.ts';
import { MinioOnHosts } from './minio_on_hosts.ts';
import { checkContents, checkListings } from './model.ts';
import type { PlainClient } from './plain_client.ts';
import { takeStep, type Served } from './workload.ts';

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

/** What the operator does with the hosts, and what happens to them. */
class Operator {
  readonly server: Entrance;
  readonly #minio: MinioOnHosts;
  readonly #markFile: string;

  constructor(minio: MinioOnHosts, bucket: string) {
    this.server = new Entrance(minio.clientOf(entrance));
    this.#minio = minio;
    this.#markFile = join(minio.pathsOf(entrance)[0]!, '.minio.sys/s3d-freed-keys', bucket);
  }

  async start(some: readonly number[]): Promise<void> {
    const { hosts, line } = this.#minio;
    for (const host of some) hosts.start(host, [line]);
    for (const host of some)
      await eventually(async () => assert.match(hosts.printed(host), /s3d ready/), 100);
  }

  async run(host: number, ...args: string[]): Promise<string> {
    const { code, stdout, stderr } = await this.#minio.hosts.run(host, args);
    assert.equal(code, 0, stdout + stderr);
    return stdout;
  }

  migrate(...args: string[]): Promise<string> {
    return this.run(entrance, 'admin', 'migrate', ...args);
  }

  awaitStatus(pattern: RegExp): Promise<void> {
    return eventually(async () => assert.match(await this.migrate('status'), pattern), 3000);
  }

  async batches(): Promise<number> {
    return Number((await unlessMissing(readFile(this.#markFile, 'utf8'))) ?? 0);
  }

  /** Resolves when the deletion of a batch of keys has just begun. */
  async nextBatch(): Promise<void> {
    const before = await this.batches();
    await eventually(async () => assert.ok((await this.batches()) > before, 'no key is freed'), 5);
  }

  /** Ends a host's s3d, and with `cutsPower` drops what its disks have not synced. */
  stop(host: number, { cutsPower }: { readonly cutsPower: boolean }): Promise<void> {
    const { hosts } = this.#minio;
    const disks = disksOf(this.#minio, host);
    return this.server.during(async () => {
      await hosts.kill(host);
      if (cutsPower) for (const disk of disks) await disk.cutPower();
      await eventually(async () => {
        const { nodes, writable } = await new HostsClient(hosts).health(entrance);
        assert.equal(nodes?.filter(({ state }) => state === 'down').length, disks.length);
        assert.equal(writable, true);
      }, 250);
    });
  }
}

/**
 * @returns the number of the client's steps
 * @throws Error at the first wrong answer, if the move doesn't end, or if it leaves anything behind
 */
export async function moveFromFullHosts(
  options: Omit<FullDisks, 'disks' | 'faults' | 'gcDelay'> & { readonly disksPerHost: 1 | 2 },
): Promise<number> {
  const { diskBytes, ballast, random, say } = options;
  await using minio = await MinioOnHosts.start({ diskBytes, disks: options.disksPerHost });
  const folders = await fillDisks(minio, { ...options, disks: minio.paths.length });
  const operator = new Operator(minio, folders[0]!.bucket);
  await operator.start(minio.all);
  say('s3d has started');

  const ended = new AbortController();
  let steps = 0;
  const use = async (): Promise<void> => {
    for (; !ended.signal.aborted; steps++) {
      await takeStep(operator.server, { folder: random.pick(folders), random, isMinioDialect: true });
      await sleep(clientPauseMs());
    }
  };
  const operate = async (): Promise<void> => {
    await operator.migrate('free', '-as-copied', '-yes');
    await operator.nextBatch();
    await operator.stop(2, { cutsPower: true });
    const [batchesBefore, stepsBefore] = [await operator.batches(), steps];
    await operator.awaitStatus(/host2:\S+ does not answer/);
    await eventually(async () => assert.ok(steps > stepsBefore + 40, 'the client gets nowhere'));
    assert.equal(await operator.batches(), batchesBefore, 'keys were freed while a host was down');
    say(`host 2 has lost its power, and the client has taken ${steps - stepsBefore} steps without it`);
    await operator.start([2]);
    await operator.nextBatch();
    await operator.stop(1, { cutsPower: false });
    await operator.start([1]);
    say('host 1 is back from a kill');
    // A bucket beside ballast has too few batches to wait for its half.
    if (ballast === undefined) await operator.awaitStatus(/progress: [5-9]\d%/);
    await operator.nextBatch();
    await operator.stop(3, { cutsPower: true });
    await disksOf(minio, 3).at(-1)!.replace();
    await operator.start([3]);
    await operator.run(3, 'disk', 'replace', `${minio.hosts.disks}/data${options.disksPerHost}`);
    const status = await operator.migrate('status');
    assert.match(status, /minio:disks +copying/);
    say(`host 3 is back from a power cut with a new disk; ${/progress: .*/.exec(status)?.[0]}`);
    await operator.awaitStatus(/minio:disks +verified/);
    await operator.migrate('finish', '-wait');
    say('the move is finished');
    // It refuses while the new disk lacks shards.
    await eventually(() => operator.migrate('free', '-all', '-yes'));
  };
  await Promise.all([use(), operate()].map((work) => work.finally(() => ended.abort())));

  await checkOnlyStoreIsLeft(minio.paths);
  for (const host of minio.all) await checkListings(minio.clientOf(host), folders);
  await checkContents(minio.clientOf(3), folders);
  say(`s3d serves ${amountOf(folders)} as expected`);
  return steps;
}

function disksOf(minio: MinioOnHosts, host: number): Disk[] {
  return minio.mounts.filter(({ path }) => minio.pathsOf(host).includes(path));
}
