import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdir, mkdtemp, readdir, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, onTestFinished, test } from 'vitest';
import { shellQuote } from '../../../server/config/command_line.ts';
import { loadConfig } from '../../../server/config/load.ts';
import { binary } from '../../harness/server_process.ts';

const controlC = '\u0003';
const controlD = '\u0004';

let folder: string;
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 's3d-init-'));
});
afterEach(() => rm(folder, { recursive: true }));

/** Runs `s3d init` on a pseudo-terminal of util-linux's `script`, and types each answer once its question is shown. */
async function initOnTerminal(
  args: string,
  dialogue: readonly (readonly [question: string, keys: string])[],
): Promise<{ readonly code: unknown; readonly screen: string }> {
  const child = spawn('script', ['-qec', `exec ${shellQuote(binary)} init ${args}`, '/dev/null'], {
    cwd: folder,
  });
  onTestFinished(() => void child.kill('SIGKILL'));
  const closed = once(child, 'close');
  let screen = '';
  child.stdout.setEncoding('utf8').on('data', (text: string) => (screen += text));
  let answered = 0;
  for (const [question, keys] of dialogue) {
    await expect.poll(() => screen.slice(answered)).toContain(question);
    answered = screen.length;
    child.stdin.write(keys);
  }
  const [code] = (await closed) as unknown[];
  return { code, screen };
}

test('init asks for what no flag says, and again after a wrong answer', async () => {
  const { code, screen } = await initOnTerminal('-port 9000', [
    ['Hosts of the cluster', 'a,b\n'],
    ['Hosts of the cluster', 'a, b, c, d, e\n'],
    ['Mount points', '/mnt/a,/mnt/b\n'],
    ['parity shards [3+2]: ', '6+4\n'],
    ['that of two [5]: ', '\n'],
  ]);
  expect([code, screen]).toEqual([0, expect.stringContaining('needs at least 3 hosts')]);
  const { rs, nodes, db, port } = await loadConfig(join(folder, 'cluster.toml'));
  expect([rs, nodes.length, db.length, port]).toEqual([{ data: 6, parity: 4 }, 10, 5, 9000]);
});

test('without hosts, it asks for the settings of one machine', async () => {
  const { code } = await initOnTerminal('', [
    ['only this machine): ', '\n'],
    ['in one folder): ', '\n'],
    ['[127.0.0.1]: ', '0.0.0.0\n'],
    ['[8443]: ', 'https\n'],
    ['[8443]: ', '9000\n'],
    ['[data]: ', '~/store\n'],
    ['[data]: ', 'store\n'],
  ]);
  expect(code).toBe(0);
  expect(await loadConfig(join(folder, 'config/server.toml'))).toMatchObject({
    backend: 'filesystem',
    host: '0.0.0.0',
    port: 9000,
    base_path: join(folder, 'store'),
  });
});

test('with the disks of this machine, it asks for the code and not for the backend', async () => {
  await Promise.all(['a', 'b', 'c'].map((name) => mkdir(join(folder, name))));
  const { code, screen } = await initOnTerminal('-host ::1 -port 9000', [
    ['only this machine): ', '\n'],
    ['in one folder): ', 'a,b,x\n'],
    ['in one folder): ', 'a,b,c\n'],
    ['[1+2]: ', '2+1\n'],
    ['[data]: ', '\n'],
  ]);
  expect([code, screen]).toEqual([0, expect.stringContaining("x doesn't exist")]);
  expect((await loadConfig(join(folder, 'config/server.toml'))).rs).toEqual({ data: 2, parity: 1 });
});

test.each(['-yes', '-json', '< /dev/null'])('with %s it asks nothing', async (args) => {
  expect(await initOnTerminal(args, [])).toMatchObject({ code: 0 });
  expect(await readdir(join(folder, 'config'))).toEqual(['server.toml']);
});

test.each([
  ['Ctrl-C', controlC, 130],
  ['Ctrl-D', controlD, 78],
])('%s ends it, and nothing is made', async (_name, keys, code) => {
  expect(await initOnTerminal('-hosts a,b,c', [['Mount points', keys]])).toMatchObject({ code });
  expect(await readdir(folder)).toEqual([]);
});
