import { spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';

it.each([
  ['nothing is installed', {}, "run 'npm ci' first"],
  [
    'Node.js is too old',
    { '.bin/tsc': '', 'node-old/bin/node': '#!/bin/sh\n[ "$1" = --version ] && echo v20.0.0\n' },
    "v20.0.0 can't run the build; run 'npm ci'",
  ],
])('npm pack says what to do if %s', (_name, installed, advice) => {
  const clone = mkdtempSync(join(tmpdir(), 's3d-clone-'));
  onTestFinished(() => rmSync(clone, { recursive: true }));
  for (const path of ['package.json', '.npmrc', 'packaging'])
    cpSync(path, join(clone, path), { recursive: true });
  for (const [path, text] of Object.entries(installed)) {
    const file = join(clone, 'node_modules', path);
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, text, { mode: 0o755 });
  }
  const env = { PATH: process.env['PATH'], HOME: clone };
  const { status, stderr } = spawnSync('npm', ['pack', '--offline'], { cwd: clone, env, encoding: 'utf8' });
  expect(stderr).toContain(advice);
  expect(status).toBe(1);
});
