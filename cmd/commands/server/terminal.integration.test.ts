import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { expect, onTestFinished, test } from 'vitest';
import { shellQuote } from '../../../base/text/shell_quote.ts';
import { FolderServer, rootKey } from '../../../tests/harness/folder_server.ts';
import { binary } from '../../../tests/harness/server_process.ts';

const patience = { timeout: 100_000, interval: 200 };
const credentials = { ...rootKey, secretAccessKey: 'a password that is long enough' };
const settled =
  '4 of 4 disks online. Reads and writes work. No disk may fail; 4 nodes share one file system, and fail together.';

/** Runs `s3d server` on a pseudo-terminal of util-linux's `script`, until it is ready. */
async function startOnTerminal(server: FolderServer, args: string) {
  const child = spawn('script', ['-qec', `exec ${shellQuote(binary)} server ${args}`, '/dev/null'], {
    cwd: server.folder,
    env: {
      ...process.env,
      ...server.env,
      MINIO_ROOT_PASSWORD: credentials.secretAccessKey,
      S3D_RUNTIME_DIR: server.path('run'),
    },
  });
  onTestFinished(() => void child.kill('SIGKILL'));
  const closed = once(child, 'close');
  let screen = '';
  child.stdout.setEncoding('utf8').on('data', (text: string) => (screen += text.replaceAll('\r', '')));
  await expect.poll(() => screen, patience).toMatch(/^s3d ready .*\n/m);
  return {
    screen: () => screen,
    async [Symbol.asyncDispose]() {
      child.stdin.write('\u0003');
      await closed;
    },
  };
}

test('a terminal gets a few lines, with the sentence of health, and a log in text', async () => {
  await using server = await FolderServer.create();
  await using terminal = await startOnTerminal(server, `--address 127.0.0.1:${server.port} 'd{1...4}'`);
  const lines = terminal.screen().trimEnd().split('\n');
  expect(lines.length, terminal.screen()).toBeLessThanOrEqual(12);
  expect(terminal.screen()).not.toMatch(/^\{|cannot connect|may be missing|nodes? (or|may fail)/m);
  const summary = async () => (await server.run(['admin', 'health'])).stdout.split('\n')[0];
  await expect.poll(summary, patience).toBe(settled);
  // The start waits only a few seconds for the facts, and says so if a slow machine doesn't have them by then.
  const printed = lines.find((line) => line.includes(' online. '));
  if (printed !== settled) expect(printed).toMatch(/is not known yet|says what needs attention/);
  const link = /^console +(\S+)/m.exec(terminal.screen())?.[1] ?? '';
  expect((await fetch(link)).status).toBe(200);

  await server.client(credentials).createBucket({ Bucket: 'photos' });
  await expect.poll(terminal.screen, patience).toMatch(/^\d\d:\d\d:\d\d {2}info {3}bucket changed .*photos/m);
  // What the terminal has left out is still in the log.
  expect((await server.run(['admin', 'logs', '-lines', '1000'])).stdout).toContain('connected');
});

test('with --json, a terminal gets what a pipe gets', async () => {
  await using server = await FolderServer.create();
  await using terminal = await startOnTerminal(server, `--address 127.0.0.1:${server.port} --json data`);
  expect(terminal.screen()).toMatch(/^admin http/m);
  await server.client(credentials).createBucket({ Bucket: 'photos' });
  await expect.poll(terminal.screen, patience).toMatch(/^\{"level":"info".*"bucket changed"\}$/m);
});
