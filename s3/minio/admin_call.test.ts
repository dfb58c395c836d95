import { expect, test, vi } from 'vitest';
import { S3Error } from '../errors.ts';
import { openHarness } from '../testing/harness.ts';

test('only probes and scrapes are answered before the dialect is known', async () => {
  const minioAdmin = vi.fn(() => Promise.resolve({ status: 200, headers: {}, body: new Uint8Array() }));
  const { send } = await openHarness({
    minioAdmin,
    health: () => Promise.resolve(true),
    learnDialect: () => Promise.reject(new S3Error('ServiceUnavailable')),
  });
  const status = async (path: string) => (await send({ target: `/minio/${path}` })).status;
  for (const path of ['admin/v3/list-users', 'key']) expect(await status(path)).toBe(503);
  expect(minioAdmin).not.toHaveBeenCalled();
  for (const path of ['health/live', 'v2/metrics/node', 'metrics/v3', 'prometheus/metrics'])
    expect(await status(path)).toBe(200);
});
