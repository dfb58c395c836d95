/** A store in one folder survives damage to its metadata, a copy while it runs, and its operator's mistakes. */
import { execFile } from 'node:child_process';
import { cp, readdir, readFile, rm } from 'node:fs/promises';
import type { S3 } from '@aws-sdk/client-s3';
import { expect, test } from 'vitest';
import { flipBit } from '../../backend/filesystem/testing/damage.ts';
import { mapConcurrently } from '../../base/async/concurrently.ts';
import { freePortBlock } from '../../base/testing/free_ports.ts';
import { FolderServer } from '../harness/folder_server.ts';
import { runS3d, s3dOutput } from '../harness/run_s3d.ts';
import { ServerProcess } from '../harness/server_process.ts';

const Bucket = 'photos';
const own = 'data/.s3d.sys';

const numbers = (from: number, to: number): number[] =>
  Array.from({ length: to - from }, (_, at) => from + at);
/** Odd objects are files, and even ones are in the metadata. */
const bodyOf = (number: number): string => `${number},`.padEnd(number % 2 === 0 ? 100 : 5000, 'x');

async function put(s3: S3, some: readonly number[]): Promise<void> {
  await mapConcurrently(some, 4, (at) => s3.putObject({ Bucket, Key: String(at), Body: bodyOf(at) }));
}

/** Returns the objects that don't exist. All others must be right. */
async function absent(s3: S3, some: readonly number[]): Promise<number[]> {
  const found = await mapConcurrently(some, 4, async (at) => {
    try {
      const { Body } = await s3.getObject({ Bucket, Key: String(at) });
      expect(await Body!.transformToString()).toBe(bodyOf(at));
      return [];
    } catch (error) {
      if ((error as Error).name !== 'NoSuchKey') throw error;
      return [at];
    }
  });
  return found.flat();
}

async function filled(count: number): Promise<FolderServer> {
  const server = await FolderServer.create();
  await server.start(['data']);
  await server.client().createBucket({ Bucket });
  await put(server.client(), numbers(0, count));
  return server;
}

async function recover(server: FolderServer, ...flags: string[]): Promise<Record<string, unknown>> {
  const { code, stdout, stderr } = await server.run(
    ['recover', '-disks', 'data', '-yes', '-json', ...flags],
    server.env,
  );
  expect(code, stderr).toBe(0);
  return JSON.parse(stdout) as Record<string, unknown>;
}

test('a start mends both databases after kill -9, and a copy of the running store serves its older objects', async () => {
  await using server = await filled(60);
  expect(await server.run(['admin', 'user', 'add', 'bob', '-account', '123456789012'])).toMatchObject({
    code: 0,
  });
  await server.stop('SIGKILL');
  await flipBit(server.path(own, 'state'), /\.log$/);
  await flipBit(server.path(own, 'users'), /^MANIFEST/, 0.2);
  await server.start(['data']);
  expect(await absent(server.client(), numbers(0, 60))).toEqual([]);
  expect((await server.run(['admin', 'user', 'list'])).stdout).toContain('bob');
  expect(await server.run(['admin', 'health'])).toMatchObject({ code: 0 });

  await put(server.client(), numbers(60, 100));
  const load = put(server.client(), numbers(100, 400));
  // It complains of files that have vanished.
  await new Promise((resolve) => execFile('cp', ['-a', server.path('data'), server.path('copy')], resolve));
  await load;
  await server.start(['copy']);
  expect(await absent(server.client(), numbers(0, 100))).toEqual([]);
});

