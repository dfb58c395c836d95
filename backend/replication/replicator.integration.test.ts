import { hash, randomBytes } from 'node:crypto';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { mapConcurrently } from '../../base/async/concurrently.ts';
import type { Retention, UpdateObjectRequest } from '../backend.ts';
import type { EngineOptions } from '../engine/engine.ts';
import { KeyRefusedError, KeyServiceError } from '../content/encryption/errors.ts';
import { once, ring } from '../engine/testing/encrypted_objects.ts';
import { enqueue } from '../engine/versions/replication_queue.ts';
import { createHarness } from '../../s3/testing/harness.ts';
import { UnavailableError } from '../../s3db/errors.ts';
import { isEssential } from '../../s3db/database.ts';
import { findLocal } from './local_versions.ts';
import { replicationUses } from './routes.ts';
import { dayMs, inBucket, Site, unreachable, writing } from './testing/site.ts';

type Kind = 's3d' | 'other';
const patiently = { timeout: 60_000 };
const tags = new Map([['class', 'a b']]);

async function openSite(options: Partial<EngineOptions> = {}): Promise<Site> {
  const site = await Site.open(options);
  onTestFinished(() => site[Symbol.asyncDispose]());
  return site;
}

async function openPair(kind: Kind = 's3d', options: Partial<EngineOptions> = {}): Promise<[Site, Site]> {
  const [near, far] = await Promise.all([openSite(options), openSite(options)]);
  near.connect(far, kind);
  far.connect(near, kind);
  await near.setRules({});
  return [near, far];
}

function refusal(status = 403): Response {
  return new Response('<Error><Code>Refused</Code><Message>no</Message></Error>', { status });
}

function hanging(): Promise<never> {
  return new Promise(() => undefined);
}

async function rowsOf(site: Site): Promise<string[]> {
  const keys = await Array.fromAsync(site.context.state.listKeys('state', Buffer.from('replication:')));
  return keys.map((key) => Buffer.from(key).toString()).filter((key) => key !== 'replication:lease');
}

test('a replica of an imported version is listed with the same exact time', async () => {
  const [near, far] = await openPair();
  await near.put('k', 'v', { foreign: { kind: 'import', versionId: 'id-1', mtimeMs: 1005 } });
  await near.send();
  const { versions } = await far.engine.listObjectVersions({ ...inBucket, prefix: '', maxKeys: 1 });
  expect(versions).toMatchObject([{ lastModifiedMs: 1005, isImported: true }]);
});

