import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { get } from 'node:https';
import { connect } from 'node:net';
import { join } from 'node:path';
import { CreateBucketCommand } from '@aws-sdk/client-s3';
import { expect, onTestFinished, test } from 'vitest';
import { listening } from '../../../cmd/commands/diagnostics/testing/running_command.ts';
import { runCommand } from '../../../cmd/commands/run.ts';
import { hostFiles } from '../../../server/certificates/hosts.ts';
import { putRandom, sha256OfObject } from '../../e2e/clients/objects.ts';
import { awsSdk } from '../../harness/aws_sdk.ts';
import { fakeCores } from '../../harness/fake_cores.ts';
import { logLines } from '../../harness/log_lines.ts';
import { ServerProcess } from '../../harness/server_process.ts';
import { testGateways, testKeys, writeTestConfig, type TestConfig } from '../../harness/test_config.ts';

const preload = join(import.meta.dirname, '../../harness/broken_thread_preload.ts');
/** Over half of the connections that one thread may have. Unlike CPU time, that starts threads on any machine. */
const crowd = 1200;

function launch(config: TestConfig): { name: string; args: string[]; logFile: string } {
  return { name: 'server', args: ['-config', config.file], logFile: join(config.directory, 'log') };
}

/** Keeps a crowd connected until `isDone`. The server closes silent connections after a while. */
async function crowdUntil(port: number, isDone: () => Promise<boolean>): Promise<void> {
  const sockets = new Set<ReturnType<typeof connect>>();
  const fill = async (): Promise<boolean> => {
    while (sockets.size < crowd) {
      const socket = connect(port, '127.0.0.1').resume();
      sockets.add(socket.on('close', () => sockets.delete(socket)).on('error', () => socket.destroy()));
      await once(socket, 'connect');
    }
    return isDone();
  };
  await expect.poll(fill, { timeout: 240_000, interval: 250 }).toBe(true);
  await Promise.all(
    [...sockets].map((socket) => new Promise((closed) => socket.end().once('close', closed))),
  );
}