test('without an archive, a start refuses damage, and recover keeps all that is intact', async () => {
  await using server = await filled(60);
  await server.stop();
  await rm(server.path(own, 'archive.s3d'), { recursive: true });
  await flipBit(server.path(own, 'state'), /\.log$/);
  const refused = await server.refused(['data']);
  expect(refused).toMatchObject({
    code: 78,
    stderr: expect.stringContaining(`recover -disks ${server.path('data')}`) as unknown,
  });
  expect(await recover(server)).toMatchObject({
    source: 'remains',
    set_aside: [server.path(own, 'state/set-aside-1')],
  });

  await server.start(['data']);
  // One record has the PUTs that were under way together.
  expect((await absent(server.client(), numbers(0, 60))).length).toBeLessThanOrEqual(4);
  const health = await server.run(['admin', 'health']);
  expect(health.code).not.toBe(0);
  expect(health.stdout).toMatch(/may be missing[^]*admin audit resume/);
  const files = await readdir(server.path(own, 'fs'), { recursive: true });
  expect(files.filter((name) => /[0-9a-f]{64}/.test(name))).toHaveLength(30);
  expect(await server.run(['admin', 'audit', 'resume'])).toMatchObject({ code: 0 });
  expect(await server.run(['admin', 'health'])).toMatchObject({ code: 0 });
});

test('recover goes back to a moment or a backup, and a copy of the stopped store can be put back', async () => {
  await using server = await filled(10);
  const moment = new Date().toISOString();
  expect(await server.run(['admin', 'user', 'add', 'bob', '-account', '123456789012'])).toMatchObject({
    code: 0,
  });
  await put(server.client(), numbers(10, 14));
  expect(await server.run(['admin', 'db', 'backup', 'one.backup'])).toMatchObject({ code: 0 });
  await put(server.client(), numbers(14, 16));
  expect((await server.run(['recover', '-disks', 'data', '-yes'], server.env)).code).not.toBe(0);
  await server.stop();
  await cp(server.path('data'), server.path('saved'), { recursive: true });

  expect(await recover(server, '-to', moment)).toMatchObject({
    source: 'archive',
    time: moment,
    versions: 10,
  });
  expect((await readFile(server.path(own, 'kept-files.txt'), 'utf8')).trim().split('\n')).toHaveLength(3);
  await server.start(['data']);
  expect(await absent(server.client(), numbers(0, 12))).toEqual([10, 11]);
  expect((await server.run(['admin', 'user', 'list'])).stdout).not.toContain('bob');
  await server.stop();

  const [kept] = (await readFile(server.path(own, 'kept-files.txt'), 'utf8')).split('\n');
  expect(await recover(server, '-backup', 'one.backup')).toMatchObject({
    source: 'backup',
    versions: 14,
    content: 'whole',
  });
  await server.start(['data']);
  expect(await absent(server.client(), numbers(0, 16))).toEqual([14, 15]);
  expect((await server.run(['admin', 'user', 'list'])).stdout).toContain('bob');
  await server.stop();

  await rm(server.path('data'), { recursive: true });
  await cp(server.path('saved'), server.path('data'), { recursive: true });
  await rm(server.path(own, kept!));
  expect(await recover(server)).toMatchObject({
    source: 'state',
    versions: 16,
    unreadable: { count: 1, first: [{ bucket: Bucket, reason: 'its file is missing' }] },
  });
});

test("the advice works for a store of 's3d init'", async () => {
  await using server = await FolderServer.create();
  const launcher = { cwd: server.folder };
  const run = async (): Promise<void> => {
    const started = await ServerProcess.start({
      name: 's3d',
      args: [],
      logFile: server.path('log'),
      ...launcher,
    });
    await started.kill('SIGTERM');
  };
  await s3dOutput(['init', '-port', String(await freePortBlock()), '-yes'], launcher);
  await run();
  await rm(server.path('data/archive.s3d'), { recursive: true });
  await flipBit(server.path('data/state'), /^MANIFEST/, 0.2);
  const { stderr } = await runS3d([], launcher);
  const [advice = ''] = /recover [^']*/.exec(stderr) ?? [];
  expect((await runS3d(advice.split(' '), launcher)).stderr).toContain('add -yes');
  expect(await s3dOutput([...advice.split(' '), '-yes'], launcher)).toContain('Recovered.');
  await run();
});
