import { expect, test } from 'vitest';
import { createHarness } from '../../s3/testing/harness.ts';
import { migrationOf, ROWS } from './rows.ts';
import { bucket, inBucket, listVersions, openStores, put, read, type Stores } from './testing/stores.ts';

const first = { kind: 'import', versionId: 'null', mtimeMs: 5000 } as const;

/** Starts to migrate a key that was written before and after versioning began. The source's listings are changed. */
async function withListing(change: (xml: string) => string): Promise<Stores> {
  const stores = await openStores({ versioning: 'Enabled' });
  await put(stores.source, 'k', { content: 'old', foreign: first });
  await put(stores.source, 'k', { content: 'new' });
  stores.remotes.intercept = async ({ query }, apply) =>
    query.has('versions')
      ? new Response(change(await (await apply()).text()), { headers: { server: 'SeaweedFS' } })
      : apply();
  await stores.start();
  return stores;
}

/** Gives the `null` version the bytes and the ETag of the newer one, as releases before 0.10 did. */
async function spoil({ here, fixture: { state } }: Stores): Promise<void> {
  const name = { ...inBucket, key: 'k', versionId: 'null' };
  await here.deleteObject(name);
  const migration = migrationOf(await here.headBucket(inBucket));
  if (migration)
    await state.batch({ conditions: [], operations: [ROWS.tombstone(migration, name).delete()] });
  await put(here, 'k', { content: 'new', foreign: first });
}

const allLatest = (xml: string): string => xml.replaceAll('<IsLatest>false', '<IsLatest>true');

test.each([false, true])(
  'a null version that is listed as the latest keeps its bytes (read first: %s)',
  async (isRead) => {
    const { source, here, run, verify } = await withListing(allLatest);
    if (isRead) expect(await read(here, 'k', 'null')).toBe('old');
    await run();
    expect(await verify()).toMatchObject({ state: 'verified' });
    expect([await read(here, 'k'), await read(here, 'k', 'null')]).toEqual(['new', 'old']);
    expect(await listVersions(here)).toEqual(await listVersions(source));
  },
);

test('a verification notices that the listing names the wrong version as current', async () => {
  const { source, run, verify } = await withListing((xml) =>
    allLatest(xml)
      .replace('<IsLatest>true', '<IsLatest>false')
      .replace(/(null<\/VersionId><IsLatest>)true/, '$1false'),
  );
  await put(source, 'k', { content: 'newest' });
  expect(await run()).toMatchObject({ problems: 0 });
  expect(await verify()).toMatchObject({ state: 'different', problems: 1 });
});

test('a verification replaces the wrong bytes that an earlier release has copied', async () => {
  const stores = await withListing(allLatest);
  const { here, worker, run, verify } = stores;
  await run();
  await spoil(stores);
  expect((await worker.control.compare(bucket)).differences).toHaveLength(1);
  expect(await verify()).toMatchObject({ state: 'different' });
  expect(await read(here, 'k', 'null')).toBe('old');
});

test('a comparison finds them after the finish, and changes nothing', async () => {
  const stores = await withListing(allLatest);
  const { here, fixture, remotes, run, verify } = stores;
  const { control } = stores.worker;
  await run();
  await verify();
  await control.finish(bucket);
  await run();
  await Promise.all(Array.from({ length: 250 }, (_, at) => put(here, `client/${at}`)));
  const { next: marker, ...page } = await control.compare(bucket);
  expect(page).toEqual({ compared: 0, differences: [] });
  expect(await control.compare(bucket, { marker })).toEqual({ compared: 2, differences: [] });

  await spoil(stores);
  fixture.state.onBatch = () => expect.unreachable();
  expect((await control.compare(bucket, { marker })).differences).toMatchObject([
    { key: 'k', versionId: 'null', kind: 'different' },
  ]);
  // The current version has the same bytes as the spoiled one, and must not answer for it.
  remotes.intercept = async ({ query }, apply) =>
    query.get('versionId') === 'null' ? new Response(null, { status: 400 }) : apply();
  expect((await control.compare(bucket, { marker })).differences).toMatchObject([{ kind: 'unknown' }]);
  remotes.stores.set('old', createHarness({ backend: here }));
  await expect(control.compare(bucket)).rejects.toThrow('leads to this store');
  fixture.state.onBatch = (_, apply) => apply();
});