test.each([
  { backend: 'filesystem', nodes: 0, databases: 0, failsFirst: true },
  { backend: 'distributed', nodes: 3, databases: 3, failsFirst: false },
])('$backend backend: threads come with the load, and lack nothing', { timeout: 400_000 }, async (store) => {
  const config = await writeTestConfig({
    ...store,
    rs: { data: 2, parity: 1 },
    top: `memory = "${store.nodes === 0 ? 1536 : 2200}MiB"`,
    extra: '[encryption]\nat_rest = true\nkey_file = "../keys"',
  });
  onTestFinished(() => config.remove());
  const path = (name: string): string => join(config.directory, name);
  await writeFile(config.file, (await readFile(config.file, 'utf8')).replace(testGateways, ''));
  const keys = [0, 1, 2].map(
    (id) => `[[keys]]\nid = "k${id}"\nkey = "${randomBytes(32).toString('base64')}"`,
  );
  const writeKeys = (active: number): Promise<void> =>
    writeFile(path('keys'), [`active = "k${active}"`, ...keys.slice(0, active + 1)].join('\n'), {
      mode: 0o600,
    });
  await writeKeys(0);
  const server = await ServerProcess.start({
    ...launch(config),
    env: {
      ...(await fakeCores(64, config.directory)),
      NODE_OPTIONS: `--require ${preload}`,
      S3D_TEST_THREAD_FILE: path('thread'),
    },
  });
  onTestFinished(async () => {
    await server.kill('SIGKILL');
  });
  const tasks = `/proc/${server.pid}/task`;
  // A thread may end between the two readings.
  const names = (await readdir(tasks)).map((id) => readFile(`${tasks}/${id}/comm`, 'utf8').catch(() => ''));
  expect((await Promise.all(names)).filter((name) => /^(?:gateway|disks|db)-/.test(name))).toEqual([]);
  const [, residentKib] = /VmRSS:\s+(\d+)/.exec(await readFile(`/proc/${server.pid}/status`, 'utf8')) ?? [];
  expect(Number(residentKib) / 1024).toBeLessThan(400);

  const logged = async (text: string) =>
    (await logLines(path('log'))).filter((line) => JSON.stringify(line).includes(text));
  const caFile = join(config.basePath, 'certs/ca.pem');
  // Each client keeps one connection.
  const client = () => awsSdk({ url: server.url, caFile, keys: testKeys, attempts: 1 });
  const clients = Array.from({ length: 8 }, client);
  const putAll = (name: string, sizeBytes = 100_000): Promise<string[]> =>
    Promise.all(clients.map((s3, at) => putRandom(s3, { bucket: 'late', key: `${name}-${at}`, sizeBytes })));
  const readAll = (name: string): Promise<string[]> =>
    Promise.all(clients.map((s3, at) => sha256OfObject(s3, { bucket: 'late', key: `${name}-${at}` })));
  await client().send(new CreateBucketCommand({ Bucket: 'late' }));
  await writeKeys(1);
  server.signal('SIGHUP');
  await expect.poll(() => logged('keyring reloaded')).toHaveLength(1);
  const early = await putAll('early');
  const admin = (line: string): string[] => ['admin', ...line.split(' '), '-config', config.file];
  const quiet = { env: {}, stdout: { write: () => true }, stderr: process.stderr };
  expect(await runCommand(admin('config set objects.max_object_size 200KiB'), quiet)).toBe(0);
  const trace = await listening(admin(`trace -bucket late -prefix moved- -count ${clients.length}`));

  // Without a SIGHUP, what happens to the files must not concern any thread.
  await rm(path('keys'));
  await rm(hostFiles(join(config.basePath, 'certs'), '127.0.0.1').keyFile);
  if (store.failsFirst) await writeFile(path('thread'), 'crash');
  await crowdUntil(config.port, async () => (await logged('more threads serve S3')).length > 0);
  expect(await logged('could not start another thread')).toHaveLength(store.failsFirst ? 1 : 0);

  // These answers end the connections to the main thread.
  expect(await readAll('early')).toEqual(early);
  const moved = await putAll('moved');
  await expect.poll(() => logged('moved-')).toHaveLength(clients.length);
  const threads = new Set((await logged('moved-')).map(({ thread }) => thread));
  expect(threads).not.toContain(undefined);
  expect(threads.size).toBeGreaterThan(1);
  expect(await trace.code).toBe(0);
  expect([await readAll('early'), await readAll('moved')]).toEqual([early, moved]);
  await expect(
    putRandom(client(), { bucket: 'late', key: 'large', sizeBytes: 210_000 }),
  ).rejects.toMatchObject({ name: 'EntityTooLarge' });
  await writeKeys(2);
  server.signal('SIGHUP');
  await expect.poll(async () => (await logged('"active":"k2"')).length).toBeGreaterThan(threads.size);
  expect(await server.kill('SIGTERM')).toEqual({ code: 0, signal: null });
});

test('a process with threads is ready only when its S3 port is open', async () => {
  const config = await writeTestConfig({ nodes: 0, databases: 0, top: 'gateways = 2' });
  onTestFinished(() => config.remove());
  const server = ServerProcess.spawn(launch(config));
  onTestFinished(async () => {
    await server.kill('SIGKILL');
  });
  const status = (port: number, path: string): Promise<number | undefined> =>
    new Promise((resolve, reject) => {
      const options = { host: '127.0.0.1', port, path, rejectUnauthorized: false, agent: false };
      get(options, (answer) => resolve(answer.resume().statusCode)).on('error', reject);
    });
  await expect.poll(() => status(config.port + 1000, '/health/ready'), { timeout: 100_000 }).toBe(200);
  expect(await status(config.port, '/minio/health/ready')).toBe(200);
});
