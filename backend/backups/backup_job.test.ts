import { randomBytes } from 'node:crypto';
import { mkdir, mkdtemp, readdir, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { openFixture } from '../engine/testing/fixture.ts';
import { readBackups } from '../state/backup_rows.ts';
import { auditHaltedKey } from '../state/lineage.ts';
import { MemoryState } from '../testing/memory_state.ts';
import { quietLogger } from '../../base/testing/quiet_logger.ts';
import { createHarness, openHarness } from '../../s3/testing/harness.ts';
import { TestRemotes } from '../../s3/testing/remotes.ts';
import { encodeBackup } from '../../s3db/state/backup_file.ts';
import { backupSchema } from '../../server/config/backup.ts';
import { backups } from '../../server/features/backups.ts';
import { BackupJob } from './backup_job.ts';
import { folderPlace } from './folder_place.ts';
import type { BackupPlace } from './place.ts';
import { remotePlace } from './remote_place.ts';
import { noSchedule, scheduleRow } from './schedule_row.ts';

const dayMs = 86_400_000;
let folder: string;
let state: MemoryState;
let place: BackupPlace;
let nowMs: number;
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 's3d-backups-'));
  place = folderPlace(folder, async () => ({ freeBytes: 1e12, sizeBytes: 1e12 }));
  state = new MemoryState();
  state.timeMs = () => nowMs;
  nowMs = Date.UTC(2030, 0, 0);
});
afterEach(() => rm(folder, { recursive: true }));

function backupOf(rows: number, rowBytes = 10): AsyncGenerator<Uint8Array> {
  const head = {
    cluster: '0'.repeat(32),
    index: 1,
    term: 1,
    logTime: null,
    created: new Date(nowMs).toISOString(),
  };
  return encodeBackup(
    head,
    Readable.from(
      Array.from({ length: rows }, (_, at) => [Buffer.from(`t\0${1000 + at}`), randomBytes(rowBytes)]),
    ),
  );
}

async function* cutShort(): AsyncGenerator<Uint8Array> {
  yield* backupOf(1);
  throw new Error('the replica is gone');
}

/** Lets time pass, and has a new process look for work. */
async function after(
  ms: number,
  options: Partial<ConstructorParameters<typeof BackupJob>[0]> & { readonly isAsked?: true } = {},
): Promise<void> {
  nowMs += ms;
  const { loop, job } = new BackupJob({
    state,
    holder: 'a',
    host: 'a',
    intervalMs: dayMs,
    keep: 2,
    logger: quietLogger,
    nowMs: () => nowMs,
    wallMs: () => nowMs,
    source: () => backupOf(1),
    place: async () => place,
    ...options,
  });
  if (options.isAsked) job.runNow();
  await loop.runNow().finally(() => loop.close());
}

/** Returns the day of each backup in the folder, and the names of other files. */
async function days(): Promise<string> {
  return (await readdir(folder))
    .toSorted()
    .map((name) => /^metadata-2030010(\d).*backup$/.exec(name)?.[1] ?? name)
    .join();
}

const warnings = async (): Promise<unknown> =>
  backups.warnings?.({ engine: { state }, context: { config: { backup: { interval: dayMs } } } } as never)();

test('each interval and each request get one backup, for which content is held', async () => {
  await after(dayMs);
  const batch = vi.spyOn(state, 'batch');
  await after(dayMs / 2);
  expect(batch).not.toHaveBeenCalled();
  await after(1000, { isAsked: true });
  expect(await days()).toBe('1,1');
  expect((await readBackups(state)).at(-1)?.createdMs).toBe(nowMs);
  expect(await warnings()).toEqual([]);
  nowMs += 3 * dayMs;
  expect(await warnings()).toEqual([expect.stringContaining('overdue')]);
});

test("a name has the real time, although the store's clock is behind", async () => {
  await after(dayMs, { wallMs: () => nowMs + 3 * dayMs });
  expect(await days()).toBe('4');
});

test('only the oldest of its own backups are deleted', async () => {
  await after(dayMs, { state: Object.assign(new MemoryState(), { timeMs: () => nowMs }) });
  await writeFile(join(folder, 'notes'), '');
  for (let day = 2; day <= 5; day++) await after(dayMs);
  expect(await days()).toBe('1,4,5,notes');
});

test('backups elsewhere count for nothing here', async () => {
  await after(dayMs, { place: async () => ({ ...place, location: 'former' }) });
  await after(dayMs, { keep: 1 });
  expect(await days()).toBe('1,2');
});

test.each([
  ['mount its disk', async () => folderPlace(join(folder, 'mistyped'))],
  ['no such remote', () => Promise.reject(new Error('no such remote'))],
])('a new place is tried without waiting for the interval (%s)', async (message, other) => {
  await after(dayMs);
  await expect(after(300_000, { place: other })).rejects.toThrow(message);
  expect(await warnings()).toEqual([expect.stringContaining('has failed')]);
});

test("a backup in another host's folder is left to that host", async () => {
  await after(dayMs);
  await after(dayMs, { keep: 1, host: 'b', place: async () => ({ ...place, remove: async () => false }) });
  await after(dayMs);
  expect(await days()).toBe('2,3');
});

