import { cp, mkdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { PowerLoss } from '../../base/files/testing/power_loss.ts';
import { ServerProcess } from '../../tests/harness/server_process.ts';
import { testRegion, writeTestConfig, type TestConfig } from '../../tests/harness/test_config.ts';
import { runInProcess } from './testing/run_in_process.ts';

let config: TestConfig;
let server: ServerProcess;

beforeAll(async () => {
  config = await writeTestConfig({ nodes: 5, databases: 1, top: 'backend = "distributed"' });
  server = await ServerProcess.start({
    name: 's3d',
    args: ['-config', config.file],
    logFile: join(config.directory, 'log'),
  });
});
afterAll(async () => {
  await server.kill('SIGKILL');
  await config.remove();
});

/** Runs a command that writes `file` below `folder`, and expects that a power loss directly after it leaves the file. */
async function expectDurable(
  args: string[],
  { folder, file }: { folder: string; file: string },
): Promise<void> {
  await mkdir(folder, { recursive: true });
  const loss = await PowerLoss.watch(folder);
  const { code, output } = await runInProcess(args).finally(() => loss.stop());
  expect(code, output).toBe(0);
  await loss.copy(`${folder}.left`);
  expect(await readFile(join(`${folder}.left`, file))).toEqual(await readFile(join(folder, file)));
}

test('join leaves its config on the disk', async () => {
  const folder = join(config.directory, 'join');
  const node = ['-node', '7', '-address', `127.0.0.1:${config.port + 47}`, '-region', testRegion];
  const paths = ['-base-path', config.basePath, '-config', join(folder, 'made')];
  await expectDurable(['join', `https://127.0.0.1:${config.port + 1000}`, ...node, ...paths], {
    folder,
    file: 'made',
  });
});

test('certs bundle leaves its keys on the disk', async () => {
  const folder = join(config.directory, 'bundle');
  for (const name of ['certs', 'cluster.secret'])
    await cp(join(config.basePath, name), join(folder, name), { recursive: true });
  const args = ['certs', 'bundle', '127.0.0.1', '-config', config.file, '-base-path', folder];
  await expectDurable(args, { folder, file: 'bundles/127.0.0.1/certs/127.0.0.1.key' });
});

test.each(['user export', 'diagnose', 'db backup'])(
  'admin %s leaves its file on the disk',
  async (command) => {
    const folder = join(config.directory, command);
    await expectDurable(['admin', ...command.split(' '), join(folder, 'made'), '-config', config.file], {
      folder,
      file: 'made',
    });
  },
);
