import { readFileSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { runS3d } from '../tests/harness/run_s3d.ts';
import { ServerProcess } from '../tests/harness/server_process.ts';
import { writeTestConfig } from '../tests/harness/test_config.ts';

const bundle = process.env['S3D_TEST_BUNDLE']!;

const small = { nodes: 0, databases: 0 };
const threaded = { nodes: 3, databases: 1, rs: { data: 2, parity: 1 }, top: 'gateways = 2' };

test.each([
  { name: 'the bundle, with threads', store: threaded, env: {}, entry: `${bundle}/s3d.js` },
  { name: 'the sources, with threads', store: threaded, env: { S3D_TEST_BUNDLE: '' } },
  { name: 'the sources if a module is preloaded', env: { NODE_OPTIONS: '--import=node:os' } },
  { name: "the sources despite another checkout's bundle", env: { S3D_TEST_BUNDLE: '/other' } },
])('a server starts from $name', async ({ store = small, env, entry = 'cmd/s3d.ts' }) => {
  const config = await writeTestConfig(store);
  onTestFinished(() => config.remove());
  const server = await ServerProcess.start({
    name: 'server',
    args: ['-backend', store === small ? 'filesystem' : 'distributed', '-config', config.file],
    env,
    logFile: join(config.directory, 'server.log'),
  });
  expect(readFileSync(`/proc/${server.pid}/cmdline`, 'utf8')).toContain(`${entry}\0`);
  expect(await server.kill('SIGTERM')).toEqual({ code: 0, signal: null });
});

test('a stack trace of the bundle names the file and line of the source', async () => {
  const config = await writeTestConfig({ nodes: 0, databases: 0 });
  onTestFinished(() => config.remove());
  // Node.js loads this first. The program's first use of its arguments then throws an error that it doesn't expect.
  const preload = join(config.directory, 'broken.cjs');
  await writeFile(preload, 'process.argv.slice = () => undefined;');
  const { stderr } = await runS3d([], { env: { NODE_OPTIONS: `--require=${preload}` } });
  const line = Number(/cmd\/s3d\.ts:(\d+)/.exec(stderr)?.[1]);
  expect(readFileSync('cmd/s3d.ts', 'utf8').split('\n')[line - 1], stderr).toContain('(argv, process.env);');
});
