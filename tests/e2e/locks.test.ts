import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { freePorts } from '../../base/testing/free_ports.ts';
import { holdLock, openFilesystemBackend, RestLocks, type RestLocksOptions } from '../../index.ts';
import { runS3d } from '../harness/run_s3d.ts';
import { binary, ServerProcess } from '../harness/server_process.ts';
import { otherKeys, testKeys, testRegion, writeTestConfig, type TestConfig } from '../harness/test_config.ts';

let config: TestConfig;
let server: ServerProcess;
let access: RestLocksOptions;
let locks: RestLocks;

beforeAll(async () => {
  config = await writeTestConfig({ nodes: 0, databases: 0 });
  server = await ServerProcess.start({
    name: 'store',
    args: ['-config', config.file],
    logFile: join(config.directory, 'server.log'),
  });
  const ca = await readFile(join(config.basePath, 'certs/ca.pem'));
  access = { urls: [`https://127.0.0.1:${config.port + 1000}`], ca, region: testRegion, ...testKeys };
  locks = new RestLocks(access);
});

afterAll(async () => {
  await server.kill('SIGKILL');
  await config.remove();
});

const eventually = (read: () => unknown) => expect.poll(read, { timeout: 120_000, interval: 100 });
const argsOf = (words: string): string[] => ['admin', 'lock', '-config', config.file, ...words.split(' ')];

/** Starts `lock run` with a script. `closed` resolves only when every process that shares its output has ended. */
function start(words: string, script: string) {
  const args = [...argsOf(`run ${words} -- sh -c`), script];
  const child = spawn(binary, args, {
    stdio: ['ignore', 'pipe', 'ignore'],
  });
  onTestFinished(() => void child.kill('SIGKILL'));
  let output = '';
  child.stdout.on('data', (piece) => (output += String(piece)));
  return { child, output: () => output, closed: once(child, 'close') };
}

it('waits for the lock, and passes on token, arguments and exit code', async () => {
  const first = await holdLock(locks, { name: 'job', owner: 'first' });
  const second = runS3d([
    ...argsOf('run job -- sh -c'),
    'echo $S3D_LOCK_TOKEN $S3D_LOCK_NAME $0; exit 7',
    '-h',
  ]);
  await eventually(async () => (await locks.get('job')).waiters).toHaveLength(1);
  expect(await runS3d(argsOf('run job -wait 0s -- echo ran'))).toMatchObject({ code: 75, stdout: '' });
  expect((await runS3d(argsOf('list'))).stdout).toBe(
    `job  token ${first.token}  ttl 30s  owner "first"  1 waiting\n`,
  );
  await first.release();
  const { code, stdout } = await second;
  expect(code).toBe(7);
  expect(stdout).toMatch(/^\d+ job -h\n$/);
  expect(parseInt(stdout)).toBeGreaterThan(first.token);
  expect((await locks.get('job')).holder).toBeUndefined();
});

it('forwards signals to the command, and leaves the queue on a signal', async () => {
  const holder = start('signals', 'trap "exit 9" TERM; echo ready; sleep 600 & wait');
  await eventually(holder.output).toBe('ready\n');
  const waiter = start('signals', 'true');
  await eventually(async () => (await locks.get('signals')).waiters).toHaveLength(1);
  waiter.child.kill('SIGINT');
  expect(await waiter.closed).toEqual([130, null]);
  holder.child.kill('SIGTERM');
  expect(await holder.closed).toEqual([9, null]);
  expect(await locks.get('signals')).toMatchObject({ holder: undefined, waiters: [] });
});

it('kills a command that ignores SIGTERM when the store stops answering', async () => {
  const holder = start('cut -ttl 4s', 'trap "" TERM; echo $$; sleep 600 & wait');
  await eventually(holder.output).toMatch(/^\d+\n/);
  const exists = (): boolean => {
    try {
      return process.kill(Number(holder.output()), 0);
    } catch {
      return false;
    }
  };
  server.signal('SIGSTOP');
  try {
    await eventually(exists).toBe(false);
  } finally {
    server.signal('SIGCONT');
  }
  expect(await holder.closed).toEqual([69, null]);
});

it('ends the command when it is killed itself, and an operator can release its lock', async () => {
  const script = 'trap "echo $S3D_LOCK_TOKEN" USR2; echo ready; while :; do sleep 600 & wait; done';
  const holder = start('killed -ttl 10m', script);
  await eventually(holder.output).toBe('ready\n');
  // The command starts before its watchdog learns of it. Signals are forwarded only after that.
  holder.child.kill('SIGUSR2');
  await eventually(holder.output).toMatch(/^ready\n\d+\n/);
  holder.child.kill('SIGKILL');
  expect(await holder.closed).toEqual([null, 'SIGKILL']);
  const [, token = ''] = holder.output().split('\n');
  expect((await runS3d(argsOf(`release killed ${token}`))).stdout).toBe('lock killed is released\n');
});

it.each([
  ['run bad -ttl soon -- true', 78, "-ttl expects a duration such as 30s, got 'soon'"],
  ['run bad -ttl 2h -- true', 78, 'from 1000 to 3600000'],
  ['run bad true', 78, '-- COMMAND [ARGUMENT...] is missing'],
  ['run bad -- ./no-such-program', 127, 'no-such-program'],
])('leaves no lock behind after: %s', async (words, code, message) => {
  const finished = await runS3d(argsOf(words));
  expect(finished.stderr).toContain(message);
  expect(finished.code).toBe(code);
  expect((await locks.get('bad')).holder).toBeUndefined();
});

it('admits only administrators, and asks the next server if one is down', async () => {
  await expect(new RestLocks({ ...access, ...otherKeys }).acquire('door', {})).rejects.toThrow(
    'not an administrator',
  );
  const urls = [...(await freePorts(1)).map((port) => `https://127.0.0.1:${port}`), ...access.urls];
  expect(await new RestLocks({ ...access, urls }).acquire('door', { owner: 'me' })).toMatchObject({
    owner: 'me',
  });
});

it('offers locks to programs that use the library', async () => {
  const backend = await openFilesystemBackend({
    basePath: join(config.directory, 'library'),
    region: testRegion,
  });
  onTestFinished(() => backend.close());
  {
    await using lock = await holdLock(backend.locks, { name: 'report' });
    expect((await backend.locks.get('report')).holder?.token).toBe(lock.token);
  }
  expect((await backend.locks.list()).locks).toEqual([]);
});