test.each<[string, Parameters<typeof after>[1]]>([
  ['the replica is gone', { source: cutShort }],
  ['', { source: () => Readable.from([Buffer.from('no backup')]) }],
  ['another backup', { place: async () => ({ ...place, read: () => backupOf(2) }) }],
  [
    'nearly full',
    { place: async () => folderPlace(folder, async () => ({ freeBytes: 1e8, sizeBytes: 1e10 })) },
  ],
  ['mount its disk', { place: async () => folderPlace(join(folder, 'absent')) }],
])('a failure (%j) leaves no file, costs no good backup, warns and is retried', async (message, options) => {
  await after(dayMs);
  await expect(after(dayMs, { keep: 1, ...options })).rejects.toThrow(message || Error);
  await after(1000);
  expect([await days(), (await readBackups(state)).length]).toEqual(['1', 1]);
  expect(await warnings()).toEqual([expect.stringContaining('has failed')]);
  await after(300_000);
  expect([await days(), await warnings()]).toEqual(['1,2', []]);
});

test('the part that a killed process leaves is removed', async () => {
  await expect(
    after(dayMs, { source: cutShort, place: async () => ({ ...place, removeParts: async () => undefined }) }),
  ).rejects.toThrow();
  expect(await days()).toContain('.part');
  await after(dayMs);
  expect(await days()).toBe('2');
});

test('a restored store deletes no backup until deletion is resumed', async () => {
  let snapshot = noSchedule;
  await after(dayMs);
  await after(dayMs, {
    async *source() {
      snapshot = (await scheduleRow.read(state)) ?? noSchedule;
      yield* backupOf(1);
    },
  });
  await scheduleRow.write(state, snapshot);
  await state.set('state', auditHaltedKey, Buffer.from('restored'));
  await after(dayMs, { keep: 1 });
  expect(await days()).toBe('1,2,3');
  await state.delete('state', auditHaltedKey);
  await after(dayMs, { keep: 1 });
  expect(await days()).toBe('4');
});

test('a restored store does not go on reporting a failure from before its backup', async () => {
  await expect(after(dayMs, { source: cutShort })).rejects.toThrow('gone');
  await state.set('state', auditHaltedKey, Buffer.from('restored'));
  await after(1000);
  expect([await days(), await warnings()]).toEqual(['1', []]);
});

test('a remote gets a backup in parts, and keeps neither old versions nor unfinished uploads', async () => {
  const remotes = new TestRemotes({ far: await openHarness() });
  const where = { remote: 'far', bucket: 'backups', prefix: 'site/', signal: new AbortController().signal };
  const bucket = await remotes.bucket(where);
  await bucket.send({ method: 'PUT', headers: { 'x-amz-bucket-object-lock-enabled': 'true' } });
  place = await remotePlace(remotes, where, { state } as never);
  await after(dayMs);
  await after(dayMs, { keep: 1, source: () => backupOf(170, 100_000) });
  await expect(after(dayMs, { source: cutShort })).rejects.toThrow('gone');
  await after(dayMs, { keep: 1 });
  expect(remotes.calls.some(({ query }) => query.get('partNumber') === '2')).toBe(true);
  expect((await bucket.listVersions({ maxKeys: 9 })).versions.map(({ key }) => key.slice(0, 22))).toEqual([
    'site/metadata-20300104',
  ]);
  expect((await bucket.send({ method: 'GET', query: { uploads: '' } })).text).not.toContain('<Upload>');
});

test.each([
  ['this store', true, true],
  ['this store, with a key that may not ask', true, false],
  ['another store', false, true],
  ['another store, with a key that may not ask', false, false],
])('a bucket with the name of one of ours counts only if it is not ours: %s', async (_, isOwn, mayAsk) => {
  const own = await openFixture();
  onTestFinished(() => own.close());
  const remotes = new TestRemotes({ own: createHarness({ backend: own.engine }), far: await openHarness() });
  const where = { bucket: 'backups', prefix: '', signal: new AbortController().signal };
  for (const remote of ['own', 'far'])
    await (await remotes.bucket({ ...where, remote })).send({ method: 'PUT' });
  remotes.intercept = async ({ query }, apply) =>
    query.has('versioning') && !mayAsk ? new Response('', { status: 403 }) : apply();
  const failure = await after(dayMs, {
    place: () =>
      remotePlace(remotes, { ...where, remote: isOwn ? 'own' : 'far' }, { state: own.state } as never),
  }).then(() => '', String);
  expect(failure).toMatch(isOwn ? /this store/ : /^$/);
  expect(await warnings()).toHaveLength(isOwn ? 1 : 0);
  expect(await readBackups(state)).toHaveLength(isOwn ? 0 : 1);
  expect(
    (await own.state.scan({ table: 'multipart', prefix: Buffer.from('backups'), limit: 1 })).items,
  ).toEqual([]);
});

test.each([
  ['.', 1, [expect.stringContaining('only database replica')]],
  ['.', 3, []],
  ['/dev', 1, []],
  ['absent', 1, []],
])('health says if the folder %s would be lost with %i replicas', async (path, length, expected) => {
  const db = [{ path: folder }];
  const config = { backup: { interval: dayMs, path }, base_path: folder, db };
  const view = { databases: async () => Array.from({ length }) };
  expect(await backups.warnings?.({ engine: { state }, view, context: { config } } as never)()).toEqual(
    expected,
  );
});

test.each([
  { keep: 3 },
  { remote: 'r' },
  { path: 'p', remote: 'r', bucket: 'b' },
  { path: 's3://b' },
  { path: 'p', keep: 0 },
])('%j is refused', (table) => {
  expect(backupSchema.safeParse(table).success).toBe(false);
});

test.each([
  ['.', []],
  ['/dev', [expect.stringContaining('the disk of the metadata')]],
])('on the filesystem backend, health judges backups beside metadata in %s', async (path, expected) => {
  await mkdir(join(folder, 'fs'));
  const config = {
    backend: 'filesystem',
    backup: { interval: dayMs, path },
    metadata: { path },
    base_path: folder,
  };
  expect(await backups.warnings?.({ engine: { state }, context: { config } } as never)()).toEqual(expected);
});
