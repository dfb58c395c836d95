import { describe, expect, onTestFinished, test } from 'vitest';
import type { ForeignVersion, LifecycleRule } from '../../backend.ts';
import { encodeLifecycle } from '../../lifecycle/rules.ts';
import { queueVersions } from '../../replication/local_versions.ts';
import { dayMs, inBucket, Site, unreachable } from '../../replication/testing/site.ts';
import { routesOf } from '../../replication_configuration.ts';
import type { VersionRow } from '../rows/version_row.ts';
import { currentOf } from './find_version.ts';
import { rewriteVersion } from './heads.ts';
import { readTarget } from './targets.ts';

const k = { ...inBucket, key: 'k' };
const expiry = { expiration: { days: 10 } };
const cleanup = { expiration: { deleteMarker: true } };
const noncurrent = { noncurrentExpiration: { days: 1 } };

/** Two sites with the same lifecycle rules, of which east replicates to west. */
interface Pair {
  readonly east: Site;
  readonly west: Site;
  /** Lets days pass, and runs the rules at both sites after each. */
  readonly wait: (days: number) => Promise<void>;
}

async function openPair(...rules: Partial<LifecycleRule>[]): Promise<Pair> {
  const [east, west] = await Promise.all([Site.open(), Site.open()]);
  east.connect(west);
  west.connect(east);
  await east.setRules({});
  const lifecycle = encodeLifecycle(
    rules.map((rule, at) => ({ id: String(at), enabled: true, filter: { form: 'filter' }, ...rule })),
  );
  for (const site of [east, west]) {
    onTestFinished(() => site[Symbol.asyncDispose]());
    await site.set({ lifecycle });
  }
  const wait = async (days: number): Promise<void> => {
    for (let day = 0; day < days; day++) {
      east.nowMs = west.nowMs = Math.max(east.nowMs, west.nowMs) + dayMs;
      await Promise.all([east.engine.runLifecycle(), west.engine.runLifecycle()]);
    }
  };
  return { east, west, wait };
}

/** Writes a version that west refuses until `network` is reset. */
async function putRefused(east: Site, content: string): Promise<void> {
  refuse(east, await east.put('k', content));
}

function refuse(east: Site, ...versionIds: string[]): void {
  east.network = async (call, apply) =>
    versionIds.some((id) => JSON.stringify(call.headers).includes(id))
      ? new Response('<Error><Code>QuotaExceeded</Code><Message>no</Message></Error>', { status: 403 })
      : apply();
}

async function sendAll(east: Site): Promise<void> {
  east.network = undefined;
  await east.send();
  expect(await east.backlog()).toBe(0);
}

async function sendAgain(east: Site): Promise<void> {
  const target = await readTarget(east.context, k);
  for (const route of routesOf(target.bucket.row))
    await queueVersions(east.context, route, [{ key: 'k', row: currentOf(target).row }]);
  await sendAll(east);
}

/** Stores the newest marker as a client's, or as earlier releases stored that of a rule. */
async function rewriteMarker(site: Site, fields: Pick<VersionRow, 'isExpiry'>): Promise<void> {
  const target = await readTarget(site.context, k);
  const { isExpiry: _, expired: _expired, ...row } = target.marker?.row ?? expect.unreachable();
  const { operations } = rewriteVersion(target, { ...row, ...fields });
  await site.context.state.batch({ conditions: [], operations });
}

/** Returns the contents of the versions, newest first, after checking that a plain read agrees with them. */
async function historyOf(site: Site): Promise<string[]> {
  const history = await site.history();
  const { current, marker } = await readTarget(site.context, k);
  expect((current ?? marker)?.row.versionId).toBe(history[0]?.versionId);
  return history.map(({ body = 'marker' }) => body);
}

