import { expect, test } from 'vitest';
import { alice, openHarness, signedHeaders } from '../testing/harness.ts';

test.each([
  [['10.0.0.2'], {}, 200],
  [['203.0.113.9'], {}, 403],
  [[undefined], {}, 403],
  [undefined, { 'x-forwarded-for': '203.0.113.9' }, 403],
  [undefined, { origin: 'null' }, 403],
])('a well-known secret in process, for %j with %j, gets %i', async (claimedAddresses, headers, status) => {
  const { app } = await openHarness({
    credentials: { find: () => Promise.resolve({ ...alice, isPrivateOnly: true }) },
  });
  const client = { address: '10.0.0.1', claimedAddresses, scheme: 'https', tls: undefined } as const;
  const init = { headers: signedHeaders({ target: '/', headers }) };
  expect((await app.request('https://s3.test/', init, { client })).status).toBe(status);
});
