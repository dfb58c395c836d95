import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import type { TestModule } from 'vitest/node';
import { PassedFiles } from './passed_files.ts';

function moduleOf(state: string, stateOfTest = state): TestModule {
  const tests = [{ result: () => ({ state: stateOfTest }) }];
  return {
    relativeModuleId: 'a',
    state: () => state,
    children: { allTests: () => tests },
  } as unknown as TestModule;
}

/** Returns a record by which the file `a` has passed. */
async function afterPass() {
  const folder = mkdtempSync(join(tmpdir(), 's3d-passed-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const inputs: { now: () => Promise<string | undefined> } = { now: async () => 'first' };
  const files = new PassedFiles(join(folder, 'record'), () => inputs.now());
  expect(await files.unchanged(['a'])).toEqual([]);
  await files.onTestModuleEnd(moduleOf('passed'));
  expect(await files.unchanged(['a', 'b'])).toEqual(['a']);
  return { files, inputs };
}

test.each([
  ['have changed', async () => 'second'],
  ['are not declared', async () => undefined],
  ["can't be determined", () => Promise.reject(new Error('no file matches'))],
])('a file runs again if its inputs %s', async (_, now) => {
  const { files, inputs } = await afterPass();
  inputs.now = now;
  expect(await files.unchanged(['a'])).toEqual([]);
});

test.each([
  ['a failed test', (files: PassedFiles) => files.onTestModuleEnd(moduleOf('failed'))],
  ['a failed hook', (files: PassedFiles) => files.onTestModuleEnd(moduleOf('failed', 'passed'))],
  ['a skipped test', (files: PassedFiles) => files.onTestModuleEnd(moduleOf('passed', 'skipped'))],
  [
    'an unhandled error',
    async (files: PassedFiles) => files.onTestRunEnd([moduleOf('passed')], [new Error()]),
  ],
])('a file runs again after %s', async (_, end) => {
  const { files } = await afterPass();
  await end(files);
  expect(await files.unchanged(['a'])).toEqual([]);
});

test('a file runs again if its inputs changed while it ran', async () => {
  const { files, inputs } = await afterPass();
  inputs.now = async () => 'second';
  await files.onTestModuleEnd(moduleOf('passed'));
  expect(await files.unchanged(['a'])).toEqual([]);
});
