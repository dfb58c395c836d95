import { describe, expect, onTestFinished, test } from 'vitest';
import type { ObjectLock, UpdateObjectRequest } from '../backend.ts';
import { listDamage } from '../engine/content/damage_list.ts';
import type { EngineOptions } from '../engine/engine.ts';
import { tombstones } from '../engine/rows/replication_rows.ts';
import { bucketKey } from '../engine/rows/row_keys.ts';
import type { ObjectChange } from '../object_changes.ts';
import { auditHaltedKey } from '../state/lineage.ts';
import { DELETIONS_HEADER } from './protocol.ts';
import { dayMs, inBucket, Site, unreachable } from './testing/site.ts';

const rule = { deleteVersions: true, replicaModifications: true };
const untilMs = Date.UTC(2026, 5, 1);
const hourMs = 3_600_000;

/** Opens two sites with one clock, which replicate to each other. */
async function openPair(options: Partial<EngineOptions> = {}): Promise<[near: Site, far: Site]> {
  const near = await Site.open(options);
  const far = await Site.open({ clock: () => near.nowMs, ...options });
  onTestFinished(async () => {
    for (const site of [near, far]) await site[Symbol.asyncDispose]();
  });
  near.connect(far);
  far.connect(near);
  for (const site of [near, far]) await site.setRules(rule);
  return [near, far];
}

async function putAndSend(site: Site, content = 'v', lock?: ObjectLock): Promise<string> {
  const versionId = await site.put('k', content, lock && { lock });
  await site.send();
  return versionId;
}

async function update(site: Site, versionId: string, change: Partial<UpdateObjectRequest>): Promise<void> {
  await site.engine.updateObject({ ...inBucket, key: 'k', versionId, ...change });
}

async function failuresOf(site: Site): Promise<string[]> {
  return (await site.replicator.status()).flatMap(({ failures }) => failures.map(({ error }) => error));
}

async function expectEmpty(...sites: Site[]): Promise<void> {
  for (const site of sites) expect([await site.contents(), await site.backlog()]).toEqual([[], 0]);
}

test('deletions of versions, replicas and markers arrive, and are not sent back', async () => {
  const events: ObjectChange[] = [];
  const observe = (change: ObjectChange) => (events.push(change), { operations: [] });
  const [near, far] = await openPair({ observers: [() => observe] });
  await far.put('theirs', 'v');
  await far.send();
  await near.put('k', 'v');
  await near.delete('k');
  await near.send();
  await near.engine.deleteObjects(
    (await near.history()).map(({ key, versionId }) => ({ ...inBucket, key, versionId })),
  );
  await near.restart();
  expect(await near.backlog()).toBe(3);
  events.length = 0;
  await near.send();
  await expectEmpty(near, far);
  expect(events).toMatchObject(Array(3).fill({ event: 'ObjectRemoved:Delete', foreign: 'replica' }));
});

test('the deletion of a damaged version leaves the good copy, which mending brings back', async () => {
  const [near, far] = await openPair();
  const versionId = await putAndSend(near);
  const id = new Uint8Array(16);
  await listDamage(near.context, {
    ...inBucket,
    key: 'k',
    versionId,
    contentId: id,
    partId: id,
    isMismatch: false,
  });
  await near.delete('k', versionId);
  await near.send();
  await far.compare({ mend: true });
  await far.send();
  expect([await near.contents(), await far.contents()]).toEqual([['k=v'], ['k=v']]);
});

test('a new version arrives before the old one goes', async () => {
  const [near, far] = await openPair();
  const versionId = await putAndSend(near, 'old');
  await near.put('k', 'new');
  await near.delete('k', versionId);
  const seen: string[][] = [];
  near.network = async (_, apply) => (seen.push(await far.contents()), apply());
  await near.send();
  expect(seen).not.toContainEqual([]);
  expect(await far.contents()).toEqual(['k=new']);
});

test.each([
  ['does not ask for it', [{}]],
  ['is for other tags', [{ ...rule, priority: 2, tags: [['a', 'b'] as const] }, {}]],
  ['is outranked', [rule, { prefix: 'k', priority: 2 }]],
])('nothing is deleted if the rule %s, also if it changes while the deletion waits', async (name, rules) => {
  const [near, far] = await openPair();
  const [first, second] = [await putAndSend(near, '1'), await putAndSend(near, '2')];
  if (name !== 'is for other tags') await near.delete('k', first);
  await near.setRules(...rules);
  await near.delete('k', second);
  await near.send();
  expect([await far.contents(), await near.backlog()]).toEqual([['k=2', 'k=1'], 0]);
});

