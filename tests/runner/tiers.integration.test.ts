import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join, relative } from 'node:path';
import { expect, test } from 'vitest';
import { root, tierOf } from './tiers.ts';

/** Arguments of vitest in `make test`, `make integration`, `make e2e` and `make e2e-large`. */
const targets = {
  unit: ['--project', 'unit*'],
  integration: ['--project', 'integration*'],
  e2e: ['--config', 'tests/e2e/vitest.config.ts'],
  'e2e-large': ['--config', 'tests/e2e-large/vitest.config.ts'],
};

function output(program: string, args: readonly string[]): string {
  const env = { ...process.env, S3D_TEST_INTEGRATION_SLICE: '' };
  return execFileSync(program, args, { cwd: root, env, encoding: 'utf8' });
}

test('each test file runs in exactly one tier, which its path names', () => {
  const listed = Object.entries(targets).flatMap(([tier, args]) => {
    const list = ['node_modules/vitest/vitest.mjs', 'list', '--filesOnly', ...args, '--json'];
    const files = JSON.parse(output(process.execPath, list)) as { file: string }[];
    return files.map(({ file }) => `${relative(root, file)}: ${tier}`);
  });
  const expected = output('git', ['ls-files', '-z', '--cached', '--others', '--exclude-standard', '*.test.*'])
    .split('\0')
    .filter((file) => /\.[cm]?[jt]sx?$/.test(file) && existsSync(join(root, file)))
    .map((file) => `${file}: ${tierOf(file)}`);
  expect(listed.toSorted()).toEqual(expected.toSorted());
});
