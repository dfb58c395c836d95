import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { inputsOfTest } from '../e2e/subjects.ts';
import { fingerprint } from './fingerprint.ts';
import { inputsOf, longChecks } from './long_checks.ts';
import { filesOf, root } from './tiers.ts';

const inputs = { programs: ['main.ts'], files: ['*.md'] };

function project() {
  const folder = mkdtempSync(join(tmpdir(), 's3d-fingerprint-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const write = (name: string, text: string) => writeFileSync(join(folder, name), text);
  write('main.ts', "import './near.ts'; await import('./lazy.ts');");
  write('near.ts', "import './far.ts';");
  for (const name of ['far.ts', 'lazy.ts', 'other.ts', 'page.md']) write(name, '');
  return { folder, write };
}

test.each([
  ['main.ts', true],
  ['far.ts', true],
  ['lazy.ts', true],
  ['page.md', true],
  ['new.md', true],
  ['other.ts', false],
])('a change of %s changes the fingerprint: %s', async (file, counts) => {
  const { folder, write } = project();
  const before = await fingerprint(inputs, folder);
  write(file, '// changed');
  expect((await fingerprint(inputs, folder)) !== before).toBe(counts);
});

test.each([
  ['far.ts', 'Could not resolve'],
  ['page.md', 'no file matches *.md'],
])('there is no fingerprint without %s', async (file, message) => {
  const { folder } = project();
  rmSync(join(folder, file));
  await expect(fingerprint(inputs, folder)).rejects.toThrow(message);
});

test.each(Object.keys(longChecks))('the inputs of %s exist', async (name) => {
  expect(await fingerprint(inputsOf(name), root)).toMatch(/^[\da-f]{64}$/);
});

test('the subjects of the end-to-end tests exist', async () => {
  for (const inputs of filesOf('e2e').flatMap((file) => inputsOfTest(file) ?? []))
    expect(await fingerprint(inputs, root)).toMatch(/^[\da-f]{64}$/);
});
