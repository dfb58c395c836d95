import { randomBytes } from 'node:crypto';
import { readFile, stat, writeFile } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, test } from 'vitest';
import type { Health } from '../../admin/cluster/api.ts';
import { canMountDisks, Disk } from '../harness/disks.ts';
import { FolderServer } from '../harness/folder_server.ts';
import { logLines } from '../harness/log_lines.ts';

const Bucket = 'photos';
const Body = randomBytes(300_000);
/** Longer than the limits for a disk that is awake, and than the pauses between the reports and probes of an idle store. */
const spinUpMs = 16_000;
const patiently = { timeout: 150_000, interval: 500 };

async function health(server: FolderServer): Promise<Pick<Health, 'verdict' | 'sleeping_disks'>> {
  return JSON.parse((await server.run(['admin', 'health', '-json'])).stdout) as Health;
}

async function messages(server: FolderServer): Promise<string[]> {
  return (await logLines(server.path('log'))).map(({ msg }) => String(msg));
}

/** Starts a store with one object, and waits until its disks sleep. */
async function startAndSleep(server: FolderServer, disks: readonly Disk[]): Promise<void> {
  await server.start(
    disks.map(({ path }) => path),
    { S3D_SLEEP_AFTER: '1s' },
  );
  await server.client().createBucket({ Bucket });
  await server.client().putObject({ Bucket, Key: 'before', Body });
  await expect
    .poll(() => health(server), patiently)
    .toMatchObject({ verdict: 'good', sleeping_disks: expect.any(Array) as unknown });
}

async function mount(
  server: FolderServer,
  { count, stack }: { count: number; stack: AsyncDisposableStack },
): Promise<Disk[]> {
  const disks: Disk[] = [];
  for (let at = 1; at <= count; at++)
    disks.push(stack.adopt(await Disk.mount(server.path(`d${at}`)), (disk) => disk.close()));
  stack.defer(async () => {
    // A process that waits for a frozen disk can't end.
    for (const disk of disks) await disk.resume();
    await server.stop('SIGKILL');
  });
  return disks;
}

/** Returns how many writes the disks' block devices have done, with those that were still in the cache. */
async function blockWrites(disks: readonly Disk[]): Promise<string> {
  const counts = disks.map(async (disk) => {
    await disk.sync();
    const { dev } = await stat(disk.path);
    const device = `${(dev >> 8) & 0xfff}:${(dev & 0xff) | ((dev >> 12) & 0xfff00)}`;
    // The seventh field counts written sectors. The count of requests would include the flush above.
    return (await readFile(`/sys/dev/block/${device}/stat`, 'utf8')).trim().split(/\s+/)[6];
  });
  return (await Promise.all(counts)).join();
}

describe.skipIf(!canMountDisks)('disks that may sleep', { timeout: 400_000 }, () => {
  test.each([
    { name: 'one folder', count: 1, gateways: 1 },
    { name: 'four disks', count: 4, gateways: 1 },
    { name: 'four disks with threads', count: 4, gateways: 2 },
  ])('$name: checks write nothing, and requests wait until the disks spin', async ({ count, gateways }) => {
    await using server = await FolderServer.create();
    await using stack = new AsyncDisposableStack();
    const disks = await mount(server, { count, stack });
    await writeFile(server.path('extra.toml'), `gateways = ${gateways}`);
    server.env = {
      ...server.env,
      S3D_EXTRA_CONFIG: server.path('extra.toml'),
      S3D_PROMETHEUS_AUTH_TYPE: 'public',
    };
    await startAndSleep(server, disks);

    // What follows a write, such as new marks, wakes the disks a few more times.
    const isLeftAlone = async (): Promise<boolean> => {
      const before = await blockWrites(disks);
      await sleep(spinUpMs);
      for (const path of ['health/cluster', 'v2/metrics/cluster'])
        expect((await fetch(`http://127.0.0.1:${server.port}/minio/${path}`)).status).toBe(200);
      const { verdict } = await health(server);
      return verdict === 'good' && (await blockWrites(disks)) === before;
    };
    await expect.poll(isLeftAlone, patiently).toBe(true);
    await expect
      .poll(async () => (await server.run(['admin', 'health'])).stdout, patiently)
      .toMatch(/sleep, and were last checked at \d{4}-/);

    const stopsInSleep = async (): Promise<boolean> => {
      for (const disk of disks) await disk.hang();
      // `health` would take so long that a disk which is awake could be given up.
      const last = (await messages(server)).findLast((text) => /disks (?:may sleep|are awake)/.test(text));
      if (last?.endsWith('sleep') === true) return true;
      for (const disk of disks) await disk.resume();
      return false;
    };
    await expect.poll(stopsInSleep, patiently).toBe(true);
    const requests = Promise.all([
      server.client().putObject({ Bucket, Key: 'after', Body }),
      server.client().getObject({ Bucket, Key: 'before' }),
      sleep(spinUpMs).then(() => Promise.all(disks.map((disk) => disk.resume()))),
    ]);
    const [, answer] = await requests;
    expect(Body.equals(await answer.Body!.transformToByteArray())).toBe(true);
    expect((await messages(server)).filter((text) => /out of service|repair/.test(text))).toEqual([]);
    await expect.poll(() => health(server), patiently).toMatchObject({ verdict: 'good' });
  });

  test('a mount that vanishes is noticed without a client, and keeps the others awake', async () => {
    await using server = await FolderServer.create();
    await using stack = new AsyncDisposableStack();
    const disks = await mount(server, { count: 4, stack });
    await startAndSleep(server, disks);
    await disks[3]!.vanish();
    await expect
      .poll(async () => {
        const { verdict, sleeping_disks: sleeping } = await health(server);
        return [verdict, sleeping];
      }, patiently)
      .toEqual(['bad', undefined]);
  });
});