describe('a lock at the destination', () => {
  test.each<[string, Partial<UpdateObjectRequest>]>([
    ['a legal hold', { legalHold: true }],
    ['COMPLIANCE', { retention: { mode: 'COMPLIANCE', untilMs } }],
    ['GOVERNANCE', { retention: { mode: 'GOVERNANCE', untilMs } }],
  ])('stops a deletion, and nothing else: %s', async (_, lock) => {
    const [near, far] = await openPair();
    const ids = [await putAndSend(near, '1'), await putAndSend(near, '2')] as const;
    await update(far, ids[0], lock);
    for (const id of ids) await near.delete('k', id);
    await far.send();
    await putAndSend(near, '3');
    expect([await near.contents(), await far.contents()]).toEqual([['k=3'], ['k=3', 'k=1']]);
    expect(await near.replicator.status()).toMatchObject([{ backlog: 1, failed: 1, oldestAgeMs: 0 }]);
    expect(await failuresOf(near)).toEqual([expect.stringMatching(/deletion was refused.*protects/)]);
  });

  test('holds against a client that has bypassed it at the source, until mending ends the deletion', async () => {
    const [near, far] = await openPair();
    const versionId = await putAndSend(near, 'v', { retention: { mode: 'GOVERNANCE', untilMs } });
    const bypassGovernance = inBucket.authorize;
    await update(near, versionId, { retention: 'none', bypassGovernance });
    await near.engine.deleteObject({ ...inBucket, key: 'k', versionId, bypassGovernance });
    await near.send();
    await far.compare({ mend: true });
    await far.send();
    expect([await near.contents(), await far.contents(), await near.backlog()]).toEqual([
      ['k=v'],
      ['k=v'],
      0,
    ]);
  });

  test('lets the deletion pass once it has ended', async () => {
    const [near, far] = await openPair();
    const versionId = await putAndSend(near);
    await update(far, versionId, { legalHold: true });
    await near.delete('k', versionId);
    await near.send();
    await update(far, versionId, { legalHold: false });
    await near.send();
    await far.send();
    await expectEmpty(near, far);
  });

  test.each([
    ['is released first', false, []],
    ['stays if it was set again later', true, ['k=v']],
  ])('whose release was still queued %s', async (_, isSetAgain, left) => {
    const [near, far] = await openPair();
    const versionId = await putAndSend(near, 'v', { legalHold: true });
    await update(near, versionId, { legalHold: false });
    await near.delete('k', versionId);
    near.nowMs += 1000;
    if (isSetAgain) for (const legalHold of [false, true]) await update(far, versionId, { legalHold });
    await near.send();
    expect(await far.contents()).toEqual(left);
  });
});

test.each([
  ['the same', { mtimeMs: 5001 }, 'v', []],
  ['the same, but rounded by a migration', { mtimeMs: 5000 }, 'v', []],
  ['a later', { mtimeMs: 5002 }, 'v', ['k=v']],
  ['another', { mtimeMs: 5001 }, 'w', ['k=w']],
])('the ID null is deleted only if it is the same version: %s', async (_, time, content, left) => {
  const [near, far] = await openPair();
  await near.put('k', 'v', { foreign: { kind: 'replica', versionId: 'null', mtimeMs: 5001 } });
  await far.put('k', content, { foreign: { kind: 'import', versionId: 'null', ...time } });
  await near.delete('k', 'null');
  await near.send();
  expect([await far.contents(), await near.backlog()]).toEqual([left, 0]);
  expect(near.remotes.calls.map(({ query }) => query.get('versionId'))).not.toContain('null');
});

