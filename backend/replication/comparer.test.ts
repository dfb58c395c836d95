import { describe, expect, it } from 'vitest';
import { listDamage } from '../engine/content/damage_list.ts';
import { removals } from '../engine/rows/comparison_rows.ts';
import { Comparer } from './comparer.ts';
import type { ComparisonStatus } from './control.ts';
import { expireDaily, openBothWays, setPairRules } from './testing/both_ways.ts';
import { openFar } from './testing/pair.ts';
import { dayMs, inBucket, unreachable, type Site } from './testing/site.ts';

const comparison = { intervalMs: dayMs, sampleShare: 0 };

/** Runs the job as a process would that has just started. */
async function runJob(site: Site, { isAsked = true } = {}): Promise<ComparisonStatus | undefined> {
  const comparer = new Comparer(site.context);
  if (isAsked) comparer.job.runNow();
  await comparer.runNow();
  await comparer.close();
  return statusOf(site);
}

async function statusOf(site: Site): Promise<ComparisonStatus | undefined> {
  return (await site.replicator.status())[0]?.comparison;
}

async function found(site: Site): Promise<unknown> {
  const { examples = [], waiting, deleted } = (await runJob(site))?.last ?? {};
  return { examples: examples.map(({ key, kind }) => `${key}: ${kind}`), waiting, deleted };
}

const nothing = { examples: [], waiting: 0, deleted: 0 };

/** Gives the destination other bytes for a key, without a change to what it says about them. */
function spoil(site: Site, spoiled: string): void {
  site.network = async ({ method, key, query }, apply) => {
    const answer = await apply();
    if (method !== 'GET' || key !== spoiled || query.has('tagging')) return answer;
    return new Response((await answer.text()).toUpperCase(), answer);
  };
}

describe('the schedule', () => {
  it('has no verdict before the first comparison, and is overdue after two intervals without one', async () => {
    const [east] = await openBothWays({ comparison });
    await east.put('k', '1');
    await east.send();
    expect(await statusOf(east)).toMatchObject({ verdict: 'unknown', isOverdue: false });
    east.nowMs += 2 * dayMs;
    expect(await statusOf(east)).toMatchObject({ verdict: 'unknown', isOverdue: true });
    const first = await runJob(east, { isAsked: false });
    expect(first).toMatchObject({ verdict: 'equal', isOverdue: false, last: { compared: 1 } });
    east.nowMs += dayMs - 1;
    expect(await runJob(east, { isAsked: false })).toEqual(first);
    east.nowMs += 1;
    expect((await runJob(east, { isAsked: false }))?.last?.endedMs).toBe(east.nowMs);
    await setPairRules(east, { comparison: { ...comparison, sampleShare: 1 } });
    expect(await statusOf(east)).toMatchObject({ verdict: 'equal', sampleShare: 1 });
    await setPairRules(east, {});
    expect(await statusOf(east)).toBeUndefined();
  });

  it('resumes at its checkpoint, and says when it fails', async () => {
    const [east] = await openBothWays({ comparison });
    await Promise.all(Array.from({ length: 260 }, (_, at) => east.put(String(1000 + at), '1')));
    await east.send();
    east.network = ({ key }, apply) => (key === '1255' ? unreachable() : apply());
    expect(await runJob(east)).toMatchObject({ verdict: 'unknown', isRunning: true, isFailing: false });
    await runJob(east);
    const failing = await runJob(east);
    expect([failing?.isFailing, failing?.lastError?.message]).toEqual([
      true,
      expect.stringContaining('down'),
    ]);
    east.network = undefined;
    east.remotes.calls.length = 0;
    east.nowMs += 60_000;
    const done = await runJob(east, { isAsked: false });
    expect(done).toMatchObject({ verdict: 'equal', isFailing: false, last: { compared: 260 } });
    expect(east.remotes.calls.filter(({ key }) => key === '1000')).toEqual([]);
  }, 120_000);

  it('forgets its verdict when another bucket has replaced the destination', async () => {
    const [east] = await openBothWays({ comparison });
    await east.put('k', '1');
    await east.send();
    expect((await runJob(east))?.verdict).toBe('equal');
    await openFar(east, 's3d');
    await east.send();
    expect((await statusOf(east))?.verdict).toBe('unknown');
  });
});

describe('no difference is', () => {
  it('a write, a marker or a change of tags in flight, in either direction', async () => {
    const [east, west] = await openBothWays({ comparison });
    for (const key of ['tagged', 'replaced', 'hidden']) await east.put(key, '1');
    await east.send();
    await east.put('ours', '2');
    await west.put('replaced', '3');
    await west.delete('hidden');
    await west.engine.updateObject({ ...inBucket, key: 'tagged', tags: new Map([['a', 'b']]) });
    expect([await found(east), await found(west)]).toEqual([
      ...[0, 1].map(() => ({ ...nothing, waiting: 4 })),
    ]);
  });

  it('what happens between two looks', async () => {
    const [east, west] = await openBothWays({ comparison });
    await east.put('tagged', '1');
    await east.send();
    await west.engine.updateObject({ ...inBucket, key: 'tagged', tags: new Map([['a', 'b']]) });
    await west.put('new', '2');
    east.network = async ({ query }, apply) => {
      const answer = await apply();
      if (query.has('tagging')) await west.send();
      return answer;
    };
    expect(await found(east)).toEqual(nothing);
  });

  it('the work of lifecycle rules that have run on one side only', async () => {
    const [east, west] = await openBothWays({ comparison });
    await east.put('k', '1');
    await east.send();
    await expireDaily(west);
    for (const left of [['k=(marker)', 'k=1'], ['k=(marker)'], []]) {
      east.nowMs += 2 * dayMs;
      await west.engine.runLifecycle();
      expect(await west.contents()).toEqual(left);
      expect([await found(east), await found(west)]).toEqual([nothing, nothing]);
    }
  });

  it("a client's deletion that the rule doesn't pass on, which only force brings back", async () => {
    const [east, west] = await openBothWays({ comparison });
    await east.put('k', '1');
    const versionId = await east.put('k', '2');
    await east.send();
    await west.delete('k', versionId);
    east.nowMs += 3 * dayMs;
    for (const site of [west, east, west]) expect(await found(site)).toEqual({ ...nothing, deleted: 1 });
    expect(await east.compare({ mend: true })).toEqual(['k: deleted']);
    expect(await east.backlog()).toBe(0);
    await east.compare({ mend: true, force: true });
    await east.send();
    expect(await west.contents()).toEqual(['k=2', 'k=1']);
  });
});

