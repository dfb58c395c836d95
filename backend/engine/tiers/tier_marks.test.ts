import { randomBytes } from 'node:crypto';
import { beforeEach, describe, expect, it } from 'vitest';
import { quietLogger } from '../../../base/testing/quiet_logger.ts';
import { UnavailableError } from '../../../s3db/errors.ts';
import { auditHaltedKey, Lineage } from '../../state/lineage.ts';
import { authorize, bucket, get } from '../testing/encrypted_objects.ts';
import type { Fixture } from '../testing/fixture.ts';
import { hourMs, TieredStores } from '../testing/tiered_store.ts';

let stores: TieredStores;
let original: Fixture;

beforeEach(async () => {
  stores = new TieredStores();
  original = await stores.original(['k'], { directoryIds: async () => ['a', 'b'] });
});

async function ownership({ engine }: Pick<Fixture, 'engine'>): Promise<string | undefined> {
  return (await engine.tiers.list())[0]?.ownership;
}

/** Recalls the tier, and returns the number of objects that are left at the remote. */
async function recall(store: Fixture): Promise<number> {
  await store.engine.tiers.setRecalled('COLD', true);
  await store.engine.tiers.runNow();
  await stores.collect(store);
  return (await stores.atRemote('content')).length;
}

async function restore(): Promise<Fixture> {
  const copy = await stores.copy(original);
  await copy.state.set('state', auditHaltedKey, Buffer.from('restored'));
  return copy;
}

function resumeAudit({ state }: Fixture): Promise<void> {
  return new Lineage({ state, clock: { nowMs: Date.now }, randomBytes, logger: quietLogger }).resume([]);
}

async function deleteMark(): Promise<void> {
  for (const mark of await stores.atRemote('marks')) await (await stores.far()).delete(mark);
}

it("a store that can't read its directories deletes nothing until it can", async () => {
  let ids: string[] = [];
  const store = await stores.copy(original, { directoryIds: async () => ids });
  expect(await recall(store)).toBe(1);
  expect(await ownership(store)).toBe('unknown');
  ids = ['a'];
  expect(await recall(store)).toBe(0);
});

describe('a copy of a store', () => {
  it.each<[string, string, () => Promise<Fixture>]>([
    [
      'the original has gone on',
      'other',
      async () => {
        const copy = await stores.copy(original);
        await stores.collect(original);
        return copy;
      },
    ],
    [
      'it runs just before the original',
      'other',
      async () => {
        const copy = await stores.copy(original);
        stores.nowMs += 40_000;
        for (const { engine } of [copy, original]) await engine.tiers.runNow();
        return copy;
      },
    ],
    ['it has other directories', 'copied', () => stores.copy(original, { directoryIds: async () => ['c'] })],
    [
      'it was restored, and its audit goes on',
      'restored',
      async () => {
        const copy = await restore();
        await resumeAudit(copy);
        return copy;
      },
    ],
  ])('deletes nothing until it takes the tier over, if %s', async (_, expected, makeCopy) => {
    const copy = await makeCopy();
    expect(await recall(copy)).toBe(1);
    await stores.collect(original);
    expect([await ownership(original), await ownership(copy)]).toEqual(['own', expected]);
    for (const { engine } of [original, copy]) expect(await get(engine, 'k')).toEqual(stores.content);

    await copy.engine.tiers.takeOver('COLD');
    expect(await recall(original)).toBe(1);
    expect(await recall(copy)).toBe(0);
    expect([await ownership(original), await ownership(copy)]).toEqual(['other', 'own']);
  });

  it('is told not to take the tier over in a drill', async () => {
    const [tier] = await (await restore()).engine.tiers.list();
    expect(tier?.ownershipProblem).toContain("take-over COLD', but never in a drill or a test copy");
  });

  it('can take the tier over before its audit goes on, but not for later restores', async () => {
    const copy = await restore();
    await stores.collect(copy);
    expect(await ownership(copy)).toBe('restored');
    await copy.engine.tiers.takeOver('COLD');
    expect([await recall(copy), await ownership(copy)]).toEqual([1, 'own']);
    await resumeAudit(copy);
    expect(await recall(copy)).toBe(0);
    await copy.state.set('state', auditHaltedKey, Buffer.from('restored'));
    expect(await ownership(copy)).toBe('restored');
  });
});