describe('a deleted version does not come back', () => {
  test('by a request that the destination applies late', async () => {
    const [near, far] = await openPair();
    let late: (() => Promise<Response>) | undefined;
    near.network = ({ method }, apply) => (method === 'PUT' ? ((late = apply), unreachable()) : apply());
    await near.delete('k', await putAndSend(near));
    await near.send();
    expect((await late?.())?.status).toBe(409);
    await expectEmpty(near, far);
  });

  test('by a sender that has lost an answer, however long the deletion waits', async () => {
    const [near, far] = await openPair();
    near.network = async ({ method }, apply) => (method === 'PUT' ? apply().then(unreachable) : apply());
    await far.delete('k', await putAndSend(near));
    near.network = undefined;
    near.nowMs += dayMs;
    await near.send();
    await far.send();
    await near.send();
    await expectEmpty(near, far);
  });

  test('by a copy that crosses its deletion', async () => {
    const [near, far] = await openPair();
    const versionId = await putAndSend(near);
    await far.delete('k', versionId);
    await near.compare({ mend: true });
    near.network = async ({ method }, apply) => (method === 'PUT' && (await far.send()), apply());
    await near.send();
    await expectEmpty(near, far);
  });

  test('by a change of its tags', async () => {
    const [near, far] = await openPair();
    const versionId = await putAndSend(near);
    await update(near, versionId, { tags: new Map([['a', 'b']]) });
    await far.delete('k', versionId);
    for (const site of [near, far, near]) await site.send();
    await expectEmpty(near, far);
  });

  test('by an upload that outlasts the tombstone', async () => {
    const [near, far] = await openPair();
    const versionId = await near.put('k', 'v');
    const open = near.remotes.bucket.bind(near.remotes);
    near.remotes.bucket = async (place) => {
      const remote = await open(place);
      const put = remote.put.bind(remote);
      async function* slowly(body: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
        for await (const piece of body) {
          await near.delete('k', versionId);
          near.nowMs += 2 * hourMs;
          yield piece;
        }
      }
      return Object.assign(remote, {
        put: (request: Parameters<typeof put>[0]) => put({ ...request, body: slowly(request.body) }),
      });
    };
    await near.send();
    expect(await far.contents()).toEqual([]);
  });
});

test('tombstones go after an hour, and mending then brings back a restored version', async () => {
  const [near, far] = await openPair();
  const versionId = await putAndSend(near);
  const restore = await far.backUp();
  await near.delete('k', versionId);
  await near.send();
  await restore();
  await far.compare({ mend: true });
  await far.send();
  expect(await failuresOf(far)).toEqual([expect.stringContaining('was deleted')]);
  near.nowMs += hourMs;
  await near.send();
  expect(await Array.fromAsync(tombstones.scan(near.context.state))).toEqual([]);
  await far.send();
  expect(await near.contents()).toEqual(['k=v']);
});

test.each(['another program', 'an earlier release'])('a deletion fails visibly at %s', async (kind) => {
  const [near, far] = await openPair();
  if (kind === 'another program') near.connect(far, 'other');
  else
    near.network = async (_, apply) => {
      const response = await apply();
      response.headers.delete(DELETIONS_HEADER);
      return response;
    };
  await near.delete('k', await putAndSend(near, '1'));
  await near.send();
  await putAndSend(near, '2');
  expect(await far.contents()).toEqual(['k=2', 'k=1']);
  expect(await failuresOf(near)).toEqual([expect.stringContaining('only an s3d of release 0.16')]);
});

test('a restored store sends no deletion until its operator resumes deleting', async () => {
  const [near, far] = await openPair();
  await near.delete('k', await putAndSend(near));
  await near.context.state.set('state', auditHaltedKey, Buffer.from('restored'));
  await near.send();
  expect([await far.contents(), await failuresOf(near)]).toEqual([
    ['k=v'],
    [expect.stringContaining('halted')],
  ]);
  await near.context.state.delete('state', auditHaltedKey);
  await near.send();
  await expectEmpty(near, far);
});

test('a bucket is deleted only after its deletions were sent', async () => {
  const [near, far] = await openPair();
  await near.delete('k', await putAndSend(near));
  Object.assign(near.context, { sleep: () => Promise.resolve() });
  await expect(near.engine.deleteBucket(inBucket)).rejects.toThrow(/still wait for replication/);
  await near.send();
  await near.engine.deleteBucket(inBucket);
  await expectEmpty(far);
});

test('the rule needs format 9, and earlier releases refuse its bucket while it has the rule', async () => {
  const formats: number[] = [];
  const [near] = await openPair({ requireFormat: async (version) => void formats.push(version) });
  const recordVersion = async () => (await near.context.state.get('buckets', bucketKey('photos')))?.[0];
  await near.set({ cors: '[]' });
  expect([formats[0], await recordVersion()]).toEqual([9, 4]);
  await near.setRules({});
  expect(await recordVersion()).toBe(2);
});
