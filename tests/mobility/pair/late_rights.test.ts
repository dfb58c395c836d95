/** When a site takes the new rights of an identity. */
import { expect, it, vi } from 'vitest';
import { BackendError } from '../../../backend/errors.ts';
import type { DirectoryChange } from '../../../iam/store/directory.ts';
import type { NewKey } from '../../../iam/store/key_pair.ts';
import { testActor } from '../../../iam/testing/memory_directory.ts';
import { changeIdentity, type IdentityStep } from './clients.ts';
import type { Says } from './script.ts';
import type { PairedSite } from './site.ts';
import { has, key, settle, signal, statusAt, twoStores } from './two_sites.ts';

const at = 'east';
const reads = { allow: ['read'] } as const;
const create = (name: string, says: Says = {}): IdentityStep => ({ at, do: 'create', name, says });
const say = (name: string, says: Says): IdentityStep => ({ at, do: 'say', name, says });
const hold = (of: string, holds = true, name = 'u1'): IdentityStep => ({ at, do: 'hold', name, of, holds });
const keyOf = (name: string, change: 'add' | 'new secret' | 'remove' = 'add'): IdentityStep => ({
  ...{ at, do: 'key', name, index: 0, change },
});
const ann = { kind: 'user', accountId: '1', name: 'u1' } as const;

/** Returns a pair with the user `u1`. East has deleted `secret`, and has yet to say so. */
async function withUnsentDeletion(...steps: IdentityStep[]) {
  const sites = await twoStores();
  const { world, east, west, pair, sync } = sites;
  const keys: NewKey[] = [];
  const change = async (...more: IdentityStep[]) => {
    for (const step of more) await changeIdentity(east, step, keys);
  };
  await change(create('u1'), keyOf('u1'), ...steps);
  for (const name of ['secret', 'open']) await east.send(`PUT /fixed/${name}`, { key });
  await pair();
  await sync();
  await east.send('DELETE /fixed/secret', { key });
  world.nowMs += 2000;
  /** Uses the newest key. */
  const status = async (path: string) => (await west.send(`GET /fixed${path}`, { key: keys.at(-1) })).status;
  return { ...sites, keys, change, status };
}

const edit = (site: PairedSite, work: (change: DirectoryChange) => Promise<unknown>) =>
  site.iam.directory.change(testActor, work);

const policy = (...Statement: object[]) => JSON.stringify({ Version: '2012-10-17', Statement });
const allow = (Action: string[], more = {}) => ({ Effect: 'Allow', Action, Resource: '*', ...more });

async function expectEqualUsers({ east, west }: Record<'east' | 'west', PairedSite>) {
  const [ofEast, ofWest] = await Promise.all(
    [east, west].map(({ sites }) => sites.own.shared.identities.subject.read()),
  );
  expect(ofWest).toEqual(ofEast);
  expect(await statusAt(west)).toMatchObject({ identities_equal: true, here: { conflicts: [] } });
}

it.each<[string, IdentityStep[], IdentityStep[]]>([
  ['an inline policy', [], [say('u1', reads)]],
  ['a new user', [], [create('u2', reads), keyOf('u2')]],
  ['a new key', [say('u1', reads)], [keyOf('u1')]],
  ['a new secret', [say('u1', reads)], [keyOf('u1', 'new secret')]],
  ['a new group', [], [create('g1', reads), hold('g1')]],
  ["a group's policy", [create('g1'), hold('g1'), create('p1', reads)], [hold('p1', true, 'g1')]],
  ["a policy's version", [create('p1', { allow: ['location'] }), hold('p1')], [say('p1', reads)]],
  [
    'the end of a Deny',
    [say('u1', reads), create('p1', { deny: ['read'] }), hold('p1')],
    [hold('p1', false), { at, do: 'remove', name: 'p1' }],
  ],
  [
    'an enabled user',
    [say('u1', reads), { at, do: 'disable', name: 'u1', disabled: true }],
    [{ at, do: 'disable', name: 'u1', disabled: false }],
  ],
])('opens no deleted object by %s', async (_, before, granting) => {
  const sites = await withUnsentDeletion(...before);
  const { east, exchange, change, status } = sites;
  await change(...granting);
  await exchange();
  await exchange();
  expect(await status('/secret')).toBe(403);
  await east.replicator.runNow();
  await exchange();
  expect([await status('/secret'), await status('/open')]).toEqual([403, 200]);
  await expectEqualUsers(sites);
});

