import { describe, expect, it } from 'vitest';
import { openUndoStore } from '../../../backend/engine/testing/undo_store.ts';
import type { ObjectChange } from '../../../backend/object_changes.ts';
import { QuotaObserver } from '../../../backend/quotas/quota_observer.ts';
import { createHarness, region, type TestRequest } from '../../testing/harness.ts';

const past = 'Sat, 01 Jan 2000 00:00:00 GMT';
const future = 'Fri, 01 Jan 2100 00:00:00 GMT';

async function open() {
  const changes: ObjectChange[] = [];
  const record = (change: ObjectChange) => (changes.push(change), { operations: [] });
  const store = await openUndoStore({
    region,
    observers: [(ports) => new QuotaObserver(ports).observe, () => record],
  });
  const { send } = createHarness({ backend: store.engine });
  await send({ method: 'PUT', target: '/photos' });
  const headers = { 'content-type': 'text/x', 'x-amz-meta-a': 'b', 'x-amz-tagging': 'k=v' };
  await send({ method: 'PUT', target: '/photos/a%20b', body: 'source', headers });
  await send({ method: 'PUT', target: '/photos/taken', body: 'target' });
  store.pass(5000);
  const rename = async (
    to: string,
    more: Record<string, string> = {},
    request: Partial<TestRequest> = {},
  ) => {
    const headers = { 'x-amz-rename-source': '/photos/a%20b', ...more };
    const answer = await send({ method: 'PUT', target: `/photos/${to}?renameObject`, headers, ...request });
    return /<Code>(\w+)/.exec(await answer.text())?.[1] ?? answer.status;
  };
  const set = (settings: object) =>
    store.engine.updateBucketSettings({
      bucket: 'photos',
      authorize: () => undefined,
      change: () => settings,
    });
  return { ...store, send, rename, set, changes, keys: () => store.keys('photos') };
}

