import { expect, test, vi } from 'vitest';
import { putText, setVersioning, standInBucket } from '../../s3/testing/stand_in_bucket.ts';
import type { RemoteBucket } from '../remotes/remote.ts';
import { listKeys, listVersions, openStores, put, read, type Stores } from './testing/stores.ts';

async function startFrom(old: RemoteBucket, versioning?: string): Promise<Stores> {
  const stores = await openStores(versioning === undefined ? {} : { versioning });
  vi.spyOn(stores.remotes, 'bucket').mockResolvedValue(old);
  await stores.start();
  return stores;
}

test.each([
  ['image/png', undefined],
  ['application/octet-stream', undefined],
  ['application/octet-stream', 'Enabled'],
] as const)(
  'an object that became a folder is reported until it is written here (%s, %s)',
  async (type, versioning) => {
    const old = await standInBucket('seaweedfs');
    await old.send({
      method: 'PUT',
      key: 'd/a',
      headers: { 'content-type': type },
      body: Buffer.from('one'),
    });
    await putText(old, 'd/a/b/c', 'two');
    if (versioning !== undefined) await setVersioning(old, versioning);
    const { here, run, verify } = await startFrom(old, versioning);
    expect((await listKeys(here, { prefix: 'd/a/' })).keys).toEqual(['d/a/b/c']);
    await run();
    expect(await verify()).toMatchObject({ state: 'different', problems: 1 });
    await put(here, 'd/a', { content: 'one' });
    expect(await verify()).toMatchObject({ state: 'verified' });
    expect((await listKeys(here)).keys).toEqual(['d/a', 'd/a/b/c']);
  },
);

test('a null version stays below a marker that is not listed as the latest', async () => {
  const old = await standInBucket('seaweedfs');
  await putText(old, 'k', 'one');
  await setVersioning(old, 'Enabled');
  await old.delete({ key: 'k' });
  await old.delete({ key: 'k', versionId: await putText(old, 'k', 'two') });
  const { here, run, verify } = await startFrom(old, 'Enabled');
  await expect(read(here, 'k')).rejects.toMatchObject({ code: 'NoSuchKey' });
  await run();
  expect(await verify()).toMatchObject({ state: 'verified' });
  expect(await read(here, 'k', 'null')).toBe('one');
});

test('a null version that was written above a marker stays current', async () => {
  const old = await standInBucket('seaweedfs');
  await setVersioning(old, 'Enabled');
  await old.delete({ key: 'k' });
  await setVersioning(old, 'Suspended');
  await putText(old, 'k', 'one');
  const { here, run, verify } = await startFrom(old, 'Suspended');
  await run();
  expect(await verify()).toMatchObject({ state: 'verified' });
  expect(await read(here, 'k')).toBe('one');
});

test('an only version that the source does not return for its key is reported', async () => {
  const old = await standInBucket('seaweedfs');
  await setVersioning(old, 'Enabled');
  await putText(old, 'k', 'one');
  await setVersioning(old, 'Suspended');
  await old.delete({ key: 'k', versionId: await putText(old, 'k', 'two') });
  const { run, verify } = await startFrom(old, 'Suspended');
  await run();
  expect(await verify()).toMatchObject({ state: 'different', problems: 1 });
});

test('a version that the source serves from below a marker is current here too', async () => {
  const old = await standInBucket('seaweedfs');
  await setVersioning(old, 'Enabled');
  await putText(old, 'k', 'one');
  await old.delete({ key: 'k' });
  await old.delete({ key: 'k', versionId: await putText(old, 'k', 'two') });
  const { here, run, verify } = await startFrom(old, 'Enabled');
  await run();
  expect(await verify()).toMatchObject({ state: 'verified' });
  expect(await read(here, 'k')).toBe('one');
});

test('a version keeps its place although a lock has changed its time', async () => {
  const old = await standInBucket('seaweedfs');
  await setVersioning(old, 'Enabled');
  const ids: string[] = [];
  for (const content of ['one', 'two', 'three']) ids.unshift(await putText(old, 'k', content));
  await old.putLegalHold({ key: 'k', versionId: ids[2], legalHold: false });
  const { here, run, verify } = await startFrom(old, 'Enabled');
  await run();
  expect(await verify()).toMatchObject({ state: 'verified' });
  expect((await listVersions(here)).versions.map(({ versionId }) => versionId)).toEqual(ids);
});