describe('the owner of a tier', () => {
  it.each(['crash', 'lost answer'])(
    'stays the only one after a %s at each step of a renewal',
    async (fault) => {
      let [steps, failAt] = [0, Infinity];
      const step = async <T>(_: unknown, apply: () => Promise<T>): Promise<T> => {
        if (++steps >= failAt && fault === 'crash') throw new UnavailableError('the gateway is gone');
        const isLost = steps === failAt;
        const result = await apply();
        if (isLost) throw new Error('the answer is lost');
        return result;
      };
      original.state.onBatch = stores.remotes.intercept = step;
      let { engine } = original;
      for (let at = 1, hasFailed = true; hasFailed; at++) {
        stores.nowMs += hourMs;
        failAt = steps + at;
        await Promise.allSettled([engine.tiers.runNow()]);
        hasFailed = steps >= failAt;
        expect(hasFailed || at > 5).toBe(true);
        failAt = Infinity;
        const copy = await stores.copy(original);
        await engine.close();
        engine = await original.another();
        await stores.collect({ ...original, engine });
        expect([await recall(copy), await ownership({ engine })]).toEqual([1, 'own']);
        expect(await stores.atRemote('marks')).toHaveLength(1);
      }
    },
  );

  it('stays it when a write of its mark arrives late', async () => {
    let late: (() => Promise<Response>) | undefined;
    stores.remotes.intercept = (call, apply) => {
      if (call.method !== 'PUT' || late !== undefined) return apply();
      late = apply;
      return Promise.reject(new Error('no answer'));
    };
    await stores.collect(original);
    expect(await ownership(original)).toBe('unknown');
    await stores.collect(original);
    await late!();
    expect(await recall(original)).toBe(0);
  });

  it('stays it when a disk is replaced', async () => {
    expect(await recall(await stores.copy(original, { directoryIds: async () => ['a', 'c'] }))).toBe(0);
  });

  it('makes room at a full remote, where a copy deletes nothing', async () => {
    stores.remotes.intercept = async ({ method }, apply) =>
      method === 'PUT' ? new Response('<Error><Code>QuotaExceeded</Code></Error>', { status: 403 }) : apply();
    expect(await recall(await stores.copy(original))).toBe(1);
    expect(await recall(original)).toBe(0);
  });

  it('deletes nothing in a bucket that lacks the mark', async () => {
    await deleteMark();
    expect([await recall(original), await ownership(original)]).toEqual([1, 'unmarked']);
  });

  it('alone removes the mark with the tier', async () => {
    await recall(original);
    await original.engine.updateBucketSettings({
      bucket,
      authorize,
      change: () => ({ lifecycle: undefined }),
    });
    await (await restore()).engine.tiers.remove('COLD');
    expect(await stores.atRemote('marks')).toHaveLength(1);
    await original.engine.tiers.remove('COLD');
    expect(await stores.atRemote('marks')).toEqual([]);
  });

  it('is the first store that was never restored, if an earlier release has added the tier', async () => {
    await deleteMark();
    for await (const key of original.state.listKeys('state', Buffer.from('tier:owner:')))
      await original.state.delete('state', key);
    const [restored, late] = [await restore(), await stores.copy(original)];
    await resumeAudit(restored);
    expect([await recall(restored), await ownership(original)]).toEqual([1, 'unknown']);
    await stores.collect(original);
    expect([await recall(late), await recall(original)]).toEqual([1, 0]);
  });
});
