import { randomBytes } from 'node:crypto';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { Agent } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { CreateBucketCommand, GetObjectCommand, PutObjectCommand, S3Client } from '@aws-sdk/client-s3';
import { expect, onTestFinished, test } from 'vitest';
import type { Health } from '../../admin/cluster/api.ts';
import { freePortBlock } from '../../base/testing/free_ports.ts';
import { sleep } from '../../base/time/clock.ts';
import { loadConfig } from '../../server/config/load.ts';
import { canMountDisks, Disk } from '../harness/disks.ts';
import { rawRequest } from '../harness/raw_request.ts';
import { s3dOutput } from '../harness/run_s3d.ts';
import { ServerProcess } from '../harness/server_process.ts';

/** Writes and reads without retries, and keeps what was acknowledged and what failed. */
class Load {
  readonly objects = new Map<string, Buffer>();
  readonly failures: string[] = [];
  readonly #client: S3Client;

  constructor(client: S3Client) {
    this.#client = client;
  }

  async during(work: () => Promise<void>, { writes }: { readonly writes: boolean }): Promise<void> {
    const done = new AbortController();
    const repeat = async (request: () => Promise<void>): Promise<void> => {
      while (!done.signal.aborted) {
        await request().catch((error: unknown) => this.failures.push(String(error)));
        await sleep(50);
      }
    };
    const running = [
      repeat(() => this.read(`${Math.floor(Math.random() * this.objects.size)}`)),
      ...(writes ? [repeat(() => this.write())] : []),
    ];
    await work().finally(() => done.abort());
    await Promise.all(running);
  }

  async write(): Promise<void> {
    const [Key, Body] = [`${this.objects.size}`, randomBytes(this.objects.size % 2 === 0 ? 50_000 : 100)];
    await this.#client.send(new PutObjectCommand({ Bucket: 'data', Key, Body }));
    this.objects.set(Key, Body);
  }

  async read(Key: string): Promise<void> {
    const { Body } = await this.#client.send(new GetObjectCommand({ Bucket: 'data', Key }));
    expect(this.objects.get(Key)?.equals(await Body!.transformToByteArray()), Key).toBe(true);
  }
}

test.skipIf(!canMountDisks)(
  'four of twelve disks die one after another, each with the leader (needs root)',
  async () => {
    const folder = await mkdtemp(join(tmpdir(), 's3d-moves-'));
    onTestFinished(() => rm(folder, { recursive: true }));
    const disks = await Promise.all(Array.from({ length: 12 }, (_, at) => Disk.mount(join(folder, `${at}`))));
    onTestFinished(async () => {
      await Promise.all(disks.map((disk) => disk.close()));
    });
    const [file, port] = [join(folder, 's3d.toml'), await freePortBlock()];
    const s3d = (...args: string[]): Promise<string> => s3dOutput([...args, '-config', file]);
    const paths = disks.map(({ path }) => path).join();
    await s3d(
      'init',
      '-disks',
      paths,
      '-databases',
      '3',
      '-port',
      `${port}`,
      '-base-path',
      join(folder, 'data'),
    );
    await writeFile(file, (await readFile(file, 'utf8')).replace('[metadata]', '$&\nmove_after = "1s"'));
    const start = (): Promise<ServerProcess> =>
      ServerProcess.start({ name: 's3d', args: ['-config', file], logFile: join(folder, 'log') });
    let server = await start();
    onTestFinished(async () => {
      await server.kill('SIGKILL');
    });
    const ca = await readFile(join(folder, 'data/certs/ca.pem'));
    const { access_key_id: accessKeyId, secret_access_key: secretAccessKey } = (await loadConfig(file))
      .auth[0]!;
    const client = new S3Client({
      endpoint: server.url,
      region: 'us-east-1',
      forcePathStyle: true,
      maxAttempts: 1,
      credentials: { accessKeyId, secretAccessKey },
      requestHandler: { httpsAgent: new Agent({ ca, keepAlive: false }) },
    });
    const replicas = async (): Promise<NonNullable<Health['replication']>> => {
      const unsigned = { authorization: `Basic ${btoa(`${accessKeyId}:${secretAccessKey}`)}` };
      const admin = { host: '127.0.0.1', port: port + 1000, ca };
      const { text } = await rawRequest(admin, { target: '/health', isAnonymous: true, unsigned });
      return (JSON.parse(text) as Health).replication ?? [];
    };
    const untilVoters = (count: number): Promise<void> =>
      expect
        .poll(async () => (await replicas()).map(({ role }) => role).sort(), { interval: 300 })
        .toEqual([...Array<string>(count - 1).fill('follower'), 'leader']);
    const diskOf = async (id: number): Promise<Disk> => {
      const db = (await loadConfig(file)).db.find((one) => one.id === id)!;
      return disks.find(({ path }) => db.path.startsWith(`${path}/`))!;
    };
    await client.send(new CreateBucketCommand({ Bucket: 'data' }));
    const load = new Load(client);
    await load.write();
    await untilVoters(3);

    const dead: Disk[] = [];
    for (const fault of ['vanish', 'fail', 'turnReadOnly', 'vanish'] as const) {
      const loseLeader = async (): Promise<void> => {
        const { id } = (await replicas()).find(({ role }) => role === 'leader')!;
        const disk = await diskOf(id);
        dead.push(disk);
        await disk[fault]();
        await expect.poll(async () => (await diskOf(id)).path, { interval: 300 }).not.toBe(disk.path);
        await untilVoters(3);
      };
      // A write needs nine disks.
      await load.during(loseLeader, { writes: dead.length < 3 });
    }
    expect(load.failures).toEqual([]);
    for (const key of load.objects.keys()) await load.read(key);

    // Added replicas survive a crash too, and the old ones on the disks that return do no harm.
    await s3d('admin', 'config', 'set', 'metadata.replicas=5');
    await untilVoters(5);
    await server.kill('SIGKILL');
    await Promise.all(dead.map((disk) => disk.restore()));
    server = await start();
    await untilVoters(5);
    await s3d('admin', 'db', 'transfer', '5');
    await s3d('admin', 'db', 'transfer', '4');
    await load.read(`${load.objects.size - 1}`);
    await load.write();
  },
);
