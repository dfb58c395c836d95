import { hash } from 'node:crypto';
import { expect, test, vi } from 'vitest';
import { dialects } from '../../base/dialect/dialect.ts';
import { createHarness } from '../../s3/testing/harness.ts';
import { updateBucketSettings } from '../engine/buckets/update_bucket_settings.ts';
import { findBucket } from '../engine/read_bucket.ts';
import { encodeLifecycle } from '../lifecycle/rules.ts';
import { bucket, inBucket, listKeys, openStores, put } from './testing/stores.ts';

const rulesOf = (id: string, days: number): string =>
  encodeLifecycle([{ id, enabled: true, filter: { form: 'filter' }, expiration: { days } }]);
const due =
  '<Rule><ID>due</ID><Status>Enabled</Status><Filter/><Expiration><Date>2001-01-01T00:00:00Z</Date></Expiration></Rule>';
const onlyDue = `<LifecycleConfiguration>${due}</LifecycleConfiguration>`;

async function open() {
  const chosen = { dialect: dialects.minio };
  const dialect = () => chosen.dialect;
  const stores = await openStores({}, { dialect });
  await put(stores.source, 'k');
  await stores.start({ lifecycle: rulesOf('theirs', 7) });
  const s3 = createHarness({ backend: stores.here, dialect });
  const send = async (method: string, body = ''): Promise<string> => {
    const content = body === '' ? {} : { body, headers: { 'content-md5': hash('md5', body, 'base64') } };
    return (await s3.send({ method, target: `/${bucket}?lifecycle`, ...content })).text();
  };
  const ids = async () => (await send('GET')).match(/(?<=<ID>)\w+|NoSuchLifecycle/g)?.join();
  const finish = async (startsLifecycle = true): Promise<void> => {
    await stores.run();
    await stores.verify();
    await stores.worker.control.finish(bucket, { startsLifecycle });
  };
  return { ...stores, chosen, send, ids, finish };
}

test("a client adds a rule to the source's, and none runs before the finish", async () => {
  const { here, context, send, ids, run, finish } = await open();
  await send('PUT', (await send('GET')).replace('</Rule>', `</Rule>${due}`));
  expect(await ids()).toBe('theirs,due');
  await run();
  await here.runLifecycle();
  expect((await listKeys(here)).keys).toEqual(['k']);
  // A paired site gets these settings.
  expect((await findBucket(context, bucket))?.row.settings.has('lifecycle')).toBe(false);
  await finish();
  expect(await ids()).toBe('theirs,due');
  await here.runLifecycle();
  expect((await listKeys(here)).keys).toEqual([]);
});

test.each([
  ['PUT', onlyDue, 'due'],
  ['DELETE', '', 'NoSuchLifecycle'],
])('the finish does not undo a %s, even in the other dialect', async (method, body, expected) => {
  const { chosen, send, ids, finish } = await open();
  await send(method, body);
  expect(await ids()).toBe(expected);
  chosen.dialect = dialects.aws;
  expect(await ids()).toBe('NoSuchLifecycle');
  await finish();
  expect(await ids()).toBe(expected);
});

test.each(['drop', 'cancel'])('edited rules do not start after a %s', async (end) => {
  const { worker, send, ids, finish } = await open();
  await send('PUT', onlyDue);
  await (end === 'drop' ? finish(false) : worker.control.cancel(bucket));
  expect(await ids()).toBe('NoSuchLifecycle');
});

test('the status says that rules wait, also if they were set after a deletion', async () => {
  const { worker, send, finish } = await open();
  const waits = async () => (await worker.control.status(bucket))?.showsIdleRules;
  expect(await waits()).toBe(true);
  await send('DELETE');
  expect(await waits()).toBe(false);
  await send('PUT', onlyDue);
  expect(await waits()).toBe(true);
  await finish();
  expect(await waits()).toBe(false);
});

test("rules that were set without sight of the source's leave the choice to the finish", async () => {
  const { context, send, ids, finish } = await open();
  await updateBucketSettings(context, { ...inBucket, change: () => ({ lifecycle: rulesOf('ours', 9) }) });
  expect(await ids()).toBe('ours');
  await send('PUT', onlyDue);
  await expect(finish()).rejects.toThrow('"days":7');
  await send('DELETE');
  await finish();
  expect(await ids()).toBe('NoSuchLifecycle');
});

test('a read that the finish overtakes still shows the rules', async () => {
  const { here, worker, finish } = await open();
  vi.spyOn(worker.migrationSource, 'heldRules').mockImplementationOnce(() => finish().then(() => undefined));
  expect((await here.headBucket(inBucket)).settings.get('lifecycle')).toBe(rulesOf('theirs', 7));
});

test.each([false, true])(
  'the finish does not undo a deletion in the dialect aws (after a PUT: %s)',
  async (puts) => {
    const { chosen, send, ids, finish } = await open();
    chosen.dialect = dialects.aws;
    if (puts) await send('PUT', onlyDue);
    await send('DELETE');
    await finish();
    expect(await ids()).toBe('NoSuchLifecycle');
  },
);

test('the finish does not undo a replacement in the dialect aws', async () => {
  const { chosen, send, ids, finish } = await open();
  chosen.dialect = dialects.aws;
  await send('PUT', onlyDue);
  await expect(finish()).rejects.toThrow('"days":7');
  await finish(false);
  expect(await ids()).toBe('due');
});

test('the finish does not undo a deletion that arrives as from a paired site', async () => {
  const { context, ids, finish } = await open();
  for (const lifecycle of [rulesOf('ours', 9), undefined])
    await updateBucketSettings(context, { ...inBucket, change: () => ({ lifecycle }) });
  await finish();
  expect(await ids()).toBe('NoSuchLifecycle');
});

test('a deletion that the finish overtakes removes the started rules', async () => {
  const { chosen, worker, send, ids, finish } = await open();
  chosen.dialect = dialects.aws;
  vi.spyOn(worker.migrationSource, 'heldRules').mockImplementationOnce(() => finish().then(() => undefined));
  await send('DELETE');
  expect([(await worker.control.status(bucket))?.state, await ids()]).toEqual([
    'finished',
    'NoSuchLifecycle',
  ]);
});
