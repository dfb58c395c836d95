import { Registry } from 'prom-client';
import { expect, test, vi } from 'vitest';
import { quietLogger } from '../../base/testing/quiet_logger.ts';
import { serverStatuses, type ServerStatus } from '../../s3db/postgres/status.ts';
import { loadConfig } from '../config/load.ts';
import type { ProcessContext } from '../process/context.ts';
import { connectPostgres } from './postgres.ts';

vi.mock('../../s3db/postgres/status.ts');
vi.mock('../../s3db/postgres/postgres_database.ts', () => ({ PostgresDatabase: { open: async () => ({}) } }));

async function connect() {
  const example = await loadConfig('cluster.toml');
  const url = 'postgres://s3d@127.0.0.1:1,127.0.0.1:2/s3d?sslmode=disable';
  const context = {
    config: { ...example, metadata: { ...example.metadata, engine: 'postgres', url } },
    identity: { clusterId: '0123456789abcdef' },
    logger: quietLogger,
  } as unknown as ProcessContext;
  return connectPostgres(context, new Registry());
}

test('settings that can lose writes are suggestions, and no warnings', async () => {
  const primary = { address: 'a:1', role: 'primary', risks: ['fsync is off'] } as unknown as ServerStatus;
  vi.mocked(serverStatuses).mockResolvedValue([primary, { address: 'b:2', role: 'down', reason: '' }]);
  const database = await connect();
  expect(await database.suggestions?.()).toMatchObject([{ problem: 'PostgreSQL at a:1: fsync is off' }]);
  expect(await database.warnings?.()).toEqual([]);
});

test('warns of an old snapshot while a standby is silent, and lets probes open few connections', async () => {
  const clock = vi.spyOn(performance, 'now').mockReturnValue(0);
  vi.mocked(serverStatuses).mockResolvedValue([]);
  const database = await connect();
  const primary = { role: 'primary', oldSnapshots: ['old'] } as unknown as ServerStatus;
  vi.mocked(serverStatuses)
    .mockReset()
    .mockImplementation(async ({ url: { hosts } }) =>
      hosts.some(({ port }) => port === 2) ? new Promise(() => undefined) : [primary],
    );
  for (const nowMs of [10_000, 50_000]) {
    clock.mockReturnValue(nowMs);
    expect(await database.warnings?.()).toEqual(['old']);
  }
  expect(serverStatuses).toHaveBeenCalledTimes(2);
});
