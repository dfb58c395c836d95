import { randomBytes } from 'node:crypto';
import { globSync } from 'node:fs';
import { mkdtemp, readdir, readFile, rename, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { CreateBucketCommand, GetObjectCommand, PutObjectCommand, S3Client } from '@aws-sdk/client-s3';
import { Agent } from 'node:https';
import { parse } from 'smol-toml';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { freePortBlock } from '../../base/testing/free_ports.ts';
import type { Health } from '../../admin/cluster/api.ts';
import { isOnSystemDisk } from '../../server/disks/marks.ts';
import { canMountDisks, Disk } from '../harness/disks.ts';
import { rawRequest } from '../harness/raw_request.ts';
import { runS3d } from '../harness/run_s3d.ts';
import { ServerProcess } from '../harness/server_process.ts';

describe.skipIf(!canMountDisks)('one machine with four real disks (needs root)', () => {
  const objects = new Map<string, Buffer>();
  let folder: string;
  let file: string;
  let port: number;
  let ca: Buffer;
  let login: string;
  let disks: Disk[];
  let server: ServerProcess;
  let client: S3Client;

  const s3d = (...args: string[]) => runS3d([...args, '-config', file]);
  const start = async (): Promise<void> => {
    server = await ServerProcess.start({
      name: 's3d',
      args: ['-config', file],
      logFile: join(folder, 'log'),
    });
  };
  const admin = (path: string) =>
    rawRequest(
      { host: '127.0.0.1', port: port + 1000, ca },
      { target: path, isAnonymous: true, unsigned: { authorization: login } },
    );
  const health = async () =>
    JSON.parse((await admin('/health')).text) as {
      [Field in keyof Health]-?: Exclude<Health[Field], undefined>;
    };
  const failed = async (): Promise<string[]> =>
    (await health()).failed_disks.map(({ path, state }) => `${path} ${state}`).sort();
  const directories = (at: number, state: string): string[] =>
    [...(at < 3 ? ['db'] : []), 'shards'].map((name) => `${join(disks[at]!.path, name)} ${state}`);

  /** Stores new objects, and reads all that were ever stored. */
  async function use(): Promise<void> {
    for (const size of [100, 300_000]) {
      const [Key, Body] = [`object-${objects.size}`, randomBytes(size)];
      await client.send(new PutObjectCommand({ Bucket: 'data', Key, Body }));
      objects.set(Key, Body);
    }
    for (const [Key, content] of objects) {
      const { Body } = await client.send(new GetObjectCommand({ Bucket: 'data', Key }));
      expect(content.equals(await Body!.transformToByteArray()), Key).toBe(true);
    }
  }

  async function untilWhole(): Promise<void> {
    await expect.poll(failed).toEqual([]);
    expect((await s3d('admin', 'heal', 'status', '-wait')).code).toBe(0);
    await expect
      .poll(async () => (await health()).replication.map(({ role }) => role).sort())
      .toEqual(['follower', 'follower', 'leader']);
  }

  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 's3d-disks-'));
    file = join(folder, 's3d.toml');
    port = await freePortBlock();
    disks = await Promise.all(['a', 'b', 'c', 'd'].map((name) => Disk.mount(join(folder, name))));
    const paths = disks.map(({ path }) => path).join();
    const made = await s3d('init', '-disks', paths, '-port', `${port}`, '-base-path', join(folder, 'data'));
    expect(made.code, made.stderr).toBe(0);
    await start();
    ca = await readFile(join(folder, 'data/certs/ca.pem'));
    const [auth] = parse(await readFile(file, 'utf8'))['auth'] as Record<string, string>[];
    const credentials = {
      accessKeyId: auth!['access_key_id']!,
      secretAccessKey: auth!['secret_access_key']!,
    };
    login = `Basic ${btoa(`${credentials.accessKeyId}:${credentials.secretAccessKey}`)}`;
    client = new S3Client({
      endpoint: server.url,
      region: 'us-east-1',
      forcePathStyle: true,
      maxAttempts: 1,
      credentials,
      requestHandler: { httpsAgent: new Agent({ ca, keepAlive: false }) },
    });
    await client.send(new CreateBucketCommand({ Bucket: 'data' }));
    await use();
  });

  afterAll(async () => {
    server.signal('SIGKILL');
    await Promise.all(disks.map((disk) => disk.close()));
    await server.exit();
    await rm(folder, { recursive: true });
  });

  test('each disk in turn is lost and replaced by one command, without a restart', async () => {
    for (const [at, disk] of disks.entries()) {
      await disk.vanish();
      expect((await health()).verdict).toMatch(/bad|unknown/);
      await use();
      await expect.poll(failed).toEqual(directories(at, 'missing'));
      await use();
      if (at === 0 && (await isOnSystemDisk(folder)))
        expect((await s3d('disk', 'replace', disk.path)).stderr).toContain('no disk is mounted');
      expect(await readdir(disk.path)).toEqual([]);
      await disk.replace();
      await use();
      expect(await readdir(disk.path)).toEqual(['lost+found']);
      const replaced = await s3d('disk', 'replace', disk.path);
      expect(replaced.stdout, replaced.stderr).toContain(`marked ${disk.path}/shards for shard node ${at}`);
      // The first answer that calls the store well must be right.
      await expect.poll(async () => (await health()).verdict, { interval: 20 }).toBe('good');
      expect((await s3d('admin', 'object', 'inspect', 'data', 'object-1')).code).toBe(0);
      await untilWhole();
    }
    await use();
  });

  test('it starts without a disk, says which, and uses it when it returns', async () => {
    const disk = disks[0]!;
    // After SIGKILL, repair would wait half a minute for its lease. A later test begins with a crash.
    await server.kill('SIGTERM');
    await disk.vanish();
    await start();
    expect(server.stdout.join('\n')).toContain(`its disk, ${disk.path}/shards, is missing`);
    await use();
    expect((await admin('/health/ready')).status).toBe(200);
    expect((await admin('/metrics')).text).toContain(`path="${disk.path}/shards"`);
    const report = await s3d('admin', 'health');
    expect([report.code, report.stdout]).toEqual([1, expect.stringContaining(`${disk.path}, is missing`)]);
    expect(report.stdout).toMatch(/^3 of 4 disks online. Reads and writes work. No further disk may fail.\n/);
    expect(report.stdout.match(/^warning: .*(?:missing|lack|down)/gm)).toHaveLength(1);
    expect(await readdir(disk.path)).toEqual([]);
    await disk.restore();
    await untilWhole();
  });

  test.each([
    ['turnReadOnly', 'read-only'],
    ['fail', 'failing'],
  ] as const)('a disk that goes out by %s does so alone, also at a start', async (fault, state) => {
    const disk = disks[1]!;
    await disk[fault]();
    await use();
    await expect.poll(failed).toEqual(directories(1, state));
    expect((await server.kill('SIGTERM')).code).toBe(0);
    await start();
    expect(await failed()).toEqual(directories(1, state));
    await use();
    await disk.restore();
    await untilWhole();
  });

  test('after a crash, a disk with a bad sector in its LevelDB files is left out', async () => {
    await server.kill('SIGKILL');
    const { path } = disks[2]!;
    const files = globSync([`${path}/shards/index/CURRENT`, `${path}/db/state-*/**/CURRENT`]);
    expect(files).toHaveLength(2);
    for (const current of files) {
      await rename(current, `${current}.good`);
      // Reading the start of this file fails with EIO, as a bad sector does.
      await symlink('/proc/self/mem', current);
    }
    await start();
    await expect.poll(failed).toEqual(directories(2, 'failing'));
    await use();
    for (const current of files) await rename(`${current}.good`, current);
    await untilWhole();
  });

  test('requests go on while the disk of the leader hangs', async () => {
    const at = (await health()).replication.findIndex(({ role }) => role === 'leader');
    await disks[at]!.hang();
    await use();
    await expect.poll(failed).toEqual(directories(at, 'hanging'));
    await use();
    await disks[at]!.resume();
    await untilWhole();
  });

  test('the command changes nothing on a disk in use, or on one with other files', async () => {
    const again = await s3d('disk', 'replace', disks[2]!.path);
    expect([again.code, again.stdout]).toEqual([0, expect.stringContaining('has a mark already')]);
    expect((await s3d('disk', 'replace', join(folder, 'e'))).code).toBe(78);
    await rm(join(disks[2]!.path, 'db'), { recursive: true });
    await Promise.all(
      ['stamp.json', 'stamp.copy.json'].map((name) => rm(join(disks[2]!.path, 'shards', name))),
    );
    await writeFile(join(disks[2]!.path, 'shards/letter.txt'), 'not ours');
    const refused = await s3d('disk', 'replace', disks[2]!.path);
    expect([refused.code, refused.stderr]).toEqual([78, expect.stringContaining("isn't empty")]);
    expect(await readdir(disks[2]!.path)).not.toContain('db');
  });

  test('replaced replicas found no new cluster', async () => {
    await server.kill('SIGKILL');
    for (const disk of disks.slice(0, 3)) {
      await disk.replace();
      expect((await s3d('disk', 'replace', join(disk.path, 'db'))).stdout).toContain('marked');
    }
    const starting = ServerProcess.start({
      name: 's3d',
      args: ['-config', file],
      logFile: join(folder, 'log'),
      readyLine: /(waits to be filled by one that belongs to its cluster)|^s3d ready/,
    });
    server = await starting;
    expect(server.stdout.join()).not.toContain('s3d ready');
  });
});
