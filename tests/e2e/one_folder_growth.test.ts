import { randomBytes } from 'node:crypto';
import { appendFile, cp, mkdir, readdir, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { S3 } from '@aws-sdk/client-s3';
import { expect, onTestFinished, test } from 'vitest';
import { canMountDisks, Disk } from '../harness/disks.ts';
import { FolderServer } from '../harness/folder_server.ts';
import { ServerProcess } from '../harness/server_process.ts';

const Bucket = 'photos';
const patience = { timeout: 200_000, interval: 1000 };
const quickly = '[gc]\ndelay = "2s"\nepoch = "4s"\n';

/** Stores objects of each kind that a file can hold, and returns the check that they are all as they were. */
async function fill(s3: S3): Promise<(s3: S3) => Promise<void>> {
  await s3.createBucket({ Bucket, ObjectLockEnabledForBucket: true });
  const bodies = new Map<string | undefined, Buffer>();
  const lock = { ObjectLockMode: 'COMPLIANCE', ObjectLockRetainUntilDate: new Date('2099-01-01') } as const;
  const kinds = [{}, {}, lock, { ServerSideEncryption: 'AES256' }] as const;
  for (const [at, size] of [0, 100, 5000, 70_000, 300_000, 2_500_000, 9000, 20_000].entries()) {
    const Body = randomBytes(size);
    const { VersionId } = await s3.putObject({ Bucket, Key: `key-${at % 5}`, Body, ...kinds[at % 4] });
    bodies.set(VersionId, Body);
  }
  const { UploadId } = await s3.createMultipartUpload({ Bucket, Key: 'parts' });
  const parts = [randomBytes(5 * 1024 ** 2), randomBytes(10_000)];
  const Parts = [];
  for (const [at, Body] of parts.entries()) {
    const { ETag } = await s3.uploadPart({ Bucket, Key: 'parts', UploadId, PartNumber: at + 1, Body });
    Parts.push({ ETag, PartNumber: at + 1 });
  }
  const done = await s3.completeMultipartUpload({
    Bucket,
    Key: 'parts',
    UploadId,
    MultipartUpload: { Parts },
  });
  bodies.set(done.VersionId, Buffer.concat(parts));
  const look = async (client: S3) => {
    const { Versions = [] } = await client.listObjectVersions({ Bucket });
    const seen = [];
    for (const version of Versions) {
      const { Key, VersionId } = version;
      const { Body, $metadata: _, ...headers } = await client.getObject({ Bucket, Key, VersionId });
      expect(bodies.get(VersionId)?.equals(await Body!.transformToByteArray())).toBe(true);
      seen.push({ version, headers });
    }
    return seen;
  };
  const before = await look(s3);
  expect(before).toHaveLength(bodies.size);
  return async (client) => expect(await look(client)).toEqual(before);
}

async function contentFiles(folder: string): Promise<string[]> {
  return (await readdir(join(folder, 'fs'), { recursive: true })).filter((name) => /[0-9a-f]{64}/.test(name));
}

async function succeed(server: FolderServer, ...args: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await server.run(args);
  expect(code, stdout + stderr).toBe(0);
  return stdout;
}

async function untilProtected(server: FolderServer): Promise<void> {
  const health = async () => {
    const { code, stdout } = await server.run(['admin', 'health']);
    return `${stdout} exit ${code}`;
  };
  await expect.poll(health, patience).toMatch(/may fail now: 1 without a stop.* exit 0$/s);
}

async function mountDisks(server: FolderServer, names: readonly string[]): Promise<Disk[]> {
  const disks = await Promise.all(names.map((name) => Disk.mount(server.path(name))));
  onTestFinished(async () => {
    await server.stop('SIGKILL');
    for (const disk of disks) await disk.close();
    await server[Symbol.asyncDispose]();
  });
  return disks;
}

test.skipIf(!canMountDisks)(
  'one folder becomes four disks by its line, also after a crash, and then outlives that folder',
  async () => {
    const server = await FolderServer.create();
    const [first] = await mountDisks(server, ['d1', 'd2', 'd3', 'd4']);
    // The epochs keep their length, so those of the killed process would expire only after 45 minutes.
    await writeFile(server.path('extra.toml'), '[gc]\ndelay = "2s"\n');
    server.env = { ...server.env, S3D_EXTRA_CONFIG: server.path('extra.toml') };
    await server.start(['d1']);
    const check = await fill(server.client());
    await succeed(server, 'admin', 'user', 'add', 'bob', '-account', '123456789012');
    await succeed(server, 'admin', 'jobs', 'pause', 'gc');
    const usage = await succeed(server, 'admin', 'bucket', 'list');
    expect(usage).toMatch(/ 9 +[\d.]+ MiB/);

    expect(await server.start(['d{1...4}'])).toContain('converting the metadata');
    await check(server.client());
    const early = await server.run(['admin', 'health']);
    expect([early.code, early.stdout]).toEqual([1, expect.stringContaining('may still have no parity')]);
    await server.stop('SIGKILL');

    expect(await server.start(['d{1...4}'])).not.toContain('converting');
    await succeed(server, 'admin', 'jobs', 'resume', 'gc');
    const ended = new AbortController();
    const reading = (async () => {
      while (!ended.signal.aborted) await check(server.client());
    })();
    await Promise.all([reading, untilProtected(server).finally(() => ended.abort())]);
    await expect.poll(() => contentFiles(server.path('d1/.s3d.sys')), patience).toEqual([]);

    await server.stop('SIGKILL');
    await first!.replace();
    await server.start(['d{1...4}']);
    await check(server.client());
    expect(await succeed(server, 'admin', 'user', 'list')).toContain('bob');
    expect(await succeed(server, 'admin', 'bucket', 'list')).toBe(usage);
  },
  400_000,
);

test.skipIf(!canMountDisks)(
  'a folder that is full gets room by the disks of disk add, without waiting for the delay',
  async () => {
    const server = await FolderServer.create();
    const [first] = await mountDisks(server, ['d1', 'd2', 'd3', 'd4']);
    await writeFile(server.path('extra.toml'), '[gc]\nepoch = "4s"\n');
    server.env = { ...server.env, S3D_EXTRA_CONFIG: server.path('extra.toml') };
    await server.start(['d1']);
    const check = await fill(server.client());
    await first!.fill(100 * 1024 ** 2);
    expect(await succeed(server, 'disk', 'add', 'd2', 'd3', 'd4')).toContain('restart s3d');

    await server.start(['d1']);
    await check(server.client());
    await expect.poll(() => contentFiles(server.path('d1/.s3d.sys')), patience).toEqual([]);
    // Until the database on the full disk has handed its leadership to a new one, only deletions are accepted.
    await expect.poll(() => server.client().createBucket({ Bucket: 'new' }), patience).toBeDefined();
    await server.client().putObject({ Bucket: 'new', Key: 'key', Body: randomBytes(100_000) });
    await first!.empty();
    await untilProtected(server);
    await check(server.client());
  },
  400_000,
);

test('one folder does not grow while its backups or audit entries would end up in a temporary folder', async () => {
  await using server = await FolderServer.create();
  const extra =
    '[backup]\npath = "backups"\n[[audit_webhooks]]\nname = "a"\nurl = "http://127.0.0.1:1"\nqueue_dir = "queue"\n';
  await writeFile(server.path('extra.toml'), extra);
  server.env = { ...server.env, S3D_EXTRA_CONFIG: server.path('extra.toml') };
  await server.start(['d1']);
  await mkdir(server.path('d2'));
  await succeed(server, 'disk', 'add', 'd2', '-system-disk');
  await server.stop();
  const { stderr } = await server.refused(['d1']);
  expect(stderr).toMatch(
    /extra.toml: backup.path: .* write the path in full.*\n.*extra.toml: audit_webhooks.queue_dir/,
  );
  expect(await readdir(server.path('d2'), { recursive: true })).not.toContain('.s3d.sys/shards');
});

test('a store of plain init grows by one command, unless it serves a directory', async () => {
  await using server = await FolderServer.create();
  await succeed(server, 'init', '-port', String(server.port), '-yes');
  const file = server.path('config/server.toml');
  await writeFile(file, `tls = false\n${await readFile(file, 'utf8')}\n${quickly}`);
  const config = await readFile(file, 'utf8');
  const [, accessKeyId = '', secretAccessKey = ''] =
    /access_key_id = "(.+)"\nsecret_access_key = "(.+)"/.exec(config) ?? [];
  const client = () => server.client({ accessKeyId, secretAccessKey });
  let running: ServerProcess | undefined;
  const restart = async () => {
    await running?.kill('SIGTERM');
    running = await ServerProcess.start({
      name: 's3d',
      args: [],
      cwd: server.folder,
      logFile: server.path('log'),
    });
    return running.stdout.join('\n');
  };
  try {
    await restart();
    const check = await fill(client());
    for (const name of ['b', 'c', 'd', 'site']) await mkdir(server.path(name));
    await appendFile(file, `[[buckets]]\nname = "site"\npathname = "${server.path('site')}"\n`);
    expect((await server.run(['disk', 'add', 'b', '-system-disk'])).stderr).toContain(
      "bucket 'site' serves the directory",
    );
    await writeFile(file, config);
    expect((await server.run(['disk', 'add', 'b', 'typo', '-system-disk'])).stderr).toContain(
      'typo is no folder',
    );
    await succeed(server, 'disk', 'add', 'b', 'c', 'd', '-system-disk');
    expect(await server.run(['admin', 'health'])).toMatchObject({
      code: 1,
      stdout: expect.stringContaining('have not joined yet') as string,
    });

    await rm(server.path('d'), { recursive: true });
    expect(await restart()).toContain("the disks of 's3d disk add' are not added");
    await mkdir(server.path('d'));
    await succeed(server, 'admin', 'jobs', 'pause', 'gc');
    await running?.kill('SIGTERM');
    await cp(server.path('data'), server.path('snapshot'), { recursive: true });
    expect(await restart()).toContain('converting the metadata');
    await check(client());
    await succeed(server, 'admin', 'jobs', 'resume', 'gc');
    await expect.poll(() => succeed(server, 'admin', 'code', 'status'), patience).toMatch(/2\+2.*done/s);
    await expect.poll(() => contentFiles(server.path('data')), patience).toEqual([]);
    expect(await readFile(file, 'utf8')).toBe(config);
    expect(await readdir(server.path('data'))).not.toContain('new-disks.json');
    expect((await server.run(['admin', 'health'])).stdout).toContain("has this host's secrets");

    await writeFile(server.path('secret'), secretAccessKey, { mode: 0o600 });
    await running?.kill('SIGTERM');
    await rm(server.path('data'), { recursive: true });
    expect((await server.run([])).stderr).toContain('it had one with further disks');
    await cp(server.path('snapshot'), server.path('data'), { recursive: true });
    expect((await server.run([])).stderr).toContain('a copy from before the store grew');
    for (const name of ['b', 'c', 'd']) await rename(server.path(name), server.path(`late-${name}`));
    expect((await server.run([])).stderr).toContain('so it is unknown whether');
    for (const name of ['b', 'c', 'd']) await rename(server.path(`late-${name}`), server.path(name));
    await rm(server.path('data'), { recursive: true });
    await succeed(server, 'recover', '-disks', 'b,c,d', '-secret-file', 'secret', '-yes');
    await restart();
    await check(client());
  } finally {
    await running?.kill('SIGKILL');
  }
}, 400_000);
