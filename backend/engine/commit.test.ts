import { afterEach, beforeEach, expect, it } from 'vitest';
import { isEssential } from '../../s3db/database.ts';
import { StorageFullError } from '../../s3db/errors.ts';
import { anyone, newBucket, put } from '../../tests/contract/requests.ts';
import type { BucketSetting } from '../backend.ts';
import { openFixture, type Fixture } from './testing/fixture.ts';

const refused = { code: 'ServiceUnavailable' };
let fixture: Fixture;
let bucket: string;

beforeEach(async () => {
  fixture = await openFixture();
  bucket = await newBucket(fixture.engine);
});
afterEach(() => fixture.close());

function fillDatabase(): void {
  fixture.state.onBatch = (batch, apply) =>
    isEssential(batch) ? apply() : Promise.reject(new StorageFullError('nearly full'));
}

const remove = (key: string): Promise<unknown> =>
  fixture.engine.deleteObject({ bucket, key, authorize: anyone });

const set = (name: BucketSetting, text: string | undefined): Promise<void> =>
  fixture.engine.updateBucketSettings({ bucket, authorize: anyone, change: () => ({ [name]: text }) });

it('a nearly full database refuses overwrites, also by smaller objects, and takes deletions', async () => {
  await put(fixture.engine, { bucket, key: 'k' }, 'before');
  fillDatabase();
  await expect(put(fixture.engine, { bucket, key: 'k' }, 'beside')).rejects.toMatchObject(refused);
  await expect(put(fixture.engine, { bucket, key: 'k' }, 'less')).rejects.toMatchObject(refused);
  await remove('k');
});

it('a nearly full database takes a delete marker only if it hides an object', async () => {
  await set('versioning', 'Enabled');
  await put(fixture.engine, { bucket, key: 'k' }, 'x');
  fillDatabase();
  expect(await remove('k')).toMatchObject({ deleteMarker: true });
  await expect(remove('k')).rejects.toMatchObject(refused);
  await expect(remove('never there')).rejects.toMatchObject(refused);
});

it('a nearly full database takes the settings that lead to deletions', async () => {
  await set('policy', '{}');
  fillDatabase();
  await expect(set('cors', '[]')).rejects.toMatchObject(refused);
  await set('policy', undefined);
  await set('lifecycle', '[]');
});