describe('failures that users of other stores report', () => {
  test('writes made during an outage arrive without a scan or a restart', async () => {
    const [near, far] = await openPair();
    near.network = unreachable;
    for (let i = 0; i < 20; i++) await near.put(`k${i}`, 'v');
    for (let i = 0; i < 30; i++) await near.send();
    await near.replicator.runNow();
    expect(near.remotes.calls).toHaveLength(30);
    expect(await near.statusOf('k0')).toBe('PENDING');

    near.network = undefined;
    near.nowMs += 10_000;
    near.replicator.start();
    await expect.poll(() => near.backlog(), patiently).toBe(0);
    expect(await far.history()).toEqual(await near.history());
    expect([await near.statusOf('k0'), await far.statusOf('k0')]).toEqual(['COMPLETED', 'REPLICA']);
  });

  test('deletions are not lost, and markers do not vanish', async () => {
    const [near, far] = await openPair();
    await far.setRules({});
    for (const key of ['a', 'b']) await near.put(key, 'v');
    await near.send();
    near.network = unreachable;
    await near.engine.deleteObjects(['a', 'a', 'b'].map((key) => ({ ...inBucket, key })));
    await near.send();
    await near.restart();
    near.network = undefined;
    for (const site of [near, far]) await site.send();
    expect(await far.contents()).toEqual(['a=(marker)', 'a=(marker)', 'a=v', 'b=(marker)', 'b=v']);
    expect(await far.history()).toEqual(await near.history());
    expect(far.remotes.calls).toEqual([]);
  });

  test('a target with its own version IDs gets no duplicates when answers are lost', async () => {
    const [near, far] = await openPair('other');
    near.network = async ({ method }, apply) => {
      const response = await apply();
      return method === 'PUT' || method === 'DELETE' ? unreachable() : response;
    };
    for (let i = 0; i < 2; i++) await near.put('k', 'same');
    for (let i = 0; i < 2; i++) await near.engine.deleteObject({ ...inBucket, key: 'k' });
    for (let i = 0; i < 5; i++) await near.send().then(() => near.restart());
    expect(await near.backlog()).toBe(0);
    expect(await far.contents()).toEqual(await near.contents());
  });

  test('a target with its own version IDs keeps the current object on top of a late version', async () => {
    const [near, far] = await openPair('other');
    await near.set({ replication: undefined });
    for (const content of ['1', '2']) await near.put('k', content);
    await near.setRules({});
    await near.put('k', '3');
    await near.send();
    await near.setRules({ existingObjects: true });
    await near.send();
    expect(await far.contents()).toEqual(['k=3', 'k=2', 'k=1', 'k=3']);
    expect(await near.compare()).toEqual([]);
  });

  test('existing objects are not skipped, also across a restart', async () => {
    const [near, far] = await openPair('other');
    await near.set({ replication: undefined });
    // The versions of `k` lie on both sides of the end of the first page.
    await mapConcurrently([...Array(254).keys()], 16, (i) => near.put(`a${i}`, ''));
    for (const content of ['1', '2', '3']) await near.put('k', content);
    await near.put('kz', 'old');
    await near.setRules({ prefix: 'k', existingObjects: true });
    near.network = unreachable;
    await near.send();
    await near.restart();
    near.network = undefined;
    await near.put('kz', 'new');
    await near.send();
    expect(await far.contents()).toEqual(['k=3', 'k=2', 'k=1', 'kz=new', 'kz=old']);
    expect(await near.replicator.status()).toMatchObject([{ backlog: 0, isBackfilling: false }]);
    expect(await near.compare()).toEqual([]);
  });

  test('the status does not say healthy while nothing moves', async () => {
    const [near] = await openPair();
    await near.put('k', 'abc');
    near.replicator.job.setPaused(true);
    await near.send();
    await near.engine.updateObject({ ...inBucket, key: 'k', tags });
    expect(await near.replicator.status()).toMatchObject([
      { backlog: 1, backlogBytes: 3, oldestAgeMs: 900_000 },
    ]);

    near.replicator.job.setPaused(false);
    near.network = unreachable;
    await near.send();
    await near.restart();
    const [status] = await near.replicator.status('photos');
    expect(status?.lastError?.message).toContain('the network is down');
    expect(status?.oldestAgeMs).toBe(1_800_000);
  });

  test('a stalled target blocks neither writes nor other targets', async () => {
    const [near, far] = await openPair();
    await far.addBucket('stalled');
    await near.setRules({}, { destination: 'stalled' });
    near.network = ({ bucket, method }, apply) =>
      bucket === 'stalled' && method === 'PUT' ? hanging() : apply();
    await near.put('k', 'first');
    near.replicator.start();
    const isStalled = (): boolean =>
      near.remotes.calls.some(({ bucket, key }) => bucket === 'stalled' && key === 'k');
    await expect.poll(isStalled, patiently).toBe(true);
    await Promise.all(Array.from({ length: 10 }, (_, i) => near.put('k', String(i))));
    await expect
      .poll(() => near.replicator.status(), patiently)
      .toMatchObject([{ backlog: 0 }, { backlog: 11 }]);
    expect(await far.history()).toEqual(await near.history());
    expect(await near.statusOf('k')).toBe('PENDING');
  });
});

