import { expect, test } from 'vitest';
import { loadConfig } from './load.ts';
import { describeRuntimeKeys } from './runtime_descriptions.ts';
import { withValue } from './settings.ts';

test("tells a key's default from the file's value, and which keys a backend lacks", async () => {
  const config = withValue(await loadConfig('cluster.toml'), ['repair.rate', '1MiB/s']);
  const keys = describeRuntimeKeys({ ...config, backend: 'filesystem' });
  const described = Object.fromEntries(keys.map((one) => [one.key, one]));
  expect(described['repair.rate']).toMatchObject({
    default: 'auto',
    file_value: '1MiB/s',
    applies: false,
  });
  expect(described['logging.requests']).toMatchObject({ default: 'summary', applies: true });
  expect(described['logging.requests']?.choices).toContain('errors');
  expect(keys.filter(({ description }) => description === '')).toEqual([]);
});
