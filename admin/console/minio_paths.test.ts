import { IncomingMessage } from 'node:http';
import { Socket } from 'node:net';
import { expect, test } from 'vitest';
import { dialects } from '../../base/dialect/dialect.ts';
import type { ClusterView } from '../cluster/cluster_view.ts';
import { minioPaths } from './minio_paths.ts';

/** Returns the target of a redirect, or else the status. 404 means that the request goes on to the login. */
async function ask(
  path: string,
  { dialect = dialects.minio, headers = {}, isReady = true } = {},
): Promise<string | number> {
  const view: Partial<ClusterView> = {
    obstacles: async () => (isReady ? [] : ['starting']),
    writeObstacles: async () => ['full'],
  };
  const app = minioPaths({ dialect: () => dialect, view: view as ClusterView });
  const incoming = Object.assign(new IncomingMessage(new Socket()), { method: 'GET', headers });
  const answer = await app.request(path, { headers }, { incoming });
  return answer.headers.get('location') ?? answer.status;
}

test.each(['/', '/login', '/minio/health/live'])(
  '%s tells a probe whether the store serves',
  async (path) => {
    expect(await ask(path)).toBe(200);
    expect(await ask(path, { isReady: false })).toBe(503);
    expect(await ask(path, { dialect: dialects.aws })).toBe(404);
  },
);

test('gives no false ok for writes or maintenance', async () => {
  expect(await ask('/minio/health/cluster')).toBe(503);
  expect(await ask('/minio/health/cluster/read?maintenance=true')).toBe(501);
});

test('leads browsers to the console, and leaves the status page to the login', async () => {
  const headers = { accept: 'text/html' };
  expect(await ask('/login', { headers })).toBe('/console/');
  for (const path of ['/browser/docs', '/browser/docs/a/b'])
    expect(await ask(path, { headers })).toBe('/console/#/buckets?bucket=docs');
  expect(await ask('/?status', { headers })).toBe(404);
  expect(await ask('/', { headers: { authorization: 'Basic x' } })).toBe(404);
});
