import { expect, test } from 'vitest';
import { dialects } from '../../base/dialect/dialect.ts';
import { hiddenKeysNote, withUncheckedFolder } from './notes.ts';
import { bucket, openStores } from './testing/stores.ts';

test('the status has the notes that are true in the present dialect', async () => {
  let dialect = dialects.aws;
  const { worker, start } = await openStores({}, { dialect: () => dialect });
  const always = 'versioning: the excluded prefixes and folders get versions here';
  const inMinio = 'policy: in the dialect minio, public access also covers old versions';
  const inAws = [
    'policy: statement 2 denies only anonymous callers, but an Allow that you add here also lets users in',
    'policy: what anybody may do without a key, users may here also do with theirs',
    'policy: public access covers versions only where the policy names their actions, such as s3:GetObjectVersion',
  ];
  await start({ notes: [always, inMinio, ...inAws] });
  dialect = dialects.minio;
  expect((await worker.control.pause(bucket)).notes).toEqual([always, inMinio]);
  dialect = dialects.aws;
  expect((await worker.control.status(bucket))?.notes).toEqual([always, ...inAws]);
});

test('the notes name each unchecked folder once, and at most 20', () => {
  const parents = Array.from({ length: 100 }, (_, at) => `folder${at >> 1}`);
  const notes = parents.reduce(withUncheckedFolder, [hiddenKeysNote]);
  expect(notes).toHaveLength(22);
  expect(notes.slice(-2)).toEqual([expect.stringContaining('"folder19/"'), expect.stringContaining('more')]);
});
