import { existsSync } from 'node:fs';
import { expect, test, vi } from 'vitest';
import type { Call } from '../cli/call.ts';
import { hostFlagsOf, runningFlagsOf } from './server_flags.ts';

vi.mock('node:fs', async (original) => ({
  ...(await original<object>()),
  existsSync: vi.fn<() => boolean>(),
}));

test.each([
  [['cluster.toml'], {}, 'cluster.toml'],
  [['cluster.toml', 'config/server.toml'], {}, 'config/server.toml'],
  [['cluster.toml'], { S3D_CONFIG: 'other.toml' }, 'other.toml'],
])('in a folder with %j, and with the variables %j, the config is %s', (files, env, config) => {
  vi.mocked(existsSync).mockImplementation((path) => files.includes(String(path)));
  const call = { has: () => false, env } as unknown as Call;
  expect([hostFlagsOf(call).configFile, runningFlagsOf(call).configFile]).toEqual([config, config]);
});