it.each([true, false])(
  "applies a policy's Deny while its Allow doesn't; it is attached: %s",
  async (holds) => {
    const mixed = create('p1', { allow: ['read'], deny: ['location'] });
    const own = say('u1', { allow: ['location', 'versioning'] });
    const sites = await withUnsentDeletion(own, mixed, hold('p1', !holds));
    const { exchange, sync, change, status } = sites;
    const answers = () => Promise.all(['/open', '?location', '?versioning'].map(status));
    await change(hold('p1', holds));
    await exchange();
    expect(await answers()).toEqual([403, 403, 200]);
    await sync();
    expect(await answers()).toEqual(holds ? [200, 403, 200] : [403, 200, 200]);
    await expectEqualUsers(sites);
  },
);

it('drops the Deny of a change that is undone while it waits', async () => {
  const sites = await withUnsentDeletion(
    say('u1', { allow: ['location'] }),
    create('p1', { deny: ['location'] }),
  );
  for (const holds of [true, false]) {
    await sites.change(hold('p1', holds));
    await sites.exchange();
  }
  await sites.sync();
  expect(await sites.status('?location')).toBe(200);
  await expectEqualUsers(sites);
});

it('keeps what a statement allowed while its extension waits, and writes the user no second time', async () => {
  const sites = await withUnsentDeletion();
  const { east, west, exchange, sync, status } = sites;
  const set = (...actions: string[]) =>
    edit(east, (change) =>
      change.update(ann, () => ({ inlinePolicies: [{ name: 'own', document: policy(allow(actions)) }] })),
    );
  await set('s3:GetBucketLocation', 's3:GetBucketVersioning');
  await sync();
  await east.send('DELETE /fixed/open', { key });
  await set('s3:GetBucketLocation', 's3:GetObject');
  await exchange();
  expect(await Promise.all(['/open', '?location', '?versioning'].map(status))).toEqual([403, 200, 403]);
  const { users } = west.revisions;
  await exchange();
  expect(west.revisions.users).toBe(users);
});

it.each([
  { change: 'name', isUsed: true, meanwhile: 403 },
  { change: 'tags', isUsed: true, meanwhile: 403 },
  { change: 'tags', isUsed: false, meanwhile: 200 },
])('answers $meanwhile while a change of the $change waits; used: $isUsed', async (one) => {
  const sites = await withUnsentDeletion(say('u1', { allow: ['location'] }));
  const { east, exchange, sync, status } = sites;
  const Condition = { StringEquals: { 'aws:PrincipalTag/team': 'a' } };
  const byTag = policy(
    allow(['s3:GetObject'], { Principal: '*', Resource: 'arn:aws:s3:::fixed/*', Condition }),
  );
  if (one.isUsed) expect((await east.send('PUT /fixed?policy=', { key, body: byTag })).status).toBe(204);
  await sync();
  await east.send('DELETE /fixed/open', { key });
  await edit(east, (change) =>
    change.update(ann, () =>
      one.change === 'name' ? { name: 'u2' } : { tags: [{ key: 'team', value: 'a' }] },
    ),
  );
  await exchange();
  expect([await status('/open'), await status('?location')]).toEqual([403, one.meanwhile]);
  await sync();
  expect(await status('?location')).toBe(200);
  await expectEqualUsers(sites);
});

it('holds no version back for a right that waits', async () => {
  const { world, east, west, exchange, change } = await withUnsentDeletion();
  await east.send('PUT /other', { key });
  await change(say('u1', reads));
  await exchange();
  world.nowMs += 2000;
  await east.send('PUT /other/k', { key });
  const { pair } = east.sites.own.engine;
  const { admits } = pair;
  pair.admits = (shipment) =>
    shipment.bucket.name === 'fixed' ? Promise.resolve(undefined) : admits!(shipment);
  await east.replicator.runNow();
  expect(await has(west, '/other/k')).toBe(true);
});

it('gives rights although users change and versions are queued all the time', async () => {
  const { world, east, exchange, change, status } = await withUnsentDeletion();
  await change(say('u1', reads));
  for (let round = 0; round < 3; round++) {
    await exchange();
    await east.replicator.runNow();
    world.nowMs += 2000;
    await east.send('PUT /fixed/busy', { key });
    await change(create(`g${round}`, reads));
  }
  await exchange();
  expect(await status('/open')).toBe(200);
});