describe.each<Kind>(['s3d', 'other'])('to a destination of the kind %s', (kind) => {
  test('carries copies, forms, parts, imports, metadata, tags and locks', async () => {
    const [near, far] = await openPair(kind);
    const lock = { legalHold: true, retention: { mode: 'COMPLIANCE', untilMs: near.nowMs + dayMs } } as const;
    const metadata = { system: { contentType: 'text/plain' }, user: { colour: 'red' } };
    await near.put('form', 'v', { isForm: true, tags, lock, metadata });
    await near.put('\ufeff../empty', '', { metadata });
    await near.engine.copyObject({ ...writing, metadata, key: 'copy', source: { ...inBucket, key: 'form' } });
    await near.putParts('parts', ['x'.repeat(5 * 1024 ** 2), ''], { tags, lock, metadata });
    await near.put('import', 'v', { metadata, foreign: { kind: 'import', versionId: 'id-1', mtimeMs: 5 } });
    await near.send();
    const own = kind === 'other' ? { versionId: '', lastModifiedMs: 0, isImported: undefined } : {};
    const seen = async (site: Site): Promise<unknown[]> =>
      (await site.history()).map((one) => ({ ...one, ...own }));
    expect(await near.replicator.status()).toMatchObject([{ backlog: 0, failures: [] }]);
    expect(await seen(far)).toEqual(await seen(near));
  });

  test('sends a retention that has ended only by the wall clock of the sender', async () => {
    const [near, far] = await openPair(kind);
    const lock = { retention: { mode: 'COMPLIANCE', untilMs: near.nowMs + dayMs } } as const;
    await near.put('k', 'v', { lock });
    near.fixture.state.timeMs = () => far.nowMs;
    near.nowMs += 2 * dayMs;
    await near.send();
    expect(await far.history()).toMatchObject([{ lock }]);
  });

  test('shows a refusal as FAILED, sends other keys, and tries again slowly', async () => {
    const events: string[] = [];
    const [near, far] = await openPair(kind, {
      observers: [
        () =>
          ({ key, event }) => {
            if (key === 'bad' && event.startsWith('Replication')) events.push(event);
            return { operations: [] };
          },
      ],
    });
    near.network = async ({ key }, apply) => (key === 'bad' ? refusal() : apply());
    for (const key of ['bad', 'good']) await near.put(key, 'v');
    for (let i = 0; i < 2; i++) await near.send();
    near.network = undefined;
    near.nowMs += 10_000;
    await near.replicator.runNow();
    expect(await far.contents()).toEqual(['good=v']);
    expect(await near.statusOf('bad')).toBe('FAILED');
    expect(await near.replicator.status()).toMatchObject([{ failed: 1, failures: [{ key: 'bad' }] }]);

    await near.replicator.retry('photos');
    await near.replicator.runNow();
    expect(await near.statusOf('bad')).toBe('COMPLETED');
    expect(events).toEqual([
      'Replication:OperationFailedReplication',
      'Replication:OperationCompletedReplication',
    ]);
  });

  test('keeps objects encrypted, and says if SSE-C is left out', async () => {
    const encryption = { readKeyring: ring('k', { k: [randomBytes(32).toString('base64')] }), atRest: false };
    const [near, far] = await openPair(kind, { encryption });
    const secret = await near.put('k', 'secret', { encryption: { type: 'customer', key: randomBytes(32) } });
    await near.put('k', 's3', { encryption: { type: 'AES256' } });
    await near.putParts('k', ['kms'], { encryption: { type: 'aws:kms', context: { a: 'b' } } });
    near.network = ({ method, query }, apply) =>
      method === 'POST' && query.has('uploadId') ? apply().then(unreachable) : apply();
    for (let i = 0; i < 2; i++) await near.send();
    if (kind === 's3d') await far.delete('k', secret);
    expect(await far.history()).toMatchObject([
      { body: 'kms', encryption: { type: 'aws:kms' } },
      { body: 's3', encryption: { type: 'AES256' } },
    ]);
    const [status] = await near.replicator.status();
    const failures = kind === 's3d' ? [] : [{ error: expect.stringContaining('SSE-C') as string }];
    expect(status).toMatchObject({ backlog: failures.length, failures, oldestAgeMs: 0 });
  });

  test('never delivers damaged bytes, and leaves no upload behind', async () => {
    const [near, far] = await openPair(kind);
    await near.put('whole', 'good');
    await near.putParts('parts', ['good']);
    const read = vi
      .spyOn(near.fixture.data, 'read')
      .mockImplementation(async () => once(Buffer.from('evil')));
    await near.send();
    expect(await far.contents()).toEqual([]);
    expect(await near.replicator.status()).toMatchObject([{ failed: 2 }]);
    read.mockRestore();
    await near.send();
    expect(await far.contents()).toEqual(['parts=good', 'whole=good']);
    expect(
      (await far.engine.listMultipartUploads({ ...inBucket, prefix: '', maxUploads: 9 })).uploads,
    ).toEqual([]);
  });

  test.each([
    ['PENDING', new KeyServiceError('sealed')],
    ['FAILED', new KeyRefusedError('k', 'revoked')],
  ])('keeps a version as %s while Vault withholds its key', async (status, error) => {
    const [near, far] = await openPair(kind);
    await near.put('k', 'v');
    const read = vi.spyOn(near.context.vault, 'read').mockRejectedValue(error);
    await near.send();
    expect([await near.statusOf('k'), await far.contents()]).toEqual([status, []]);
    read.mockRestore();
    await near.send();
    expect(await far.contents()).toEqual(['k=v']);
  });

  test('sends while the disk is nearly full', async () => {
    const [near] = await openPair(kind);
    await near.put('k', 'v');
    await near.setRules({ existingObjects: true });
    near.fixture.state.onBatch = (batch, apply) =>
      isEssential(batch) ? apply() : Promise.reject(new UnavailableError('full'));
    await near.send();
    expect(await near.statusOf('k')).toBe('COMPLETED');
  });

  test('compares and mends, and deletes nothing', async () => {
    const [near, far] = await openPair(kind);
    for (const key of ['gone', 'same', 'tagged']) await near.put(key, 'v');
    await near.send();
    await far.engine.deleteObject({
      ...inBucket,
      key: 'gone',
      versionId: (await far.history())[0]!.versionId,
    });
    await far.put('theirs', 'v');
    await near.set({ replication: undefined });
    await near.engine.updateObject({ ...inBucket, key: 'tagged', tags });
    await near.setRules({});
    expect(await near.compare()).toEqual(['gone: missing', 'tagged: attributes', 'theirs: extra']);
    expect(await near.backlog()).toBe(0);
    await near.compare({ mend: true });
    await near.send();
    expect(await near.compare()).toEqual(['theirs: extra']);
    expect(await far.contents()).toEqual(['gone=v', 'same=v', 'tagged=v', 'theirs=v']);
  });
});