describe('the marker of an expiry', () => {
  /** West has expired `old`, while `new` waits at east. */
  async function lagging(...more: Partial<LifecycleRule>[]): Promise<Pair> {
    const pair = await openPair(expiry, ...more);
    await pair.east.put('k', 'old');
    await pair.east.send();
    await pair.wait(9);
    await pair.east.put('k', 'new');
    await pair.wait(1);
    expect(await historyOf(pair.west)).toEqual(['marker', 'old']);
    return pair;
  }

  test.each(['one-way', 'two-way', 'earlier release'])('yields to a newer write: %s', async (kind) => {
    const { east, west } = await lagging();
    if (kind === 'two-way') await west.setRules({});
    if (kind === 'earlier release') await rewriteMarker(west, { isExpiry: true });
    await sendAll(east);
    await sendAll(west);
    expect(await historyOf(west)).toEqual(['new', 'old']);
    expect(await west.history()).toEqual(await east.history());
  });

  test.each([
    { rules: [noncurrent], left: ['marker'] },
    { rules: [noncurrent, cleanup], left: [] },
  ])('yields when only $left is left, and the write gets its full time', async ({ rules, left }) => {
    const { east, west, wait } = await lagging(...rules);
    await wait(4);
    expect(await historyOf(west)).toEqual(left);
    await sendAll(east);
    await wait(5);
    expect(await historyOf(west)).toEqual(['new']);
    await wait(1);
    expect(await historyOf(west)).toEqual(['marker', 'new']);
  });

  test('yields below a later write, so that it starts no noncurrent time', async () => {
    const { east, west, wait } = await lagging({ noncurrentExpiration: { days: 5 } });
    await wait(5);
    await west.put('k', 'later');
    await sendAll(east);
    await wait(3);
    expect(await historyOf(west)).toEqual(['later', 'new']);
  });

  test("uncovers no write that a client's marker hides, whichever arrives first", async () => {
    const { east, west } = await lagging();
    const { versionId, mtimeMs } = currentOf(await readTarget(east.context, k)).row;
    east.nowMs = mtimeMs + 1;
    await east.engine.deleteObject(k);
    refuse(east, versionId);
    await east.send();
    await sendAll(east);
    expect(await historyOf(west)).toEqual(['marker', 'new', 'old']);
    expect(await west.history()).toEqual(await east.history());
  });

  test("leaves a marker of the destination's client on top", async () => {
    const { east, west } = await lagging();
    const { versionId } = await west.engine.deleteObject(k);
    await sendAll(east);
    await sendAgain(east);
    expect((await west.history())[0]).toMatchObject({ versionId, deleteMarker: true });
  });

  test.each([false, true])('hides what is no newer than its version (earlier release: %s)', async (isOld) => {
    const { west, wait } = await openPair(expiry, noncurrent);
    const mtimeMs = west.nowMs;
    const versionId = await west.put('k', 'expired');
    await wait(13);
    if (isOld) await rewriteMarker(west, { isExpiry: true });
    await west.put('k', 'older', { foreign: { kind: 'import', versionId: 'a', mtimeMs: mtimeMs - 1 } });
    await west.put('k', 'expired', { foreign: { kind: 'replica', versionId, mtimeMs } });
    expect(await historyOf(west)).toEqual(['marker', 'expired', 'older']);
  });

  test.each(['Enabled', 'Suspended'])('yields to imports of its millisecond: %s', async (versioning) => {
    // A hash of the ID decides whether the import is below the marker.
    for (const versionId of 'abcd') {
      const { west, wait } = await openPair({ expiration: { days: 1 } });
      await west.put('k', 'old');
      await west.set({ versioning, 'object-lock': undefined });
      await wait(1);
      const foreign: ForeignVersion = { kind: 'import', versionId, mtimeMs: west.nowMs };
      await west.put('k', 'new', { foreign });
      const history = await historyOf(west);
      expect(history[0]).toBe('new');
      const { nullMtimeMs } = currentOf(await readTarget(west.context, k)).row;
      expect(nullMtimeMs !== undefined).toBe(versioning === 'Suspended' && history.includes('marker'));
    }
  });

  test('that hid a write in an earlier release yields when the write is sent again', async () => {
    const { east, west } = await lagging();
    await rewriteMarker(west, {});
    await sendAll(east);
    await rewriteMarker(west, { isExpiry: true });
    expect(await historyOf(west)).toEqual(['marker', 'new', 'old']);
    await sendAgain(east);
    expect(await historyOf(west)).toEqual(['new', 'old']);
  });

  test.each([false, true])('stays when its version is sent again (earlier release: %s)', async (isOld) => {
    const { east, west, wait } = await openPair(expiry);
    await east.set({ lifecycle: undefined });
    await east.put('k', 'v');
    await east.send();
    await wait(10);
    await west.set({ lifecycle: undefined });
    if (isOld) await rewriteMarker(west, { isExpiry: true });
    await sendAgain(east);
    expect(await historyOf(west)).toEqual(['marker', 'v']);
  });
});

