import { join, resolve } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { oddKeys, startAdminStore } from '../integration/api/store.ts';
import { testKeys } from '../harness/test_config.ts';
import { runCommand } from './clients/command.ts';

test('the Python SDK, installed by pip, works with a running store', async () => {
  const store = await startAdminStore('distributed');
  onTestFinished(() => store.stop());
  const { endpoint, caFile, config } = store;
  const target = join(config.directory, 'python');
  const env = {
    ...(process.env as Record<string, string>),
    PYTHONPATH: target,
    S3D_STORE: JSON.stringify({ endpoint, caFile, oddKeys, ...testKeys }),
  };
  await runCommand('pip', { args: ['install', '--quiet', '--target', target, resolve('sdk/python')], env });
  const report = await runCommand('python3', { args: ['tests/e2e/clients/python_sdk.py'], env });
  expect(report).toMatch(/^[1-9]\d* passed/);
});
