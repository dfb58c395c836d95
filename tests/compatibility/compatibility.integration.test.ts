import { mkdtemp, readdir, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { isShortRun } from '../../base/testing/short_run.ts';
import { s3dOutput } from '../harness/run_s3d.ts';
import { unpack } from './archive.ts';
import { nameOf, noise, text, unfinishedParts, Writer } from './contents.ts';
import { quotaPath, type CleanStore, type Digest, type ExpectedStore, type KilledStore } from './expected.ts';
import { contentsOf, observe } from './observe.ts';
import { expiredObject, ownRemote, pendingObject } from './remotes.ts';
import { RunningStore } from './store.ts';

/** One folder for each format version, with the stores that it left. */
const archives = fileURLToPath(new URL('stores/', import.meta.url));
/** Stores start and stop, on a machine that may be busy. */
vi.setConfig({ testTimeout: 300_000, hookTimeout: 300_000 });

/** An unpacked store and the program on it. */
class OpenedStore<T extends ExpectedStore> {
  readonly expected: T;
  readonly #directory: string;
  #running: RunningStore;

  private constructor(directory: string, expected: T, running: RunningStore) {
    this.#directory = directory;
    this.expected = expected;
    this.#running = running;
  }

  static async open<T extends ExpectedStore>(
    archive: string,
    prepare?: (directory: string) => Promise<void>,
  ): Promise<OpenedStore<T>> {
    const directory = join(await mkdtemp(join(tmpdir(), 's3d-compatibility-')), 'store');
    try {
      await unpack(join(archives, archive), directory);
      await prepare?.(directory);
      const expected = JSON.parse(await readFile(join(directory, 'expected.json'), 'utf8')) as T;
      const running = await RunningStore.start({ directory, backend: expected.backend });
      return new OpenedStore(directory, expected, running);
    } catch (error) {
      await rm(join(directory, '..'), { recursive: true });
      throw error;
    }
  }

  get running(): RunningStore {
    return this.#running;
  }

  async restart(): Promise<void> {
    await this.#running.stop();
    this.#running = await RunningStore.start({
      directory: this.#directory,
      backend: this.expected.backend,
    });
  }

  async close(): Promise<void> {
    await this.#running.kill();
    await rm(join(this.#directory, '..'), { recursive: true });
  }
}

const formatVersions = await readdir(archives);

describe.each(formatVersions)('a store of format version %s', (version) => {
  // A short run reads the stores of every version, but writes only to the oldest and the newest.
  const isOnlyRead = isShortRun && ![1, Math.max(...formatVersions.map(Number))].includes(Number(version));
  // Version 4 changed only the filesystem backend, and version 7 only the distributed one.
  const hasCluster = version !== '4';
  describe.each([...(version === '7' ? [] : ['filesystem']), ...(hasCluster ? ['distributed'] : [])])(
    'with the %s backend',
    (name) => {
      let store: OpenedStore<CleanStore>;
      const hasRemote = Number(version) >= 3;
      const connectRemote = async () =>
        hasRemote && store.running.admin('PATCH', '/remotes/self', ownRemote(store.running));
      beforeAll(async () => {
        store = await OpenedStore.open(join(version, `${name}.tar.zst`));
        await connectRemote();
        return () => store.close();
      });

      it('opens with every object, version, upload, bucket, user and quota as they were', async () => {
        const { seen: expected, users, quota } = store.expected;
        const seen = await observe(store.running);
        const versions = new Map(seen.versions.map((found) => [nameOf(found), found]));
        for (const wanted of expected.versions)
          expect(versions.get(nameOf(wanted)), nameOf(wanted)).toMatchObject(wanted);
        expect(seen.versions.map(nameOf)).toEqual(expected.versions.map(nameOf));
        for (const [bucket, wanted] of Object.entries(expected.buckets))
          expect(seen.buckets[bucket], bucket).toMatchObject(wanted);
        expect(Object.keys(seen.buckets)).toEqual(Object.keys(expected.buckets));
        expect(await store.running.admin('GET', '/users')).toMatchObject(users as object);
        expect(await store.running.admin('GET', quotaPath)).toMatchObject(quota as object);
        expect(await store.running.admin('POST', '/users/export', {})).toMatchObject(
          store.expected.exported ?? {},
        );
        for (const [path, answer] of Object.entries(store.expected.answers ?? {}))
          await expect.poll(() => store.running.admin('GET', path)).toMatchObject(answer);
      });

      it('keeps what a key made at run time may do, and what is locked', async () => {
        const { running, expected } = store;
        for (const keys of [expected.reader, expected.serviceKey].filter((pair) => pair !== undefined)) {
          const read = async (bucket: string, key: string): Promise<number> =>
            (await running.call({ method: 'GET', bucket, key }, keys)).status;
          expect(await read('plain', 'headers')).toBe(200);
          expect(await read('versions', 'document')).toBe(403);
        }
        const locked = expected.seen.versions.filter(({ bucket }) => bucket === 'locked');
        expect(locked.length).toBeGreaterThan(0);
        for (const { bucket, key, versionId } of locked) {
          const deletion = await running.call({ method: 'DELETE', bucket, key, query: { versionId } });
          expect(deletion.status, key).toBe(403);
        }
      });

      if (isOnlyRead) return;
      it('takes writes, overwrites, deletions and the rest of an upload, and holds them after a restart', async () => {
        const contents = contentsOf(store.expected.seen);
        const writer = new Writer(store.running, contents);
        await writer.bucket('later');
        await writer.put({ bucket: 'later', key: 'new' }, text('later', 300_000));
        await writer.put({ bucket: 'plain', key: 'stripes' }, 'overwritten');
        await writer.put({ bucket: 'sealed', key: 'at rest/text' }, noise('overwritten', 200_000));
        await writer.remove({ bucket: 'plain', key: 'noise' });
        await writer.put({ bucket: 'versions', key: 'document' }, 'a later version');
        await writer.remove({ bucket: 'versions', key: 'restored' });
        for (const bucket of ['uploads', 'sealed']) {
          const upload = store.expected.seen.buckets[bucket]?.uploads.find(({ key }) => key === 'unfinished');
          const { key, uploadId } = upload!;
          const last = Buffer.from('the last part, by a later version');
          await writer.part({ bucket, key }, { uploadId, number: unfinishedParts.length + 1 }, last);
          await writer.complete({ bucket, key }, uploadId, Buffer.concat([...unfinishedParts, last]));
        }
        const seen = await observe(store.running);
        expect(contentsOf(seen)).toEqual(contents);
        await store.restart();
        await connectRemote();
        expect(await observe(store.running)).toEqual(seen);
      });

      if (!hasRemote) return;
      it('replicates what was queued, and recalls its tier', async () => {
        const { running } = store;
        await running.admin('POST', '/jobs/replication/resume');
        await running.admin('POST', '/tiers/COLD/recall');
        await expect
          .poll(() => running.call({ method: 'GET', ...pendingObject, bucket: 'replicas' }))
          .toMatchObject({ status: 200 });
        await expect
          .poll(() => running.admin('GET', '/tiers'))
          .toMatchObject({ tiers: [{ state: 'recalled' }] });
        const { body } = await running.send({ method: 'GET', bucket: 'tiered', key: 'cold' });
        expect(body).toEqual(text('cold', 5000));
      });

      if (Number(version) < 5) return;
      it('knows that it is a copy, and can take its tier over', async () => {
        const { running } = store;
        expect(await running.admin('GET', '/tiers')).toMatchObject({ tiers: [{ ownership: 'copied' }] });
        await running.admin('POST', '/tiers/COLD/take-over');
        await expect
          .poll(() => running.admin('GET', '/tiers'))
          .toMatchObject({ tiers: [{ ownership: 'own' }] });
      });

      it('keeps an expiry above older replicas, but not above a newer one', async () => {
        const statusAfter = async (timeMs: number): Promise<number> => {
          const headers = { 'x-amz-s3d-replica': `id=at-${timeMs}&time=${timeMs}` };
          await store.running.send({ method: 'PUT', ...expiredObject, headers, body: 'late' });
          return (await store.running.call({ method: 'GET', ...expiredObject })).status;
        };
        expect([await statusAfter(1.5e12), await statusAfter(1.7e12)]).toEqual([404, 200]);
      });

      if (Number(version) < 16) return;
      it.each(['undone', 'removed'])('brings back what the window of %s has kept', async (bucket) => {
        const { running, expected } = store;
        const job = `/undo/buckets/${bucket}/job`;
        await running.admin('POST', job, { to: expected.undoTo });
        await expect.poll(() => running.admin('GET', job)).toMatchObject({ job: { state: 'done' } });
        const { body } = await running.send({ method: 'GET', bucket, key: 'source' });
        expect(body).toEqual(noise(bucket, 20_000));
      });
    },
  );

  if (!hasCluster) return;
  describe('that was ended by kill -9 under load', () => {
    let store: OpenedStore<KilledStore>;
    beforeAll(async () => {
      store = await OpenedStore.open(join(version, 'killed.tar.zst'));
      return () => store.close();
    });

    it('has every acknowledged write, and each unanswered one wholly or not at all', async () => {
      const { acknowledged, inDoubt, bucket } = store.expected;
      const found = contentsOf(await observe(store.running));
      const digestOf = (key: string): Digest => found.get(nameOf({ bucket, key, versionId: '' })) ?? null;
      for (const [key, digest] of Object.entries(acknowledged)) {
        if (inDoubt[key] === undefined) expect(digestOf(key), key).toBe(digest);
      }
      for (const [key, either] of Object.entries(inDoubt)) expect(either, key).toContain(digestOf(key));
      const known = new Set([...Object.keys(acknowledged), ...Object.keys(inDoubt)]);
      expect(found.size).toBe([...known].filter((key) => digestOf(key) !== null).length);
    });

    it('has its dialect', async () => {
      const dialect = Number(version) < 10 ? 'aws' : 'minio';
      expect(await store.running.admin('GET', '/dialect')).toMatchObject({ dialect });
    });

    if (isOnlyRead) return;
    it('takes writes, and is the same after a restart', async () => {
      const { bucket } = store.expected;
      const contents = contentsOf(await observe(store.running));
      const writer = new Writer(store.running, contents);
      for (let n = 0; n < 20; n++)
        await writer.put({ bucket, key: `${n % 6}/${n % 12}` }, noise(`later ${n}`, 5000));
      await writer.remove({ bucket, key: '0/0' });
      await store.restart();
      expect(contentsOf(await observe(store.running))).toEqual(contents);
    });
  });

  if (isOnlyRead || Number(version) < 7) return;
  it('is recovered whole from the archive on its disks', async () => {
    const store = await OpenedStore.open<CleanStore>(
      join(version, 'distributed.tar.zst'),
      async (directory) => {
        const data = join(directory, 'data');
        await rm(join(data, 'db'), { recursive: true });
        await s3dOutput(['recover', '-yes', '-config', join(directory, 's3d.toml'), '-base-path', data]);
      },
    );
    onTestFinished(() => store.close());
    await store.running.admin('PATCH', '/remotes/self', ownRemote(store.running));
    expect(contentsOf(await observe(store.running))).toEqual(contentsOf(store.expected.seen));
    expect(await store.running.admin('GET', '/users')).toMatchObject(store.expected.users as object);
  });
});