test('a write needs no more reads or batches with replication than without', async () => {
  const [near, far] = await openPair();
  const callsOf = async (site: Site): Promise<number[]> => {
    await site.put('first', 'v');
    const spies = (['get', 'scan', 'batch'] as const).map((name) => vi.spyOn(site.fixture.state, name));
    await site.put('k', 'v');
    return spies.map((spy) => spy.mock.calls.length);
  };
  expect(await callsOf(near)).toEqual(await callsOf(far));
  expect(await near.backlog()).toBe(2);
});

test('writers of a key do not overtake the results of its older versions', async () => {
  const [near] = await openPair();
  const versionId = await near.put('k', 'old');
  await near.put('k', 'new');
  const { state } = near.fixture;
  let outcome: unknown;
  state.onBatch = async (batch, apply) => {
    if (!batch.operations.some(({ table }) => table === 'versions')) return apply();
    state.onBatch = (_, next) => next();
    await near.put('k', 'newest');
    await apply();
    outcome = (await near.engine.headObject({ ...inBucket, key: 'k', versionId })).replicationStatus;
  };
  await near.send();
  expect(outcome).toBe('COMPLETED');
});

test('rules select by prefix, tags and priority', async () => {
  const [near, far] = await openPair();
  await far.addBucket('tagged');
  await near.setRules(
    { prefix: 'a', priority: 1 },
    { prefix: 'ab', priority: 2, deleteMarkers: false },
    { tags: [...tags], priority: 3, destination: 'tagged', deleteMarkers: false },
    { priority: 4, isEnabled: false },
  );
  await near.put('a', 'v', { tags });
  for (const key of ['ab', 'later', 'never']) await near.put(key, 'v');
  await near.engine.updateObject({ ...inBucket, key: 'later', tags });
  for (const key of ['a', 'ab']) await near.engine.deleteObject({ ...inBucket, key });
  await near.send();
  expect(await far.contents()).toEqual(['a=(marker)', 'a=v', 'ab=v']);
  expect(await far.contents('tagged')).toEqual(['a=v', 'later=v']);
  expect(await near.statusOf('never')).toBeUndefined();
});

