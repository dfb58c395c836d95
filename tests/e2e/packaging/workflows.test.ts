import { spawnSync } from 'node:child_process';
import { globSync } from 'node:fs';
import { expect, test } from 'vitest';
import { installConda, installDebian } from '../programs.ts';

test('actionlint finds nothing in the workflows and their scripts', async () => {
  await installDebian(['shellcheck']);
  const workflows = globSync('.github/workflows/*');
  const result = spawnSync(await installConda('actionlint'), workflows, { encoding: 'utf8' });
  expect(result).toMatchObject({ status: 0, stdout: '', stderr: '' });
});
