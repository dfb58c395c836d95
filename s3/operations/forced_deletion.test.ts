import { createHmac } from 'node:crypto';
import aws4 from 'aws4';
import { expect, test } from 'vitest';
import { listVersions, openStores, put } from '../../backend/migration/testing/stores.ts';
import { pairWith } from '../../backend/replication/testing/site.ts';
import { dialects } from '../../base/dialect/dialect.ts';
import { alice, createHarness, region, signedHeaders } from '../testing/harness.ts';
import { openMinioBucket } from '../testing/minio_bucket.ts';

const forced = { headers: { 'x-minio-force-delete': 'true' } };

test.each([
  ['a', 'a-b=1 a/=1 ab=1'],
  ['a/', 'a=2 a=1 a-b=1 ab=1'],
  ['a/y', 'a=2 a=1 a-b=1 a/=1 a/y/=1 ab=1'],
  ['a?versionId=null', 'a=2 a=1 a-b=1 a/=1 a/y/=1 a/y/z=(marker) a/y/z=1 ab=1'],
])('a forced deletion of %s leaves %s', async (key, left) => {
  const { site, fill, status, contents } = await openMinioBucket();
  await fill('a=1 a=2 a-b=1 a/=1 a/y/=1 a/y/z=1 ab=1');
  await site.delete('a/y/z');
  expect([await status(`DELETE /${key}`, forced), await contents()]).toEqual([204, left]);
});

test('one that stops halfway fails, shows no old version, and can be repeated', async () => {
  const { site, send, status, contents } = await openMinioBucket();
  for (let at = 0; at <= 260; at++) await site.put('a', String(at));
  let batches = 0;
  site.fixture.state.onBatch = (_, apply) => (++batches === 2 ? Promise.reject(new Error('disk')) : apply());
  expect(await status('DELETE /a', forced)).toBeGreaterThanOrEqual(500);
  expect(await (await send('GET /a')).text()).toBe('260');
  site.fixture.state.onBatch = (_, apply) => apply();
  expect([await status('DELETE /a', forced), await contents()]).toEqual([204, '']);
});

test.each(['s3:DeleteObject', 's3:DeleteObjectVersion'])(
  'a Deny of %s for one key keeps all',
  async (Action) => {
    const { site, fill, status, contents } = await openMinioBucket();
    await fill('a/1=x a/2=x b/1=x');
    const Statement = [
      {
        Effect: 'Allow',
        Principal: '*',
        Action: 's3:*',
        Resource: ['arn:aws:s3:::photos', 'arn:aws:s3:::photos/*'],
      },
      { Effect: 'Deny', Principal: '*', Action, Resource: 'arn:aws:s3:::photos/a/2' },
    ];
    await site.set({ policy: JSON.stringify({ Version: '2012-10-17', Statement }) });
    for (const line of ['DELETE /a', 'DELETE']) expect(await status(line, { ...forced, as: null })).toBe(403);
    expect(await status('DELETE /b', { ...forced, as: null })).toBe(204);
    expect(await contents()).toBe('a/1=x a/2=x');
  },
);

test('a key of only slashes is not the whole bucket', async () => {
  const { fill, send, contents } = await openMinioBucket();
  await fill('a=1');
  for (const path of ['//', '///', '/%2F', '/.']) await send(`DELETE ${path}`, forced);
  expect(await contents()).toBe('a=1');
});

test('a signed request gains nothing by a header that was added later', async () => {
  const { fill, status, contents } = await openMinioBucket();
  await fill('a/1=x');
  const headers = { ...signedHeaders({ method: 'DELETE', target: '/photos/a' }), ...forced.headers };
  expect([await status('DELETE /a', { headers, as: null }), await contents()]).toEqual([403, 'a/1=x']);
});

