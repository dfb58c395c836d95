import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { removeRelease, writeRelease, type Step } from './folder.ts';

let parent: string;
let target: string;

beforeEach(() => {
  parent = mkdtempSync(join(tmpdir(), 's3d-release-'));
  target = join(parent, 'release');
});
afterEach(() => {
  rmSync(parent, { recursive: true });
});

const working: Step = {
  names: ['wanted'],
  build: (folder) => {
    for (const name of ['wanted', 'by-product']) writeFileSync(join(folder, name), name);
  },
};

test('a release has the named files and their checksums', async () => {
  await writeRelease(target, [working]);
  expect(readdirSync(parent, { recursive: true }).toSorted()).toEqual([
    'release',
    'release/SHA256SUMS',
    'release/wanted',
  ]);
  expect(
    execFileSync('sha256sum', ['--check', '--strict', 'SHA256SUMS'], { cwd: target, encoding: 'utf8' }),
  ).toBe('wanted: OK\n');
});

test.each([
  { how: 'fails', build: () => Promise.reject(new Error('broken')), message: 'broken' },
  { how: 'writes nothing', build: () => undefined, message: 'ENOENT' },
])('nothing is left if a step $how', async ({ build, message }) => {
  await expect(writeRelease(target, [working, { names: ['second'], build }])).rejects.toThrow(message);
  expect(readdirSync(parent)).toEqual([]);
});

test('an earlier release and an interrupted one are removed, and nothing else', () => {
  for (const name of ['release', '.release-unfinished-abc', 'release-notes']) mkdirSync(join(parent, name));
  removeRelease(target);
  expect(readdirSync(parent)).toEqual(['release-notes']);
});