describe('RenameObject', () => {
  it.each(['/photos/a%20b', 'photos/a%20b', 'a%20b', '/a%20b'])(
    'moves %s with all that describes it',
    async (source) => {
      const { send, rename, keys, changes } = await open();
      const described = async (key: string) => {
        const answer = await send({
          target: `/photos/${key}`,
          headers: { 'x-amz-checksum-mode': 'ENABLED' },
        });
        return [
          await answer.text(),
          [...answer.headers].filter(([name]) => !/request-id|id-2|^date/.test(name)),
        ];
      };
      const before = await described('a%20b');
      expect(await rename('taken', { 'x-amz-rename-source': source })).toBe(200);
      expect([await keys(), await described('taken')]).toEqual([['taken'], before]);
      expect(changes.slice(-2)).toMatchObject([
        { event: 'ObjectCreated:Copy', key: 'taken', growth: { bytes: -6, versions: -1 } },
        { event: 'ObjectRemoved:Delete', key: 'a b' },
      ]);
    },
  );

  it.each([
    ['taken', 'if-none-match', '*', 'PreconditionFailed'],
    ['free', 'if-none-match', '*', 200],
    ['taken', 'if-match', '"0"', 'PreconditionFailed'],
    ['taken', 'if-match', '"42aefbae01d2dfd981f7da7d823d689e"', 200],
    ['free', 'if-match', '*', 'PreconditionFailed'],
    ['taken', 'if-modified-since', future, 'PreconditionFailed'],
    ['taken', 'if-unmodified-since', past, 'PreconditionFailed'],
    ['taken', 'if-unmodified-since', 'yesterday', 'InvalidArgument'],
    ['free', 'x-amz-rename-source-if-match', '"0"', 'PreconditionFailed'],
    ['free', 'x-amz-rename-source-if-none-match', '*', 'PreconditionFailed'],
    ['free', 'x-amz-rename-source-if-modified-since', future, 'PreconditionFailed'],
    ['free', 'x-amz-rename-source-if-unmodified-since', past, 'PreconditionFailed'],
    ['free', 'x-amz-rename-source-if-unmodified-since', future, 200],
    ['free', 'x-amz-rename-source', '/photos/missing', 'NoSuchKey'],
    ['free', 'x-amz-rename-source', '/other/a%20b', 'NoSuchKey'],
    ['free', 'x-amz-rename-source', '', 'InvalidArgument'],
    ['free', 'x-amz-server-side-encryption', 'AES256', 'InvalidArgument'],
    ['free', 'x-amz-acl', 'private', 'InvalidArgument'],
    ['free', 'x-amz-client-token', 'a b', 'InvalidArgument'],
  ])('to the %s key with %s: %s answers %s', async (to, name, value, expected) => {
    const { rename, keys } = await open();
    expect(await rename(to, { [name]: value })).toBe(expected);
    expect((await keys()).includes('a b')).toBe(expected !== 200);
  });

  it('does nothing when it is repeated with its token, for an hour', async () => {
    const store = await open();
    const { rename, send, keys, rows } = store;
    const token = { 'x-amz-client-token': 'once' };
    expect(await Promise.all([rename('new', token), rename('new', token)])).toEqual([200, 200]);
    await send({ method: 'PUT', target: '/photos/a%20b', body: 'again' });
    expect([await rename('new', token), await rename('other', token)]).toEqual([
      200,
      'IdempotencyParameterMismatch',
    ]);
    expect(await keys()).toEqual(['a b', 'new', 'taken']);
    await store.collect();
    expect(await rows('engine:renamed:')).toEqual([]);
  });

  it("refuses a source that can be read with and without the bucket's name", async () => {
    const { rename, send, keys } = await open();
    await send({ method: 'PUT', target: '/photos/photos/a%20b', body: 'other' });
    expect(await rename('new', { 'x-amz-rename-source': 'photos/a%20b' })).toBe('InvalidArgument');
    expect(await rename('new', { 'x-amz-rename-source': '/photos/photos/a%20b' })).toBe(200);
    expect(await keys()).toContain('a b');
  });

  it('lets only one of two renames have the object', async () => {
    const { rename, keys } = await open();
    expect((await Promise.all([rename('x'), rename('y')])).sort()).toEqual([200, 'NoSuchKey']);
    expect(await keys()).toHaveLength(2);
  });

  it('onto itself keeps the object', async () => {
    const { rename, keys } = await open();
    expect([await rename('a%20b'), await keys()]).toEqual([200, ['a b', 'taken']]);
  });

  it('works in a full bucket, and is refused with versioning', async () => {
    const { rename, set } = await open();
    await set({ versioning: undefined, quota: '{"maxBytes":1,"maxObjects":1}' });
    expect(await rename('new')).toBe(200);
    await set({ versioning: 'Suspended' });
    expect(await rename('x', { 'x-amz-rename-source': 'new' })).toBe('NotImplemented');
  });

  it.each([
    ['s3:GetObject', 'a b'],
    ['s3:DeleteObject', 'a b'],
    ['s3:GetObjectTagging', 'a b'],
    ['s3:PutObject', 'new'],
    ['s3:PutObjectTagging', 'new'],
    ['s3:GetObject', 'neither'],
  ])('needs %s for the key %s', async (Action, key) => {
    const { rename, set } = await open();
    const all = { Principal: '*', Resource: 'arn:aws:s3:::photos/*' };
    const Statement = [
      { ...all, Effect: 'Allow', Action: 's3:*' },
      { ...all, Effect: 'Deny', Action, Resource: `arn:aws:s3:::photos/${key}` },
    ];
    await set({
      policy: JSON.stringify({ Version: '2012-10-17', Statement }),
      'public-access-block': undefined,
    });
    expect(await rename('new', {}, { as: null })).toBe(key === 'neither' ? 200 : 'AccessDenied');
  });

  it('is not taken for a PUT if its parameter is missing', async () => {
    const { rename, keys } = await open();
    expect([await rename('new', {}, { target: '/photos/new' }), await keys()]).toEqual([
      'NotImplemented',
      ['a b', 'taken'],
    ]);
  });
});