it('gives rights to a site that began empty while it is filled', async () => {
  const { world, east, west, pair, exchange } = await twoStores();
  for (const name of ['fast', 'slow']) await east.send(`PUT /fixed/${name}`, { key });
  const put = west.engine.putObject.bind(west.engine);
  west.engine.putObject = (request) =>
    request.key === 'slow' ? Promise.reject(new Error('slow')) : put(request);
  await pair();
  for (let round = 0; round < 4; round++, world.nowMs += 2000) {
    await exchange();
    await east.replicator.runNow();
  }
  const keys: NewKey[] = [];
  for (const step of [create('u1', reads), keyOf('u1')]) await changeIdentity(east, step, keys);
  await exchange();
  expect((await west.send('GET /fixed/fast', { key: keys[0] })).status).toBe(200);
  expect(await has(west, '/fixed/slow')).toBe(false);
});

it('gives a restored site no right before it knows what was deleted', async () => {
  const sites = await withUnsentDeletion();
  const { east, west, exchange, sync, change, status } = sites;
  await sync();
  const backup = new Map(west.machine.state.rows);
  await east.send('DELETE /fixed/open', { key });
  await change(say('u1', { allow: ['read', 'location'] }));
  await sync();
  await west.restore(backup);
  await exchange();
  expect(await status('/open')).toBe(403);
  await west.resume();
  await settle(sites);
  expect([await status('/open'), await status('?location')]).toEqual([403, 200]);
});

it("gives rights at once if the other site's release can't say what it owes", async () => {
  const { east, exchange, change, status } = await withUnsentDeletion();
  const answer = east.sites.answer.bind(east.sites);
  east.sites.answer = (call) => answer(call.name === 'debts' ? { ...call, name: 'unknown' } : call);
  await change(say('u1', reads));
  await exchange();
  expect(await status('/open')).toBe(200);
});

it('opens a fenced site only with the rights that have waited', async () => {
  const { east, west, sync, exchange, change, status } = await withUnsentDeletion();
  await east.sites.failOver({ force: true, signal });
  await change(say('u1', reads));
  await east.sites.failBack({ force: false, accept: true, signal });
  await exchange();
  expect((await statusAt(west)).here.writes).toBe('opening');
  await sync();
  expect([(await statusAt(west)).here.writes, await status('/open')]).toEqual(['open', 200]);
});

it.each(['restored', 'replaced'])('completes a waiting change after its site was %s', async (how) => {
  const sites = await withUnsentDeletion(
    say('u1', { allow: ['read', 'location'] }),
    create('p1', { deny: ['read'] }),
  );
  const { east, west, exchange, change, status } = sites;
  const backup = new Map(east.machine.state.rows);
  await change(hold('p1'), keyOf('u1', 'new secret'));
  await exchange();
  east.isReachable = false;
  expect((await statusAt(west)).here.problems).toEqual([expect.stringContaining("user 'u1'")]);
  east.isReachable = true;
  if (how === 'restored') {
    await east.restore(backup);
    await exchange();
    await east.resume();
  } else {
    await east.replace();
    const places = { name: 'east', endpoint: east.endpoint, own_name: 'west', own_endpoint: west.endpoint };
    await west.sites.pair(
      { ...places, access_key_id: key.accessKeyId, secret_access_key: key.secretAccessKey },
      signal,
    );
  }
  await settle(sites);
  expect([await status('/open'), await status('?location')]).toEqual([403, 200]);
  await expectEqualUsers(sites);
});

it("doesn't bring back a boundary that was removed and deleted", async () => {
  const sites = await withUnsentDeletion(say('u1', reads), create('p1', { allow: ['location'] }));
  const { east, exchange, sync, change, status } = sites;
  await edit(east, (one) => one.update(ann, () => ({ boundary: 'p1' })));
  await sync();
  await east.send('DELETE /fixed/open', { key });
  await edit(east, (one) => one.update(ann, () => ({ boundary: undefined })));
  await change({ at, do: 'remove', name: 'p1' });
  await exchange();
  expect(await status('/open')).toBe(403);
  await settle(sites);
  expect(await east.iam.directory.find({ ...ann, kind: 'policy', name: 'p1' })).toBeUndefined();
  await expectEqualUsers(sites);
});

it('keeps the later of two passwords, although the site that waits decides first', async () => {
  const sites = await withUnsentDeletion();
  const { world, east, west } = sites;
  east.isReachable = west.isReachable = false;
  for (const [site, hash] of [
    [west, 'earlier'],
    [east, 'later'],
  ] as const) {
    await edit(site, (one) =>
      one.update(ann, () => ({ loginProfile: { hash, mustChange: false, createdMs: 1 } })),
    );
    world.nowMs += 1000;
    await site.sites.exchange.round(signal);
  }
  east.isReachable = west.isReachable = true;
  await west.sites.exchange.round(signal);
  await settle(sites);
  for (const site of [east, west])
    expect((await site.iam.directory.find(ann))?.loginProfile?.hash).toBe('later');
});

