import { cp, mkdtemp, readdir, readFile, rm, truncate, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { quietLogger } from '../../../base/testing/quiet_logger.ts';
import {
  anyone,
  get,
  newBucket,
  patternOf,
  put,
  startUpload,
  uploadParts,
} from '../../../tests/contract/requests.ts';
import { remainingDamage } from '../../engine/content/damage_check.ts';
import { maxListedDamage } from '../../engine/content/damage_list.ts';
import { ContentFiles } from '../file_data_store.ts';
import { openAuditedBackend } from '../filesystem_backend.ts';
import { doubtOldMark, FileCheck } from './file_check.ts';
import { FileScrubber } from './file_scrubber.ts';

const patience = { timeout: 30_000 };
const tooMany = Array.from({ length: maxListedDamage + 5 }, (_, at) => `k${String(at).padStart(3, '0')}`);
vi.setConfig({ testTimeout: 90_000 });

async function open(basePath: string) {
  const fs = join(basePath, 'fs');
  const opened = await openAuditedBackend({
    ...{ basePath, region: 'test', logger: quietLogger },
    onState: (state) => doubtOldMark(state, fs),
  });
  const { context, engine } = opened;
  const check = new FileCheck(context, new ContentFiles(opened.files.directory, {}));
  const scrubber = await FileScrubber.open(context, {
    settings: () => ({ rate: 'auto', intervalMs: 86_400_000 }),
    order: { isPaused: true },
    isInDoubt: () => check.isInDoubt,
  });
  scrubber.start();
  const idle = () => expect.poll(() => scrubber.status().state, patience).toBe('idle');
  return {
    ...{ context, engine, check, scrubber, idle },
    names: async () => (await remainingDamage(context)).map(({ key }) => key),
    scrub: () => (scrubber.follow({ isPaused: false, request: String(Math.random()) }), idle()),
    close: async () => {
      await Promise.all([check.close(), scrubber.close()]);
      await engine.close();
    },
  };
}

async function setUp() {
  const basePath = await mkdtemp(join(tmpdir(), 's3d-scrub-'));
  const fs = join(basePath, 'fs');
  const store = { ...(await open(basePath)), fs };
  onTestFinished(async () => {
    await store.close();
    await rm(basePath, { recursive: true });
  });
  const bucket = await newBucket(store.engine);
  const at = (key: string) => ({ bucket, key, authorize: anyone });
  const files = async () =>
    (await readdir(fs, { recursive: true }))
      .filter((name) => /\/\w{64}-/.test(name))
      .map((name) => join(fs, name));
  return Object.assign(store, {
    at,
    files,
    /** Returns the files that the action has added. */
    added: async (action: () => Promise<unknown>) => {
      const before = await files();
      await action();
      return (await files()).filter((file) => !before.includes(file));
    },
    putAll: (keys: readonly string[]) =>
      Promise.all(keys.map((key) => put(store.engine, at(key), patternOf(100)))),
    deleteAll: (keys: readonly string[]) =>
      Promise.all(keys.map((key) => store.engine.deleteObject(at(key)))),
    restart: async (meanwhile?: () => Promise<unknown>) => {
      await store.close();
      await meanwhile?.();
      Object.assign(store, await open(basePath));
    },
  });
}

async function flip(file = '', at = 10): Promise<void> {
  const bytes = await readFile(file);
  bytes[at] = bytes[at]! ^ 1;
  await writeFile(file, bytes);
}

test('names damaged, short and missing files of objects and parts, until they are gone or whole', async () => {
  const store = await setUp();
  const { engine, at, added } = store;
  await store.putAll(['good']);
  const [flipped] = await added(() => store.putAll(['flip\0ped']));
  await flip(flipped);
  await truncate((await added(() => store.putAll(['short'])))[0]!, 50);
  const upload = await startUpload(engine, at('parts'));
  const parts = await uploadParts(engine, upload, [patternOf(5 * 1024 ** 2), patternOf(77)]);
  for (const file of await store.files()) if ((await readFile(file)).length === 81) await rm(file);

  await store.scrub();
  expect(await remainingDamage(store.context)).toMatchObject([
    { key: 'parts', upload: { id: upload.uploadId, partNumber: 2 } },
    { key: 'flip\0ped' },
    { key: 'short' },
  ]);
  await engine.completeMultipartUpload({ ...upload, parts });
  await flip(flipped);
  await store.restart();
  expect(await store.names()).toHaveLength(3);
  await store.scrub();
  expect(await store.names()).toEqual(['parts', 'short']);
  expect(store.scrubber.status()).toMatchObject({ damagedRanges: 2 });
  await store.putAll(['short']);
  await store.deleteAll(['parts']);
  expect(await store.names()).toEqual([]);
});

test('an undo does not bring back an object that was damaged while no scrub saw it', async () => {
  const store = await setUp();
  const { engine, at, added } = store;
  const { bucket } = at('');
  await engine.undo.enable();
  const [file = ''] = await added(() => put(engine, at('damaged'), patternOf(9 * 1024 ** 2)));
  await put(engine, at('good'), patternOf(9 * 1024 ** 2));
  const toMs = Date.now() + 1;
  await expect.poll(() => Date.now()).toBeGreaterThan(toMs);
  await store.putAll(['damaged', 'good']);
  await flip(file, 8 * 1024 ** 2);

  await engine.undo.start({ bucket, toMs });
  await expect.poll(async () => (await engine.undo.lastJob(bucket))?.state, patience).toBe('finished');
  expect(await engine.undo.lastJob(bucket)).toMatchObject({
    counts: { reverted: 1, failed: 1 },
    problems: [expect.stringContaining('"damaged": Its bytes are missing or damaged')],
  });
  expect(await engine.headObject(at('damaged'))).toMatchObject({ sizeBytes: 100 });
});

test('does not report an object that is deleted under its hands', async () => {
  const store = await setUp();
  await store.putAll(['k']);
  const { data } = store.context;
  const read = data.read.bind(data);
  vi.spyOn(data, 'read').mockImplementation(async (locator, options) => {
    await store.deleteAll(['k']);
    await data.remove(locator);
    return read(locator, options);
  });
  await store.scrub();
  expect(await store.files()).toEqual([]);
  expect(store.scrubber.status().damagedRanges).toBe(0);
});

test('goes on after a pause and a restart at the file where it was', async () => {
  const store = await setUp();
  await store.putAll(['a', 'b', 'c', 'd']);
  const { data } = store.context;
  const read = data.read.bind(data);
  let reads = 0;
  vi.spyOn(data, 'read').mockImplementation((locator, options) => {
    if (++reads === 3) store.scrubber.follow({ isPaused: true });
    return read(locator, options);
  });
  store.scrubber.follow({ isPaused: false });
  await expect.poll(() => reads, patience).toBe(3);
  await store.restart();
  store.scrubber.follow({ isPaused: false });
  await store.idle();
  expect(store.scrubber.activity).toMatchObject({ scrubbedBytes: 200, scrubs: 1 });
  expect(store.scrubber.status()).toMatchObject({ checkedBytes: 400 });
});

test.each(['a scrub', 'reads'])(
  'warns of damage that %s could not list, until it is named and gone',
  async (by) => {
    const store = await setUp();
    await store.putAll(tooMany);
    await store.scrub();
    for (const file of await store.files()) await flip(file);
    if (by === 'a scrub') await store.scrub();
    else for (const key of tooMany) await expect(get(store.engine, store.at(key))).rejects.toThrow();
    await store.restart();
    await store.deleteAll(await store.names());
    expect(await store.names()).toEqual([]);
    expect(await store.scrubber.warnings()).toEqual([expect.stringContaining('scrub resume')]);
    store.scrubber.follow({ isPaused: false });
    await expect.poll(() => store.scrubber.warnings(), patience).toEqual([]);
    expect(await store.names()).toEqual(tooMany.slice(maxListedDamage));
  },
);

test('warns of a version whose content has no row', async () => {
  const store = await setUp();
  const [file = ''] = await store.added(() => store.putAll(['k']));
  await store.context.state.delete('objects', Buffer.from(/\w{64}/.exec(file)![0], 'hex'));
  await store.scrub();
  expect(await store.scrubber.warnings()).toEqual([expect.stringContaining('damaged metadata of 1 object')]);
});

test('doubts an older copy of the files from the start, until all missing ones are named and gone', async () => {
  const store = await setUp();
  const copy = `${store.fs}.old`;
  await store.putAll(['a', 'b', 'c', 'd']);
  await store.restart(() => cp(store.fs, copy, { recursive: true }));
  await store.putAll(tooMany);
  await store.restart(async () => {
    await rm(store.fs, { recursive: true });
    await cp(copy, store.fs, { recursive: true });
  });
  // This start has renewed the mark.
  await store.restart();
  store.check.job.setPaused(true);
  await store.check.start();
  expect(await store.check.warnings()).toEqual([
    { unknown: expect.stringContaining('may lack files') as string },
  ]);
  store.check.job.setPaused(false);
  await expect.poll(store.names, patience).toHaveLength(maxListedDamage);
  await store.deleteAll(await store.names());
  expect(await store.check.warnings()).toEqual([expect.stringContaining('files are missing')]);
  await expect.poll(store.names, patience).toEqual(tooMany.slice(maxListedDamage));
  await store.deleteAll(await store.names());
  await expect.poll(() => store.check.warnings(), patience).toEqual([]);
});

test('notices files that vanish while it runs', async () => {
  const store = await setUp();
  await store.check.start();
  await store.putAll(['a', 'b']);
  expect(await store.check.warnings()).toEqual([]);
  for (const file of await store.files()) await rm(file);
  expect(await store.check.warnings()).toEqual([expect.stringContaining('files are missing')]);
  await expect.poll(store.names, patience).toEqual(['a', 'b']);
  await rm(store.fs, { recursive: true });
  expect(await store.check.warnings()).toEqual([expect.stringContaining('emptied, replaced or unmounted')]);
});
