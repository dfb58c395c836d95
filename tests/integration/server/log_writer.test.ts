import { execFileSync, spawn } from 'node:child_process';
import { closeSync, openSync, readFileSync } from 'node:fs';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterEach, beforeEach, expect, test } from 'vitest';

const module = fileURLToPath(new URL('../../../server/process/log_writer.ts', import.meta.url));
/** Logs 20 MB, says so on stdout, logs one more line after a signal, and ends. */
const program = `
  import { LogWriter } from ${JSON.stringify(module)};
  const log = new LogWriter(process.stderr.fd);
  process.on('SIGTERM', () => {
    log.write('last');
    log.flush();
    process.exit(0);
  });
  setInterval(() => undefined, 1000);
  for (let i = 0; i < 20_000; i++) log.write(i + ' '.repeat(1000));
  console.log(Math.round(process.memoryUsage().rss / 2 ** 20));
`;

let directory: string;
beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 's3d-log-'));
});
afterEach(() => rm(directory, { recursive: true, force: true }));

async function endsQuickly(stderr: 'pipe' | number): Promise<void> {
  const child = spawn(process.execPath, ['--input-type=module', '-e', program], {
    stdio: ['ignore', 'pipe', stderr],
  });
  const ended = new Promise<number | null>((resolve) => child.on('exit', resolve));
  const memory = await new Promise<string>((resolve) =>
    child.stdout?.on('data', (data) => resolve(String(data))),
  );
  expect(Number(memory)).toBeLessThan(200);
  child.kill('SIGTERM');
  expect(await ended).toBe(0);
}

test('a pipe that nobody reads neither fills the memory nor keeps the process', () => endsQuickly('pipe'));

test('a full disk does not either, and lines are written again when there is room', async ({ skip }) => {
  try {
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=1m', 'tmpfs', directory], { stdio: 'pipe' });
  } catch {
    skip('a file system cannot be mounted here');
  }
  try {
    await writeFile(join(directory, 'other'), Buffer.alloc(2 ** 19));
    const file = openSync(join(directory, 'log'), 'a');
    await endsQuickly(file);
    closeSync(file);
    expect(readFileSync(join(directory, 'log'), 'utf8')).toMatch(/^0 /);
  } finally {
    execFileSync('umount', [directory]);
  }
});