it('refuses a new pairing that would let the part of a change win against the whole', async () => {
  const { east, exchange, change, pair } = await withUnsentDeletion();
  await change(create('p1', reads));
  await exchange();
  await east.sites.unpair({ force: true, signal });
  await exchange();
  await expect(pair()).rejects.toThrow("policy 'p1'");
});

it('names the bucket that rights have long been waiting for', async () => {
  const { world, west, exchange, change } = await withUnsentDeletion();
  await change(say('u1', reads));
  await exchange();
  expect((await statusAt(west)).here.problems).toEqual([]);
  world.nowMs += 301_000;
  await exchange();
  expect((await statusAt(west)).here.problems).toEqual([expect.stringContaining('of bucket fixed')]);
});

it("applies a revocation without asking for the other site's queues", async () => {
  const { east, exchange, change, status } = await withUnsentDeletion(say('u1', reads));
  const answer = vi.spyOn(east.sites, 'answer');
  await change(keyOf('u1', 'remove'));
  await exchange();
  expect(await status('/open')).toBe(403);
  expect(answer.mock.calls.map(([{ name }]) => name)).not.toContain('debts');
});

it('keeps a key disabled that was disabled here while its new secret waited', async () => {
  const sites = await withUnsentDeletion(say('u1', reads));
  await sites.change(keyOf('u1', 'new secret'));
  await sites.exchange();
  await changeIdentity(sites.west, { at: 'west', do: 'key', name: 'u1', index: 0, change: 'disable' }, []);
  await settle(sites);
  expect(await sites.status('/open')).toBe(403);
});

it("keeps what a key's old and new policy both allow", async () => {
  const { east, exchange, sync, status } = await withUnsentDeletion(
    say('u1', { allow: ['read', 'location', 'versioning'] }),
  );
  const set = (...actions: string[]) =>
    edit(east, (one) =>
      one.update(ann, ({ keys }) => ({
        keys: keys.map((own) => ({ ...own, terms: { policy: policy(allow(actions)) } })),
      })),
    );
  await set('s3:GetBucketLocation', 's3:GetBucketVersioning');
  await sync();
  await east.send('DELETE /fixed/open', { key });
  await set('s3:GetBucketLocation', 's3:GetObject');
  await exchange();
  expect(await Promise.all(['/open', '?location', '?versioning'].map(status))).toEqual([403, 200, 403]);
});

it('keeps the Deny of a policy that a person holds by name, while its successor waits', async () => {
  const sites = await withUnsentDeletion(create('p1', { deny: ['read'] }), create('p2', reads));
  const { east, exchange, sync, change, status } = sites;
  const person = { provider: 'idp', subject: 's', displayName: 's', admin: false };
  const external = { ...person, policies: ['p1', 'p2'], groups: [], context: {} };
  await edit(east, (one) =>
    one.update(ann, ({ keys }) => ({
      external,
      keys: keys.map((own) => ({ ...own, terms: { expiresMs: 9e12 } })),
    })),
  );
  await east.send('PUT /fixed/later', { key });
  await sync();
  await east.send('DELETE /fixed/open', { key });
  await change({ at, do: 'remove', name: 'p1' }, create('p1', { allow: ['location'] }));
  await exchange();
  expect(await status('/open')).toBe(403);
  await sync();
  expect([await status('/open'), await status('/later')]).toEqual([403, 200]);
  await expectEqualUsers(sites);
});

it.each(['east', 'west'] as const)(
  'holds nothing back while %s has a process of an earlier release',
  async (side) => {
    const sites = await withUnsentDeletion();
    Object.assign(sites[side].sites.own.engine, {
      requireFormat: (version: number) =>
        version < 15 ? Promise.resolve() : Promise.reject(new BackendError('ServiceUnavailable', 'Upgrade.')),
    });
    await sites.change(say('u1', reads));
    await sites.exchange();
    await expectEqualUsers(sites);
  },
);

it('lets no client make the inline policy that the pair removes', async () => {
  const { east } = await withUnsentDeletion();
  const inlinePolicies = [{ name: 'S3d-awaits-paired-site', document: policy(allow(['s3:GetObject'])) }];
  await expect(edit(east, (one) => one.update(ann, () => ({ inlinePolicies })))).rejects.toThrow(
    'paired site',
  );
});