test("in aws, it doesn't reach keys that the caller can't list", async () => {
  const { site, chosen, fill, status, contents } = await openMinioBucket();
  await fill('a/unguessable=x');
  const Statement = [{ Effect: 'Allow', Principal: '*', Action: 's3:*', Resource: 'arn:aws:s3:::photos/*' }];
  await site.set({ policy: JSON.stringify({ Version: '2012-10-17', Statement }) });
  chosen.dialect = dialects.aws;
  expect([await status('DELETE /a', { ...forced, as: null }), await contents()]).toEqual([
    403,
    'a/unguessable=x',
  ]);
  chosen.dialect = dialects.minio;
  expect([await status('DELETE /a', { ...forced, as: null }), await contents()]).toEqual([204, '']);
});

test('a presigned URL gains nothing by the header', async () => {
  const { fill, status, contents } = await openMinioBucket();
  await fill('a/1=x');
  const { path = '' } = aws4.sign(
    { method: 'DELETE', host: 's3.test', path: '/photos/a', service: 's3', region, signQuery: true },
    alice,
  );
  const line = `DELETE ${path.slice('/photos'.length)}`;
  expect([
    await status(line, { ...forced, as: null }),
    await status(line, { as: null }),
    await contents(),
  ]).toEqual([403, 204, 'a/1=x']);
});

test.each(Object.values(dialects))(
  'in $name, a bucket goes by force unless it has Object Lock',
  async (dialect) => {
    const { site, chosen, fill, status, contents } = await openMinioBucket();
    chosen.dialect = dialect;
    await fill('a=1 a=2');
    await site.set({ 'object-lock': '{}' });
    expect(await status('PUT', { headers: { 'x-minio-force-create': 'true' } })).toBe(200);
    expect([await status('DELETE /a', forced), await status('DELETE', forced), await contents()]).toEqual([
      400,
      405,
      'a=2 a=1',
    ]);
    await site.set({ 'object-lock': undefined });
    expect([await status('DELETE', forced), await status('HEAD')]).toEqual([204, 404]);
  },
);

test('a replica stays, a paired site follows, and a fence holds', async () => {
  const [near, far] = [await openMinioBucket(), await openMinioBucket()];
  near.site.connect(far.site);
  await near.site.setRules({ deleteVersions: true });
  await near.fill('a=1 b=1 c=1');
  await near.site.send();
  expect([await near.status('DELETE /a', forced), await near.status('DELETE', forced)]).toEqual([204, 405]);
  await near.site.send();
  await near.site.pair(far.site);
  await far.site.pair(near.site, pairWith('fenced'));
  expect([await near.status('DELETE /b', forced), await far.status('DELETE /c', forced)]).toEqual([204, 503]);
  await near.site.send();
  expect(await far.contents()).toBe('a=1 c=1');
});

test('nothing comes back from the source of a migration', async () => {
  const { source, here, start, run } = await openStores({ versioning: 'Enabled' });
  for (const key of ['a', 'a', 'a/1', 'a/1', 'b']) await put(source, key);
  await start();
  const { send } = createHarness({ backend: here });
  expect((await send({ method: 'DELETE', target: '/photos', ...forced })).status).toBe(409);
  expect((await send({ method: 'DELETE', target: '/photos/a', ...forced })).status).toBe(204);
  await run();
  expect((await listVersions(here)).versions).toMatchObject([{ key: 'b' }]);
});

test.each([
  ['/a', 204],
  ['/', 409],
])('a signature of version 2 for %s gains nothing by the header', async (path, usual) => {
  const { fill, status, contents } = await openMinioBucket();
  await fill('a/1=x');
  const sign = (time: string): string =>
    createHmac('sha1', alice.secretAccessKey).update(`DELETE\n\n\n${time}\n/photos${path}`).digest('base64');
  const [date, Expires] = [new Date().toUTCString(), String(Math.floor(Date.now() / 1000) + 600)];
  const link = new URLSearchParams({ AWSAccessKeyId: alice.accessKeyId, Expires, Signature: sign(Expires) });
  for (const [line, headers] of [
    [`DELETE ${path}`, { date, authorization: `AWS ${alice.accessKeyId}:${sign(date)}` }],
    [`DELETE ${path}?${link.toString()}`, {}],
  ] as const) {
    expect(await status(line, { as: null, headers: { ...headers, ...forced.headers } })).toBe(403);
    expect(await status(line, { as: null, headers })).toBe(usual);
  }
  expect(await contents()).toBe('a/1=x');
});
