import { globSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { installDebian } from '../../programs.ts';
import { run } from '../namespaces.ts';

test('dockerfile-utils finds nothing in the Dockerfile', async () => {
  const command = ['npm', 'exec', '--yes', '--', 'dockerfile-utils@0.16.3', 'lint', 'Dockerfile'];
  expect(await run(command, process.env as Record<string, string>)).toBe('');
});

test('ShellCheck finds nothing in the scripts', async () => {
  await installDebian(['shellcheck']);
  const scripts = globSync(['packaging/**/*.sh', 'packaging/deb/debian/{postinst,prerm,postrm}']);
  expect(await run(['shellcheck', ...scripts])).toBe('');
});

test('lintian has no error and no warning for the package', async () => {
  await installDebian(['build-essential', 'debhelper', 'lintian']);
  const folder = await mkdtemp(join(tmpdir(), 's3d-lintian-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  const env = { DEBFULLNAME: 'Test Builder', DEBEMAIL: 'builder@example.com' };
  const file = (await run([process.execPath, 'packaging/deb/run.ts', folder], env)).trim();
  expect(await run(['lintian', '--allow-root', '--fail-on=none', file])).toBe('');
});
