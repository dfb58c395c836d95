import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { quietLogger } from '../../base/testing/quiet_logger.ts';
import type { Config } from '../config/config.ts';
import type { Roles } from '../config/roles.ts';
import { databaseMetricsReaders, metricsReaders } from './metrics_token.ts';

test('a new metrics token is read on SIGHUP; one that can not be used changes nothing', async () => {
  const directory = await mkdtemp(join(tmpdir(), 's3d-token-'));
  onTestFinished(() => rm(directory, { recursive: true }));
  const file = join(directory, 'token');
  const write = (token: string): Promise<void> => writeFile(file, token, { mode: 0o600 });
  await write('the-first-token-of-all');
  let reload = (): Promise<void> => Promise.reject(new Error('nothing to reload'));
  const isReader = await metricsReaders({
    config: { admin: { metrics_token_file: file, hosts: [] } } as unknown as Config,
    onReload: (_, read) => void (reload = read),
  });
  const readers = (): boolean[] =>
    ['first', 'second'].map((name) => isReader(`Bearer the-${name}-token-of-all`));
  expect(readers()).toEqual([true, false]);
  await write('the-second-token-of-all');
  await reload();
  expect(readers()).toEqual([false, true]);
  await write('short');
  await expect(reload()).rejects.toThrow('at least 16 characters');
  expect(readers()).toEqual([false, true]);
});

test('a database starts without the token file, accepts no token, and takes the file on SIGHUP', async () => {
  const directory = await mkdtemp(join(tmpdir(), 's3d-token-'));
  onTestFinished(() => rm(directory, { recursive: true }));
  const file = join(directory, 'token');
  const warnings: unknown[] = [];
  let reload = (): Promise<void> => Promise.reject(new Error('nothing to reload'));
  const isReader = await databaseMetricsReaders({
    config: { admin: { metrics_token_file: file } } as Config,
    roles: { dbs: [{ id: 1 }] } as unknown as Roles,
    logger: { ...quietLogger, warn: (fields: object) => void warnings.push(fields) },
    onReload: (_, read) => void (reload = read),
  });
  expect(warnings).toEqual([{ reason: `${file}: [admin] metrics_token_file can't be read (ENOENT)` }]);
  expect([undefined, 'Bearer ', 'Bearer the-first-token-of-all'].map(isReader)).toEqual([
    false,
    false,
    false,
  ]);
  await writeFile(file, 'the-first-token-of-all\n', { mode: 0o600 });
  await reload();
  expect(isReader('Bearer the-first-token-of-all')).toBe(true);
});