describe('a difference', () => {
  it('is a lost version, until one side mends it', async () => {
    const [east, west] = await openBothWays({ comparison });
    const restore = await west.backUp();
    await east.put('k', '1');
    await east.send();
    await restore();
    expect(await found(east)).toEqual({ ...nothing, examples: ['k: missing'] });
    expect(await found(west)).toEqual({ ...nothing, examples: ['k: extra'] });
    await east.compare({ mend: true });
    expect(await statusOf(east)).toMatchObject({ verdict: 'equal', last: { waiting: 1 } });
    await east.send();
    expect((await runJob(west, { isAsked: false }))?.verdict).toBe('equal');
  });

  it('is a damaged version that was deleted, which mending sends again', async () => {
    const [east, west] = await openBothWays({ comparison });
    const versionId = await east.put('k', '1');
    await east.send();
    const id = new Uint8Array(16);
    const damage = { key: 'k', versionId, contentId: id, partId: id, isMismatch: false };
    await listDamage(west.context, { ...inBucket, ...damage });
    await west.delete('k', versionId);
    expect(await east.compare({ mend: true })).toEqual(['k: missing']);
    await east.send();
    expect(await west.contents()).toEqual(['k=1']);
  });

  it('is a lost change of tags or lock', async () => {
    const [east, west] = await openBothWays({ comparison });
    for (const key of ['held', 'tagged']) await east.put(key, '1');
    await east.send();
    const restore = await west.backUp();
    await east.engine.updateObject({ ...inBucket, key: 'held', legalHold: true });
    await east.engine.updateObject({ ...inBucket, key: 'tagged', tags: new Map([['a', 'b']]) });
    await east.send();
    await restore();
    expect(await found(east)).toEqual({ ...nothing, examples: ['held: attributes', 'tagged: attributes'] });
  });

  it('is a deletion that the rule should have passed on', async () => {
    const [east, west] = await openBothWays({ comparison });
    const versionId = await east.put('k', '1');
    await east.send();
    await west.delete('k', versionId);
    for (const site of [east, west]) await setPairRules(site, { comparison, deleteVersions: true });
    for (const site of [east, west]) await site.send();
    for (const site of [east, west]) expect(await found(site)).toMatchObject({ examples: ['k: undeleted'] });
  });

  it('is other bytes, which later comparisons read again whatever their sample', async () => {
    const [east] = await openBothWays({ comparison });
    for (const key of ['bad', 'good']) await east.put(key, 'content');
    await east.send();
    spoil(east, 'bad');
    expect(await found(east)).toEqual(nothing);
    await setPairRules(east, { comparison: { ...comparison, sampleShare: 1 } });
    await east.send();
    expect((await runJob(east))?.last).toMatchObject({ sampled: 2, differences: 1 });
    await setPairRules(east, { comparison });
    await east.send();
    expect(await east.compare()).toEqual(['bad: content']);
    expect((await runJob(east))?.last).toMatchObject({ sampled: 1, differences: 1 });
    east.network = undefined;
    expect(await east.compare()).toEqual([]);
    expect((await statusOf(east))?.verdict).toBe('equal');
  });

  it("is content that the destination can't read, but not an outage", async () => {
    const [east] = await openBothWays({ comparison: { ...comparison, sampleShare: 1 } });
    await east.put('k', 'content');
    await east.send();
    const answerWith = (status: number): void => {
      east.network = async ({ method, key }, apply) =>
        method === 'GET' && key === 'k' ? new Response('', { status }) : apply();
    };
    answerWith(503);
    expect((await runJob(east))?.verdict).toBe('unknown');
    answerWith(500);
    expect(await found(east)).toEqual({ ...nothing, examples: ['k: content'] });
  });
});

it('keeps the record of a removal while the other site has the version, or may have it', async () => {
  const [east, west] = await openBothWays({ readThrough: true });
  const ids = [await east.put('both', '1'), await east.put('one', '2')] as const;
  await east.send();
  for (const site of [east, west]) await site.delete('both', ids[0]);
  await east.delete('one', ids[1]);
  const sweep = async (): Promise<string[]> => {
    await runJob(east);
    east.nowMs += 2 * dayMs;
    return (await Array.fromAsync(removals.scan(east.context.state))).map(({ row }) => row.key).sort();
  };
  expect(await sweep()).toEqual(['both', 'one']);
  east.network = unreachable;
  expect(await sweep()).toEqual(['both', 'one']);
  east.network = undefined;
  expect(await sweep()).toEqual(['one']);
  await east.set({ replication: undefined });
  expect(await sweep()).toEqual([]);
});
