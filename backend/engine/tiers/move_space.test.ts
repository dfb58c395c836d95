import { randomBytes } from 'node:crypto';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { readWarnings } from '../../../admin/cluster/audit_view.ts';
import { openHarness } from '../../../s3/testing/harness.ts';
import { TestRemotes } from '../../../s3/testing/remotes.ts';
import { encodeLifecycle } from '../../lifecycle/rules.ts';
import { recordBackup } from '../../state/backup_rows.ts';
import type { Engine } from '../engine.ts';
import { decodeVersion } from '../rows/version_row.ts';
import { authorize, bucket, get, owner, put } from '../testing/encrypted_objects.ts';
import { openFixture, type Fixture } from '../testing/fixture.ts';

const hourMs = 3_600_000;
const content = randomBytes(200_000);
const keys = ['a', 'b', 'c', 'd', 'e'];
const everything = { prefix: Buffer.of(), limit: 1000 };

let nowMs: number;
let limitBytes: number;
let isScarce: boolean;
let fixture: Fixture;
let engine: Engine;
let remotes: TestRemotes;

beforeEach(async () => {
  [nowMs, limitBytes, isScarce] = [Date.UTC(2030, 0, 1, 12), 3 * content.length, false];
  const place = { remote: 'far', bucket: 'cold', prefix: 'site' };
  remotes = new TestRemotes({ far: await openHarness() });
  await (await remotes.bucket(place)).send({ method: 'PUT' });
  fixture = await openFixture({
    clock: () => nowMs,
    monotonicClock: () => nowMs,
    remotes: () => remotes,
    runsBackgroundJobs: false,
    gcDelayMs: hourMs,
    keepForBackupBytes: async () => limitBytes,
    isSpaceScarce: async () => isScarce,
    storageClasses: ['WIDE'],
    cache: { sizeBytes: 0 },
    lifecycle: { transitionRate: Infinity },
  });
  Object.assign(fixture.data, { isStoredAs: (_: unknown, storageClass: string) => storageClass !== 'WIDE' });
  ({ engine } = fixture);
  await engine.createBucket({ bucket, owner, region: 'eu-test-1' });
  await engine.tiers.add({ name: 'COLD', ...place });
  for (const key of keys) await put(engine, key, content);
});
afterEach(() => fixture.close());

/** Returns how many versions have the class after the next pass of a rule. */
async function moveTo(storageClass: string): Promise<number> {
  const transitions = [{ days: 0, storageClass }];
  const lifecycle = encodeLifecycle([{ id: 'rule', enabled: true, filter: { form: 'filter' }, transitions }]);
  await engine.updateBucketSettings({ bucket, authorize, change: () => ({ lifecycle }) });
  nowMs += 48 * hourMs;
  await engine.runLifecycle();
  const { items } = await fixture.state.scan({ table: 'versions', ...everything });
  return items.filter(({ value }) => decodeVersion(value).storageClass === storageClass).length;
}

async function collect(afterMs = 2 * hourMs): Promise<void> {
  nowMs += afterMs;
  await engine.collectGarbage();
  await engine.tiers.runNow();
}

/** Returns a function that puts the rows of the objects back, and reads all objects. */
async function backUp(): Promise<() => Promise<void>> {
  const { state } = fixture;
  nowMs += hourMs;
  const tables = ['objects', 'versions'] as const;
  const pages = await Promise.all(tables.map((table) => state.scan({ table, ...everything })));
  await state.batch({ conditions: [], operations: recordBackup({ createdMs: nowMs, index: 1 }, []) });
  return async () => {
    for (const [at, table] of tables.entries())
      for (const { key, value } of pages[at]!.items) await state.set(table, key, value);
    const restored = await fixture.another();
    for (const key of keys) expect((await get(restored, key)).equals(content)).toBe(true);
  };
}

async function warnings(): Promise<string> {
  return (await readWarnings(fixture.state, { hasNodes: true })).join();
}

it.each(['WIDE', 'COLD'])('a backup restores what moved to %s, however full the disks get', async (to) => {
  const restore = await backUp();
  await moveTo(to);
  [limitBytes, isScarce] = [0, true];
  await collect(60_000);
  await collect();
  await restore();
});

it('a full disk ends the hold of neither recalled nor deleted content at a remote', async () => {
  await moveTo('COLD');
  const restore = await backUp();
  limitBytes = 0;
  await engine.deleteObject({ bucket, key: 'a', authorize });
  await engine.tiers.setRecalled('COLD', true);
  await engine.tiers.runNow();
  await collect();
  expect(await engine.tiers.list()).toMatchObject([{ versions: 0 }]);
  await restore();
});

it.each(['WIDE', 'COLD'])('transitions to %s wait for the next backup, and say so', async (to) => {
  await backUp();
  expect(await moveTo(to)).toBe(3);
  await engine.close();
  engine = await fixture.another();
  expect(await moveTo(to)).toBe(3);
  expect(await warnings()).toContain("'s3d admin db backup'");
  await backUp();
  expect(await warnings()).toBe('');
  expect(await moveTo(to)).toBe(5);
  await collect();
  expect(fixture.data.live.size).toBe(to === 'WIDE' ? 7 : 2);
});

it('the warning explains why it is back right after a backup', async () => {
  limitBytes = 2 * content.length;
  for (const moved of [2, 4]) {
    await backUp();
    expect([await warnings(), await moveTo('COLD')]).toEqual(['', moved]);
    expect(await warnings()).toMatch(/since the last one.*warning can return.*15 minutes after/);
  }
});

it('transitions go on when the limit is raised', async () => {
  await backUp();
  await moveTo('WIDE');
  limitBytes *= 2;
  expect([await moveTo('WIDE'), await warnings()]).toEqual([5, '']);
});

it('moves that fail use up no space', async () => {
  await backUp();
  remotes.intercept = () => Promise.reject(new Error('no route'));
  expect(await moveTo('COLD')).toBe(0);
  remotes.intercept = undefined;
  expect(await moveTo('COLD')).toBe(3);
});

it('moved content does not push deleted content out of the hold', async () => {
  const restore = await backUp();
  await engine.deleteObject({ bucket, key: 'a', authorize });
  await moveTo('COLD');
  await collect();
  await restore();
});

it('full disks get no second copies, and a tier and a backup relieve them', async () => {
  await backUp();
  limitBytes = 0;
  expect([await moveTo('WIDE'), await moveTo('STANDARD_IA'), await moveTo('COLD')]).toEqual([0, 5, 5]);
  expect(await warnings()).toContain("'s3d admin db backup'");
  await backUp();
  await collect();
  expect(fixture.data.live.size).toBe(0);
});

it('without a backup, scarce space stops second copies, and old copies stay for the delay', async () => {
  isScarce = true;
  expect([await moveTo('WIDE'), await moveTo('COLD')]).toEqual([0, 5]);
  await collect(60_000);
  expect(fixture.data.live.size).toBe(5);
  await collect();
  expect(fixture.data.live.size).toBe(0);
});
