import { hash } from 'node:crypto';
import { expect, test } from 'vitest';
import { historyHeader } from '../request/history.ts';
import { openMinioBucket } from '../testing/minio_bucket.ts';
import { bob } from '../testing/harness.ts';

const forced = { headers: { 'x-minio-force-delete': 'true' } };

test.each([
  ['DELETE //x', {}, '/x=1 x=2'],
  ['DELETE //x?versionId=null', {}, '/x=1 x=2'],
  ['DELETE //x', forced, '/x=1 x=2'],
  ['DELETE //x', { headers: { 'if-match': '*' } }, '/x=1 x=2'],
  ['POST ?delete', { body: '<Delete><Object><Key>/x</Key></Object></Delete>' }, '/x=1 x=2'],
  ['DELETE //x', { headers: { 'if-match': hash('md5', '1') } }, 'x=2'],
])('a repeated %s with %j leaves %s', async (line, more, left) => {
  const { site, fill, send, contents } = await openMinioBucket();
  await site.set({ versioning: undefined });
  await fill('/x=1 x=2');
  for (let attempt = 0; attempt < 2; attempt++) await send(line, more);
  expect(await contents()).toBe(left);
});

test('a delete marker keeps the name of a key with a leading slash', async () => {
  const { fill, send, contents } = await openMinioBucket();
  await fill('/x=1 x=2');
  for (let attempt = 0; attempt < 2; attempt++) await send('DELETE //x');
  expect(await contents()).toBe('/x=(marker) /x=1 x=2');
});

test('a forced deletion of a stored folder with a leading slash reaches no other', async () => {
  const { fill, status, contents } = await openMinioBucket();
  await fill('/a/1=x /b/1=x a/2=x c/1=x');
  for (const [name, expected] of Object.entries({ a: 400, b: 204, c: 204 }))
    expect(await status(`DELETE //${name}`, forced)).toBe(expected);
  expect(await contents()).toBe('/a/1=x a/2=x');
});

test('an import neither writes nor hides another key', async () => {
  const { fill, status, contents } = await openMinioBucket();
  await fill('x=1');
  for (const line of ['DELETE //x', 'PUT //y'])
    expect(await status(line, { headers: { [historyHeader]: 'true' } })).toBe(400);
  expect(await contents()).toBe('x=1');
});

test('only a caller with rights learns whether the source of a part has a leading slash', async () => {
  const { fill, send, status } = await openMinioBucket();
  await fill('/x=1');
  const [, id = ''] = /<UploadId>(.*?)</.exec(await (await send('POST /big?uploads')).text()) ?? [];
  const copy = (key: string, more = {}): Promise<number> =>
    status(`PUT /big?partNumber=1&uploadId=${id}`, {
      headers: { 'x-amz-copy-source': `photos/${key}` },
      ...more,
    });
  for (const as of [bob, null]) expect(await copy('/x', { as })).toBe(await copy('/y', { as }));
  expect([await copy('/x'), await copy('/y')]).toEqual([200, 400]);
});
