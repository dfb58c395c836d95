import { Registry } from 'prom-client';
import { expect, onTestFinished, test, vi } from 'vitest';
import { freePortBlock } from '../../base/testing/free_ports.ts';
import { quietLogger } from '../../base/testing/quiet_logger.ts';
import { loadConfig } from '../config/load.ts';
import type { ProcessContext } from '../process/context.ts';
import { exitCodeOfServer } from '../process/start_failure.ts';
import { connectPostgres } from './postgres.ts';

test.each([
  ['a server that is late', 75, 'sslmode=disable', 'ECONNREFUSED'],
  ['a CA that the URL names wrongly', 78, 'sslmode=verify-full&sslrootcert=none.pem', 'none.pem'],
])('%s ends the start with code %i', async (_, code, query, reason) => {
  const example = await loadConfig('cluster.toml');
  const url = `postgres://s3d@127.0.0.1:${await freePortBlock()}/s3d?${query}`;
  const context = {
    config: { ...example, metadata: { ...example.metadata, engine: 'postgres', url } },
    identity: { clusterId: '0123456789abcdef' },
    logger: quietLogger,
  } as unknown as ProcessContext;
  let nowMs = performance.now();
  const clock = vi.spyOn(performance, 'now').mockImplementation(() => (nowMs += 20_000));
  onTestFinished(() => clock.mockRestore());

  const error = await connectPostgres(context, new Registry()).catch((thrown: unknown) => thrown);

  expect(String(error)).toContain(reason);
  expect(exitCodeOfServer(error)).toBe(code);
});