test('lifecycle waits for pending versions, and its markers stay here', async () => {
  const [near, far] = await openPair();
  const body =
    '<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter/><Expiration><Days>1</Days></Expiration></Rule></LifecycleConfiguration>';
  const headers = { 'content-md5': hash('md5', body, 'base64') };
  await createHarness({ backend: near.engine }).send({
    method: 'PUT',
    target: '/photos?lifecycle',
    body,
    headers,
  });
  await near.put('k', 'v');
  for (const expected of [['k=v'], ['k=(marker)', 'k=v']]) {
    near.nowMs += 3 * dayMs;
    await near.engine.runLifecycle();
    expect(await near.contents()).toEqual(expected);
    await near.send();
  }
  expect(await far.contents()).toEqual(['k=v']);
  expect(await near.compare()).toEqual([]);
});

test.each(['rules', 'bucket'])(
  'nothing stays behind after the removal of the %s during an outage',
  async (what) => {
    const [near] = await openPair();
    near.network = unreachable;
    const versionId = await near.put('k', 'v');
    await near.send();
    expect(await replicationUses(near.context.state, 'far')).toEqual(['the replication of bucket photos']);
    if (what === 'rules') await near.set({ replication: undefined });
    else {
      await near.engine.deleteObject({ ...inBucket, key: 'k', versionId });
      await near.engine.deleteBucket(inBucket);
    }
    await near.replicator.runNow();
    expect(await rowsOf(near)).toEqual([]);
    expect(await replicationUses(near.context.state, 'far')).toEqual([]);
    if (what === 'rules') expect(await near.statusOf('k')).toBeUndefined();
  },
);

test('a key that always gets 500 stays PENDING and blocks no other', async () => {
  const [near, far] = await openPair();
  near.network = async ({ key }, apply) => (key === 'bad' ? refusal(500) : apply());
  await near.put('bad', 'v');
  for (let i = 0; i < 40; i++) await near.put(`k${i}`, 'v');
  for (let i = 0; i < 2; i++) await near.send();
  expect(await far.contents()).toHaveLength(40);
  expect(await near.statusOf('bad')).toBe('PENDING');
});

test.each(['needs versioning', 'source bucket itself'])(
  'refuses an unfit destination: %s',
  async (reason) => {
    const [near, far] = await openPair();
    if (reason === 'needs versioning') await far.set({ versioning: 'Suspended' });
    else near.connect(near);
    await near.put('k', 'v');
    await near.send();
    expect((await near.replicator.status())[0]?.failures[0]?.error).toContain(reason);
    expect(near.remotes.calls.map(({ method }) => method)).toEqual(['GET']);
  },
);

test('a null version arrives, but never replaces another one', async () => {
  const [near, far] = await openPair();
  for (const site of [near, far]) await site.set({ replication: undefined, versioning: 'Suspended' });
  for (const key of ['free', 'taken']) await near.put(key, 'ours');
  await far.put('taken', 'theirs', { lock: { legalHold: true } });
  for (const site of [near, far]) await site.set({ versioning: 'Enabled' });
  await near.setRules({ existingObjects: true });
  await near.put('taken', 'new');
  await near.send();
  expect(await far.contents()).toEqual(['free=ours', 'taken=new', 'taken=theirs']);
  expect(await near.compare()).toEqual(['taken: failed']);
});