describe('a deleted object stays deleted', () => {
  test('when refused versions follow a marker that a rule has removed', async () => {
    const { east, west, wait } = await openPair(cleanup, noncurrent);
    const first = await east.put('k', 'a');
    await east.putParts('k', ['b']);
    refuse(east, first, (await east.history())[0]?.versionId ?? '');
    await east.engine.deleteObject(k);
    await east.send();
    await wait(2);
    expect(await historyOf(west)).toEqual([]);
    await sendAll(east);
    expect(await historyOf(west)).toEqual(['marker', 'b', 'a']);
    await wait(4);
    expect([await historyOf(east), await historyOf(west)]).toEqual([[], []]);
  });

  test.each(['waits', 'is on its way'])("when west's client deletes it while a version %s", async (when) => {
    const { east, west, wait } = await openPair(cleanup);
    await west.setRules({});
    await east.put('k', 'v');
    const deleteAtWest = async (): Promise<void> => {
      west.nowMs += 1000;
      await west.engine.deleteObject(k);
      await west.send();
      await wait(1);
    };
    if (when === 'waits') await deleteAtWest();
    else {
      east.network = async (call, apply) => {
        if (call.method !== 'PUT') return apply();
        east.network = undefined;
        await deleteAtWest();
        return apply();
      };
    }
    await east.send();
    await sendAll(west);
    expect(await historyOf(east)).toEqual(['marker', 'v']);
    expect(await historyOf(west)).toEqual(['marker', 'v']);
  });

  test('when the answer to the marker was lost', async () => {
    const { east, west, wait } = await openPair(cleanup);
    await putRefused(east, 'v');
    const { versionId = '' } = await east.engine.deleteObject(k);
    const refusing = east.network ?? expect.unreachable();
    east.network = (call, apply) =>
      call.method === 'DELETE' ? apply().then(unreachable) : refusing(call, apply);
    await east.send();
    await wait(1);
    refuse(east, versionId);
    await east.send();
    expect(await historyOf(west)).toEqual(['marker', 'v']);
    await sendAll(east);
    expect(await west.history()).toEqual(await east.history());
  });

  test('when a newer version has expired at both sites', async () => {
    const { east, west, wait } = await openPair(expiry, cleanup, noncurrent);
    await putRefused(east, 'old');
    await east.put('k', 'new');
    await east.send();
    await wait(15);
    expect([await historyOf(east), await historyOf(west)]).toEqual([['marker', 'old'], []]);
    await sendAll(east);
    expect(await historyOf(west)).toEqual(['marker', 'old']);
  });

  test('when both sites have removed the marker, until a newer write arrives', async () => {
    const { east, west, wait } = await openPair(cleanup, noncurrent);
    await putRefused(east, 'old');
    await east.engine.deleteObject(k);
    await east.send();
    await putRefused(east, 'new');
    await wait(3);
    expect([await historyOf(east), await historyOf(west)]).toEqual([['new', 'old'], []]);
    await east.send();
    expect(await historyOf(west)).toEqual(['marker', 'old']);
    await sendAll(east);
    expect(await historyOf(west)).toEqual(['new', 'old']);
  });
});

describe('a late version becomes current', () => {
  test("if the rule doesn't replicate the marker above it", async () => {
    const { east, west } = await openPair();
    await east.setRules({ deleteMarkers: false });
    await east.put('k', 'v');
    await east.engine.deleteObject(k);
    await sendAll(east);
    expect(await historyOf(west)).toEqual(['v']);
  });

  test('if a client has brought the object back at the destination', async () => {
    const { east, west } = await openPair();
    await east.put('k', 'a');
    await putRefused(east, 'b');
    const { versionId = '' } = await east.engine.deleteObject(k);
    await east.send();
    await west.engine.deleteObject({ ...k, versionId });
    await sendAll(east);
    expect(await historyOf(west)).toEqual(['b', 'a']);
  });
});
