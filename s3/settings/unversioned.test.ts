import { expect, test } from 'vitest';
import { isUnversioned } from '../../backend/unversioned_keys.ts';
import { dialects } from '../../base/dialect/dialect.ts';
import { historyHeader } from '../request/history.ts';
import { openMinioBucket } from '../testing/minio_bucket.ts';

const exclusions =
  '<ExcludedPrefixes><Prefix>t/</Prefix></ExcludedPrefixes><ExcludeFolders>true</ExcludeFolders>';
const enabled = (more = exclusions) => ({
  body: `<VersioningConfiguration><Status>Enabled</Status>${more}</VersioningConfiguration>`,
});
const lock = {
  body: '<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled></ObjectLockConfiguration>',
};

test.each([
  ['*/_tmp', 'a/_t/_tmp/x', true],
  ['*/_tmp', '_tmp', false],
  ['a?c', 'abcd', true],
  ['a?c', 'aäc', false],
  ['ab', 'a', false],
  ['b', 'ab', false],
  ['a*', 'a', true],
])('the prefix %s excludes %s: %s', (prefix, key, excludes) => {
  expect(isUnversioned({ prefixes: [prefix], folders: false }, key)).toBe(excludes);
});

test('excluded keys get no versions, markers or replicas, and keep their earlier versions', async () => {
  const [{ site, fill, send, status, contents }, far] = [await openMinioBucket(), await openMinioBucket()];
  site.connect(far.site);
  await site.setRules({ existingObjects: true });
  await fill('t/old=1');
  expect(await status('PUT ?versioning', enabled())).toBe(200);
  expect(await (await send('GET ?versioning')).text()).toContain(exclusions);
  await fill('a=1 a=2 d/=1 d/=2 t/new=1 t/old=2');
  await site.putParts('t/old', ['3']);
  await send('PUT /t/new', { headers: { 'x-amz-copy-source': '/photos/a' } });
  expect(await contents()).toBe('a=2 a=1 d/=2 t/new=2 t/old=3 t/old=1');
  await site.send();
  expect([await far.contents(), await site.compare()]).toEqual(['a=2 a=1 t/old=1', []]);
  for (const key of ['d/', 't/new', 't/old', 't/old']) await site.delete(key);
  expect(await contents()).toBe('a=2 a=1 t/old=1');
});

test('exclusions and Object Lock refuse each other, and aws takes no new ones', async () => {
  const { status, chosen } = await openMinioBucket();
  await status('PUT ?versioning', enabled());
  chosen.dialect = dialects.aws;
  expect(await status('PUT ?object-lock', lock)).toBe(409);
  for (const [more, expected] of [
    [exclusions, 200],
    ['', 200],
    [exclusions, 400],
  ] as const)
    expect(await status('PUT ?versioning', enabled(more))).toBe(expected);
  expect(await status('PUT ?object-lock', lock)).toBe(200);
  chosen.dialect = dialects.minio;
  expect(await status('PUT ?versioning', enabled())).toBeGreaterThanOrEqual(400);
});

test('a paired site gets every object and deletion', async () => {
  const [near, far] = [await openMinioBucket(), await openMinioBucket()];
  await near.status('PUT ?versioning', enabled());
  await near.fill('t/a=1');
  await near.site.pair(far.site);
  await far.site.pair(near.site);
  expect(await near.status('PUT ?versioning', enabled())).toBeGreaterThanOrEqual(400);
  await near.fill('d/=1 d/=2 t/b=1');
  await near.site.delete('late');
  await near.site.send();
  expect(await far.contents()).toBe('d/=2 d/=1 late=(marker) t/a=1 t/b=1');
});

test('a missing key gets no marker, a deleted one no second, and a folder no versions unless it has some', async () => {
  const { site, chosen, fill, contents } = await openMinioBucket();
  chosen.dialect = dialects.aws;
  await fill('old/=1');
  chosen.dialect = dialects.minio;
  await fill('a=1 d/=1 d/=2 e/=1');
  for (const key of ['a', 'a', 'missing', 'e/', 'old/']) await site.delete(key);
  expect(await contents()).toBe('a=(marker) a=1 d/=2 old/=(marker) old/=1');
});

test('a lock comes only with a new bucket, and refuses with the code of MinIO', async () => {
  const { site, send, status } = await openMinioBucket();
  expect(await status('PUT ?object-lock', lock)).toBe(409);
  expect(await status('DELETE /a', { headers: { 'x-amz-bypass-governance-retention': 'true' } })).toBe(204);
  await site.set({ 'object-lock': '{}' });
  const { headers } = await send('PUT /a/', { headers: { 'x-amz-object-lock-legal-hold': 'on' } });
  const id = headers.get('x-amz-version-id');
  expect([await status(`DELETE /a/?versionId=${id}`), await status('DELETE /a/')]).toEqual([400, 400]);
  const body = `<Delete><Object><Key>a/</Key><VersionId>${id}</VersionId></Object></Delete>`;
  expect(await (await send('POST ?delete', { body })).text()).toContain('<Code>InvalidRequest</Code>');
});

test('with Object Lock, deleting a folder removes its null version unless that is locked', async () => {
  const { site, fill, status, contents } = await openMinioBucket();
  await fill('free/=1 held/=1');
  await site.set({ 'object-lock': '{}' });
  await fill('new/=1');
  await status('PUT /held/?legal-hold', { body: '<LegalHold><Status>ON</Status></LegalHold>' });
  for (const key of ['free/', 'held/', 'new/']) await status(`DELETE /${key}`);
  expect(await contents()).toBe('held/=1 new/=(marker) new/=1');
});

test('an import gets each version and marker of a history', async () => {
  const { send, contents } = await openMinioBucket();
  for (const method of ['DELETE', 'DELETE', 'PUT', 'PUT'])
    await send(`${method} /${method}/`, { headers: { [historyHeader]: 'true' } });
  expect(await contents()).toBe('DELETE/=(marker) DELETE/=(marker) PUT/= PUT/=');
});
