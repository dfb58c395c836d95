import { randomBytes } from 'node:crypto';
import { mkdtemp, readdir, readFile, readlink, rm, writeFile } from 'node:fs/promises';
import { Agent } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { CreateBucketCommand, GetObjectCommand, PutObjectCommand, S3Client } from '@aws-sdk/client-s3';
import { expect, onTestFinished, test } from 'vitest';
import type { NodeList } from '../../admin/cluster/api.ts';
import { unlessMissing } from '../../base/system_errors.ts';
import { freePortBlock } from '../../base/testing/free_ports.ts';
import { loadConfig } from '../../server/config/load.ts';
import { canMountDisks, Disk } from '../harness/disks.ts';
import { runS3d, s3dOutput } from '../harness/run_s3d.ts';
import { ServerProcess } from '../harness/server_process.ts';

test.skipIf(!canMountDisks)(
  'a fifth disk is added and the first removed, under load (needs root)',
  async () => {
    const folder = await mkdtemp(join(tmpdir(), 's3d-disk-changes-'));
    const file = join(folder, 's3d.toml');
    const disks = await Promise.all(['a', 'b', 'c', 'd', 'e'].map((name) => Disk.mount(join(folder, name))));
    onTestFinished(async ({ task }) => {
      if (task.result?.state === 'fail') {
        const lines = (await unlessMissing(readFile(join(folder, 'log'), 'utf8')))?.split('\n') ?? [];
        process.stderr.write(
          lines
            .filter((line) => !/"status":200|"peer"/.test(line))
            .slice(-100)
            .join('\n'),
        );
      }
      await Promise.all(disks.map((disk) => disk.close()));
      await rm(folder, { recursive: true });
    });
    const [first, fifth] = [join(folder, 'a'), join(folder, 'e')];
    const s3d = (...args: string[]): Promise<string> => s3dOutput([...args, '-config', file]);
    const refusal = async (...args: string[]): Promise<string> =>
      (await runS3d([...args, '-config', file])).stderr;
    const four = disks.slice(0, 4).map(({ path }) => path);
    await s3d(
      'init',
      '-disks',
      four.join(),
      '-port',
      `${await freePortBlock()}`,
      '-base-path',
      join(folder, 'data'),
    );
    // Gateway threads and storage threads must all follow. A removal waits for the end of the epochs before it.
    const text = `gateways = 2\n${await readFile(file, 'utf8')}\n[gc]\nepoch = "8s"\n`;
    await writeFile(file, text);
    const start = async (): Promise<ServerProcess> => {
      const started = await ServerProcess.start({
        name: 's3d',
        args: ['-config', file],
        logFile: join(folder, 'log'),
      });
      onTestFinished(async () => {
        await started.kill('SIGKILL');
      });
      return started;
    };
    const server = await start();
    const [auth] = (await loadConfig(file)).auth;
    const client = new S3Client({
      endpoint: server.url,
      region: 'us-east-1',
      forcePathStyle: true,
      maxAttempts: 1,
      credentials: { accessKeyId: auth!.access_key_id, secretAccessKey: auth!.secret_access_key },
      requestHandler: {
        httpsAgent: new Agent({ ca: await readFile(join(folder, 'data/certs/ca.pem')), keepAlive: false }),
      },
    });
    await client.send(new CreateBucketCommand({ Bucket: 'data' }));
    const objects: Buffer[] = [];
    const check = async (at: number): Promise<void> => {
      const { Body } = await client.send(new GetObjectCommand({ Bucket: 'data', Key: `${at}` }));
      expect(objects[at]!.equals(await Body!.transformToByteArray())).toBe(true);
    };
    const stop = new AbortController();
    onTestFinished(() => stop.abort());
    const load = (async () => {
      for (let turn = 0; !stop.signal.aborted; turn++) {
        const [at, Body] = [turn % 50, randomBytes(150_000)];
        await client.send(new PutObjectCommand({ Bucket: 'data', Key: `${at}`, Body }));
        objects[at] = Body;
        await check(Math.floor(at / 2));
        // The disks are small.
        await delay(100);
      }
    })().catch((error: unknown) => error);
    const nodes = async () => (JSON.parse(await s3d('admin', 'node', 'status', '-json')) as NodeList).nodes;

    expect(await refusal('disk', 'remove', first)).toContain('3 active nodes are left');
    expect(await refusal('disk', 'add', folder)).toMatch(/no disk is mounted.*-system-disk/);
    expect(await s3d('disk', 'add', fifth)).toContain('in service as shard node 4');
    await expect.poll(async () => (await nodes())[4]?.shards).toBeGreaterThan(0);

    expect(await s3d('disk', 'remove', first)).toContain('you can unmount it');
    const descriptors = `/proc/${server.pid}/fd`;
    const open = await Promise.all(
      (await readdir(descriptors)).map((name) => unlessMissing(readlink(join(descriptors, name)))),
    );
    expect(open.filter((path) => path?.startsWith(`${first}/`))).toEqual([]);
    expect(await readdir(first)).toEqual(expect.arrayContaining(['db', 'shards']));
    await disks[0]!.vanish();
    await expect.poll(() => s3d('admin', 'health')).toContain('4 of 4 disks');
    stop.abort();
    expect(await load).toBeUndefined();

    expect((await server.kill('SIGTERM')).code).toBe(0);
    await start();
    expect((await nodes()).map(({ state }) => state)).toEqual(['removed', 'up', 'up', 'up', 'up']);
    for (const at of objects.keys()) await check(at);
    expect(await s3d('disk', 'remove', first)).toContain('you can unmount it');
    expect([await readFile(file, 'utf8'), await readdir(first)]).toEqual([text, []]);
  },
);