test.each(['COMPLIANCE', 'GOVERNANCE'] as const)('no claimed time lets a replica end %s', async (mode) => {
  const site = await openSite();
  const retention: Retention = { mode, untilMs: site.nowMs + dayMs };
  await site.put('k', 'v', { lock: { retention } });
  const foreign = { changedMs: { retention: retention.untilMs + 1 } };
  const bypass = mode === 'COMPLIANCE' ? { bypassGovernance: inBucket.authorize } : {};
  await expect(site.engine.updateObject({ ...inBucket, key: 'k', foreign, ...bypass })).rejects.toMatchObject(
    { code: 'AccessDenied' },
  );
});

test.each(['COMPLIANCE', 'GOVERNANCE'] as const)(
  'a replica whose %s has ended gets the default retention, and later changes',
  async (mode) => {
    const [near, far] = await openPair();
    await far.set({ 'object-lock': '{"defaultRetention":{"mode":"GOVERNANCE","unit":"Days","count":30}}' });
    await near.put('k', 'v', { lock: { retention: { mode, untilMs: near.nowMs + dayMs } } });
    for (const site of [near, far]) site.nowMs += 3 * dayMs;
    await near.send();
    await near.engine.updateObject({ ...inBucket, key: 'k', legalHold: true });
    await near.send();
    const { lock } = await far.engine.headObject({ ...inBucket, key: 'k' });
    expect(lock?.legalHold).toBe(true);
    expect(lock?.retention?.untilMs).toBeGreaterThan(far.nowMs + 29 * dayMs);
    expect(await near.compare()).toEqual([]);
  },
);

test.each(['s3d', 'other'] as const)(
  'a longer GOVERNANCE fails until the COMPLIANCE of a copy in %s ends, and then arrives',
  async (kind) => {
    const [near, far] = await openPair(kind);
    const object = { ...inBucket, key: 'k' };
    await far.set({ 'object-lock': '{"defaultRetention":{"mode":"COMPLIANCE","unit":"Days","count":30}}' });
    await near.put('k', 'v');
    await near.send();
    const retention: Retention = { mode: 'GOVERNANCE', untilMs: near.nowMs + 3650 * dayMs };
    await near.engine.updateObject({ ...object, retention, tags, legalHold: true });
    await near.send();
    expect(await near.compare()).toEqual(['k: failed']);
    expect(await far.history()).toMatchObject([
      { tags, lock: { retention: { mode: 'COMPLIANCE' }, legalHold: true } },
    ]);
    for (const site of [near, far]) site.nowMs += 31 * dayMs;
    await near.send();
    expect((await far.engine.headObject(object)).lock?.retention).toEqual(retention);
    expect(await near.compare()).toEqual([]);
  },
);

test.each(['COMPLIANCE', 'GOVERNANCE'] as const)(
  'tags and a legal hold arrive although %s is refused',
  async (mode) => {
    const [near, far] = await openPair();
    const Statement = {
      Effect: 'Deny',
      Principal: '*',
      Action: 's3:BypassGovernanceRetention',
      Resource: `arn:aws:s3:::${inBucket.bucket}/*`,
    };
    await far.set({
      policy: JSON.stringify({ Statement }),
      'object-lock': '{"defaultRetention":{"mode":"GOVERNANCE","unit":"Days","count":30}}',
    });
    await near.put('k', 'v');
    await near.send();
    const retention = (await far.history())[0]?.lock?.retention;
    await near.engine.updateObject({
      ...inBucket,
      key: 'k',
      retention: { mode, untilMs: near.nowMs + dayMs },
      tags,
      legalHold: true,
    });
    await near.send();
    expect(await far.history()).toMatchObject([{ tags, lock: { retention, legalHold: true } }]);
    expect((await near.replicator.status())[0]?.failures[0]?.error).toContain('s3:BypassGovernanceRetention');
  },
);

