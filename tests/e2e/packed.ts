import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, readFileSync, statSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { runCommand } from './clients/command.ts';

const folder = resolve('artifacts/packed');

/**
 * Runs `npm pack`, which also builds `dist/`, and returns the path of the tarball. The build takes long, so test files
 * share it: it is repeated only if a file outside `tests/` and `.ci/` has changed since.
 */
export async function packOnce(): Promise<string> {
  const { version } = JSON.parse(readFileSync('package.json', 'utf8')) as { version: string };
  const tarball = join(folder, `s3d-${version}.tgz`);
  mkdirSync(folder, { recursive: true });
  // Test files run side by side, and a second build would remove `dist/` under the first. The lock ends with its input.
  const lock = spawn('flock', [join(folder, 'lock'), 'sh', '-c', 'echo && exec cat'], {
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  try {
    await once(lock.stdout, 'data', { signal: AbortSignal.timeout(600_000) });
    const args = ['pack', '--silent', '--pack-destination', folder];
    if (!isCurrent(tarball)) await runCommand('npm', { args, env: process.env as Record<string, string> });
  } finally {
    lock.stdin.end();
  }
  return tarball;
}

function isCurrent(tarball: string): boolean {
  if (!existsSync(tarball) || !existsSync('dist')) return false;
  const listed = execFileSync('git', ['ls-files', '-z', '--cached', '--others', '--exclude-standard']);
  const sources = String(listed)
    .split('\0')
    .filter((file) => file !== '' && !/^(?:tests|\.ci)\//.test(file));
  const packedMs = statSync(tarball).mtimeMs;
  return [...sources, 'dist'].every((file) => existsSync(file) && statSync(file).ctimeMs <= packedMs);
}
