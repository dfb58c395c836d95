import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { Backend, ForeignVersion, VersionSummary } from '../../../backend/backend.ts';
import { compareVersions } from '../../../backend/engine/rows/row_keys.ts';
import { anyone, bytesOf, get, newBucket, put, refusal, startUpload, uploadParts } from '../requests.ts';

const longAgoMs = Date.UTC(2020, 0, 1);
const imported = { kind: 'import', versionId: 'from.Elsewhere_1', mtimeMs: longAgoMs } as const;

/** Versions with few different times, and IDs of every form: this store's, another's, one that only looks like ours, and null. */
const histories = fc
  .uniqueArray(
    fc.record({ n: fc.nat(11), ms: fc.nat(2), sequence: fc.nat(1), isMarker: fc.boolean(), turn: fc.nat() }),
    { selector: ({ n }) => n, minLength: 2, maxLength: 6 },
  )
  .map((versions) =>
    versions.map(({ n, ms, ...rest }) => {
      const mtimeMs = longAgoMs + ms;
      const own = mtimeMs.toString(16).padStart(12, '0') + String(n).padStart(20, '0');
      const versionId = ['null', 'f'.repeat(32), 'uuid-2', 'uuid-3'][n] ?? own;
      return { ...imported, ...rest, mtimeMs, versionId };
    }),
  );

export function foreignVersionCases(backend: () => Backend): void {
  async function versionedKey() {
    const where = { bucket: await newBucket(backend()), key: 'k', authorize: anyone };
    await backend().updateBucketSettings({ ...where, change: () => ({ versioning: 'Enabled' }) });
    return where;
  }
  type Where = Awaited<ReturnType<typeof versionedKey>>;

  async function* oneByOne(where: Where): AsyncGenerator<VersionSummary> {
    for (let marker = {}; ;) {
      const page = await backend().listObjectVersions({ ...where, prefix: '', maxKeys: 1, ...marker });
      yield* page.versions;
      if (page.nextKeyMarker === undefined) return;
      marker = { keyMarker: page.nextKeyMarker, versionIdMarker: page.nextVersionIdMarker };
    }
  }

  const insert = (where: Where, foreign: ForeignVersion & { isMarker?: boolean }) =>
    foreign.isMarker === true
      ? backend().deleteObject({ ...where, foreign })
      : put(backend(), where, foreign.versionId, { foreign });

  async function expectHistory(where: Where, versions: (ForeignVersion & { isMarker: boolean })[]) {
    const expected = versions.toSorted((a, b) => compareVersions(b, a));
    expect(await Array.fromAsync(oneByOne(where))).toMatchObject(
      expected.map(({ versionId, mtimeMs }, at) => ({
        versionId,
        lastModifiedMs: mtimeMs,
        isLatest: at === 0,
      })),
    );
    if (expected[0]?.isMarker === false)
      expect(String(await get(backend(), where))).toBe(expected[0].versionId);
    else await refusal(get(backend(), where), 'NoSuchKey');
    for (const { versionId } of expected.filter(({ isMarker }) => !isMarker))
      expect(String(await bytesOf(await backend().getObject({ ...where, versionId })))).toBe(versionId);
  }

  describe('versions of another store', () => {
    it('keeps an overtaken replica deleted until a newer one arrives', async () => {
      const where = await versionedKey();
      const older = { kind: 'replica', versionId: 'older', mtimeMs: longAgoMs, isMarker: false } as const;
      const newer = { ...older, versionId: 'newer', mtimeMs: longAgoMs + 1 };
      await insert(where, { ...older, standing: 'overtaken' });
      await refusal(get(backend(), where), 'NoSuchKey');
      await insert(where, newer);
      await expectHistory(where, [older, newer]);
    });

    it('have the same order however they arrive, and can be read and deleted by their IDs', async () => {
      const property = fc.property(histories, fc.boolean(), async (versions, isAtOnce) => {
        const where = await versionedKey();
        if (isAtOnce) await Promise.all(versions.map((version) => insert(where, version)));
        else for (const version of versions) await insert(where, version);
        const leaving = versions.toSorted((a, b) => a.turn - b.turn);
        for (const [at, version] of leaving.entries()) {
          await refusal(insert(where, version), 'VersionAlreadyExists');
          await expectHistory(where, leaving.slice(at));
          await backend().deleteObject({ ...where, versionId: version.versionId });
        }
        await backend().deleteBucket(where);
      });
      await fc.assert(property, { numRuns: 12 });
    });

    it('keep their ETag and small parts, and go below a newer version', async () => {
      const where = await versionedKey();
      await put(backend(), where, 'written here');
      const upload = await startUpload(backend(), where);
      const parts = await uploadParts(backend(), upload, ['a', 'b']);
      await backend().completeMultipartUpload({ ...upload, parts, foreign: { ...imported, etag: 'abc-2' } });
      const version = { ...where, versionId: imported.versionId };
      const tags = new Map([['a', 'b']]);
      await backend().updateObject({ ...version, tags });
      expect(await backend().headObject(version)).toMatchObject({ etag: 'abc-2', partsCount: 2, tags });
      expect(String(await get(backend(), where))).toBe('written here');
    });

    it('can be deleted while they are listed, and are then missing and not invalid', async () => {
      const where = await versionedKey();
      for (const sequence of [0, 1, 2])
        await insert(where, { ...imported, versionId: `v${sequence}`, sequence });
      const deleted = [];
      for await (const { versionId } of oneByOne(where))
        deleted.push((await backend().deleteObject({ ...where, versionId })).versionId);
      expect(deleted).toEqual(['v2', 'v1', 'v0']);
      await refusal(backend().headObject({ ...where, versionId: 'v1' }), 'NoSuchVersion');
    });

    it('are refused with an impossible identity, or in a bucket without versioning', async () => {
      const where = await versionedKey();
      const future = { kind: 'replica', mtimeMs: Date.UTC(2999, 0, 1) } as const;
      for (const wrong of [{ versionId: 'a\nb' }, { mtimeMs: -1 }, { sequence: 0.5 }, { etag: '"' }, future])
        await refusal(insert(where, { ...imported, ...wrong }), 'InvalidArgument');
      await refusal(insert({ ...where, bucket: await newBucket(backend()) }, imported), 'InvalidRequest');
    });
  });
}