test.each([0, 1])('concurrent changes converge when site %i sends first', async (first) => {
  const sites = await openPair();
  const [early, late] = sites;
  for (const site of sites) await site.setRules({ replicaModifications: true });
  for (const key of ['k', 'tie']) await early.put(key, 'v');
  for (const site of sites) await site.send();
  const change = (site: Site, fields: Partial<UpdateObjectRequest>): Promise<unknown> =>
    site.engine.updateObject({ ...inBucket, key: 'k', ...fields });
  const retention: Retention = { mode: 'COMPLIANCE', untilMs: early.nowMs + dayMs };
  await change(early, { key: 'tie', legalHold: true });
  await change(late, { key: 'tie', legalHold: false });
  await change(early, { tags: new Map([['z', 'z']]), retention, legalHold: true });
  late.nowMs += 1;
  await change(late, { tags, retention: { mode: 'GOVERNANCE', untilMs: late.nowMs + 9 * dayMs } });
  // The longer GOVERNANCE stays in its queue until the COMPLIANCE has replaced it.
  for (const at of [first, 1 - first, first]) await sites[at]!.send();
  for (const site of sites) {
    expect(await site.backlog()).toBe(0);
    expect(await site.history()).toMatchObject([
      { tags, lock: { retention, legalHold: true } },
      { lock: { legalHold: true } },
    ]);
  }

  // A change wins against the value that it replaces, also by a clock that is behind.
  early.nowMs -= 3_600_000;
  await change(early, { tags: new Map() });
  await early.send();
  expect((await late.history())[0]?.tags).toBeUndefined();
});

test('changes to replicas go back only if the rule says so', async () => {
  const [near, far] = await openPair();
  await far.setRules({ existingObjects: true });
  await near.put('k', 'v');
  await near.send();
  await far.engine.updateObject({ ...inBucket, key: 'k', tags });
  await far.send();
  expect(far.remotes.calls).toEqual([]);
});

test('mending refills a lost site, also with the versions that came from it', async () => {
  const [lost, survivor] = await openPair();
  await survivor.setRules({});
  await lost.putParts('k', ['first'], { tags, checksum: { algorithm: 'SHA256' } });
  await lost.engine.deleteObject({ ...inBucket, key: 'k' });
  await survivor.put('k', 'second');
  for (const site of [lost, survivor]) await site.send();
  const empty = await openSite();
  survivor.connect(empty);
  expect(await survivor.compare({ mend: true })).toEqual(Array(3).fill('k: missing'));
  await survivor.send();
  expect(await empty.history()).toEqual(await lost.history());
  await expect(
    survivor.replicator.compare({ bucket: 'photos', mend: false, cursor: 'x' }),
  ).rejects.toMatchObject({ code: 'InvalidArgument' });
});

test('forced mending puts a hidden current version on top again', async () => {
  const [near, far] = await openPair('other');
  await near.put('k', 'ours');
  await near.send();
  await far.engine.deleteObject({ ...inBucket, key: 'k' });
  expect(await near.compare({ mend: true, force: true })).toEqual(['k: newer']);
  await near.send();
  expect(await far.contents()).toEqual(['k=ours', 'k=(marker)', 'k=ours']);
});

test('a comparison finds markers for which HEAD answers 404', async () => {
  const [near] = await openPair('other');
  await near.engine.deleteObject({ ...inBucket, key: 'k' });
  await near.send();
  near.network = async ({ method }, apply) => (method === 'HEAD' ? refusal(404) : apply());
  expect(await near.compare()).toEqual([]);
});

test('the status counts a short queue, and estimates a long one', async () => {
  const [near] = await openPair();
  const route = { bucket: 'photos', remote: 'far', destination: 'photos' };
  const local = await findLocal(near.context, { ...inBucket, key: 'k', versionId: await near.put('k', 'v') });
  const row = { ...local!.version.row, copies: [] };
  for (let thousands = 1; thousands <= 20; thousands++) {
    const keys = Array.from({ length: 1000 }, (_, i) => `${thousands}/${i}`);
    const operations = keys.flatMap((key) => enqueue(near.context, { route, key, row }).operations);
    await near.context.state.batch({ conditions: [], operations });
    if (thousands === 2)
      expect(await near.replicator.status()).toMatchObject([{ backlog: 2001, isEstimate: false }]);
  }
  const [status] = await near.replicator.status();
  expect(status?.isEstimate).toBe(true);
  expect(status!.backlog / 20_000).toBeCloseTo(1, 1);
});
