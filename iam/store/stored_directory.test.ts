import { describe, expect, it, vi } from 'vitest';
import { MemoryState } from '../../backend/testing/memory_state.ts';
import { encodeRecord } from '../../base/bytes/cbor_record.ts';
import { memoryDirectory, testActor } from '../testing/memory_directory.ts';
import type { DirectoryChange } from './directory.ts';
import { readEndedSessions } from './ended_sessions.ts';
import type { Kind, User } from './entities.ts';
import { decodeUser } from './entity_rows.ts';

const accountId = '111111111111';
const named = <K extends Kind>(kind: K, name: string) => ({ kind, accountId, name });
const ann = named('user', 'ann');
const grants = [{ bucket: '*', actions: ['s3:*'] }];
const document = JSON.stringify({
  Version: '2012-10-17',
  Statement: [{ Effect: 'Deny', Action: 's3:PutObject', Resource: '*' }],
});
const inlinePolicies = [{ name: 'no-put', document }];
const versions = [{ number: 1, document, createdMs: 0 }];
const main = {
  accessKeyId: 'AKMAIN',
  secretAccessKey: 'secret',
  accountId,
  displayName: 'main',
  admin: true,
  policy: grants,
};

function gateway(state = new MemoryState(), clock = Date.now) {
  const opened = memoryDirectory({ state, clock, configured: [main] });
  const change = <T>(work: (change: DirectoryChange) => Promise<T>) =>
    opened.directory.change(testActor, work);
  const rowKeys = () =>
    [...state.rows.keys()].map((key) => Buffer.from(key.slice('users'.length + 1), 'hex').toString());
  return {
    ...{ ...opened, state, change, rowKeys },
    addAnn: () => opened.users.add({ name: 'ann', accountId, admin: false, policy: grants }),
    updateAnn: (fields: Partial<User>) => change((each) => each.update(ann, () => fields)),
    /** Writes the row of a user as earlier versions do. */
    putOldUser: (name: string) => {
      const user = JSON.stringify({ name, accountId, admin: false, policy: [], keys: [] });
      return state.set('users', Buffer.from(`user:${name}`), encodeRecord(1, { user }));
    },
  };
}

describe('beside earlier versions', () => {
  it.each<Partial<User>>([
    { inlinePolicies },
    { disabled: true },
    { boundary: 'AmazonS3ReadOnlyAccess' },
    { path: '/team/' },
    { tags: [{ key: 'team', value: 'a' }] },
  ])('a user with %j leaves them no key and no rights, until it is plain again', async (fields) => {
    const { addAnn, updateAnn, state, rowKeys, directory } = gateway();
    const { accessKeyId } = await addAnn();
    const row = async () => (await state.get('users', Buffer.from('user:ann'))) ?? new Uint8Array();
    const [before, plain] = [await row(), await directory.get(ann)];
    expect((await updateAnn(fields)).id).toBe(plain.id);
    expect(decodeUser(await row())).toMatchObject({ name: 'ann', admin: false, policy: [], keys: [] });
    expect(rowKeys().filter((key) => /^(?:service-)?key:/.test(key))).toEqual([]);
    await updateAnn({ ...plain, boundary: undefined });
    expect([await row(), await directory.userOfKey(accessKeyId)]).toEqual([before, plain]);
    expect(rowKeys().filter((key) => /^(?:iam-|user-key)/.test(key))).toEqual([]);
  });

  it.each(['removes', 'replaces'])('an extended user is gone once one %s its row', async (action) => {
    const { addAnn, updateAnn, change, state, directory, credentials, putOldUser } = gateway();
    const { accessKeyId } = await addAnn();
    await change((each) => each.create(named('group', 'staff')));
    await updateAnn({ groups: ['staff'] });
    await (action === 'removes' ? state.delete('users', Buffer.from('user:ann')) : putOldUser('ann'));
    expect(await credentials.find(accessKeyId)).toBeUndefined();
    expect(await Array.fromAsync(directory.holders(accountId, { group: 'staff' }))).toEqual([]);
    await (action === 'removes'
      ? change((each) => each.create(ann, { inlinePolicies }))
      : updateAnn({ inlinePolicies }));
    expect(await credentials.find(accessKeyId)).toBeUndefined();
    expect(await directory.get(ann)).toMatchObject({ keys: [], groups: [] });
  });

  it("a change doesn't bring back a user that one removes meanwhile", async () => {
    const { addAnn, updateAnn, change, state } = gateway();
    await addAnn();
    await updateAnn({ inlinePolicies });
    const changing = change(async (each) => {
      await each.update(ann, () => ({ admin: true }));
      await state.delete('users', Buffer.from('user:ann'));
    });
    await expect(changing).rejects.toMatchObject({ code: 'NoSuchEntity' });
  });

  it('their users keep their IDs and their case, also among many', async () => {
    const { putOldUser, directory, updateAnn, change } = gateway();
    for (const name of ['ann', 'Ann', 'boB', ...Array.from({ length: 300 }, (_, at) => `b${at}`)])
      await putOldUser(name);
    const { id } = await directory.get(ann);
    expect((await updateAnn({ inlinePolicies })).id).toBe(id);
    const found = (name: string) => directory.find(named('user', name)).then((user) => user?.name);
    expect(await Promise.all(['ann', 'Ann', 'ANN', 'Bob'].map(found))).toEqual([
      'ann',
      'Ann',
      undefined,
      'boB',
    ]);
    for (const name of ['ANN', 'BOB', 'Main'])
      await expect(change((each) => each.create(named('user', name)))).rejects.toMatchObject({
        code: 'AlreadyExists',
      });
    await change((each) => each.create(named('user', 'main'), {}, { hasOlderRules: true }));
    await change((each) => each.create(named('user', 'Eve'), { hasAwsId: true }));
    const rest = await Array.fromAsync(directory.list('user', { accountId, after: 'b99' }));
    expect(rest.map(({ name }) => name)).toEqual(['boB', 'Eve', 'main']);
  });
});

describe('a transaction', () => {
  it('succeeds beside many on other gateways, and only one gets a name', async () => {
    const { state, change, directory } = gateway();
    await change((each) => each.create(ann));
    await Promise.all(
      Array.from({ length: 10 }, (_, at) =>
        gateway(state).change((each) =>
          each.update(ann, ({ tags }) => ({ tags: [...tags, { key: `k${at}`, value: '' }] })),
        ),
      ),
    );
    expect((await directory.get(ann)).tags).toHaveLength(10);
    const outcomes = await Promise.allSettled(
      ['bob', 'Bob'].map((name) => gateway(state).change((each) => each.create(named('user', name)))),
    );
    expect(outcomes.map(({ status }) => status).sort()).toEqual(['fulfilled', 'rejected']);
  });

  it("can't delete a policy while another one attaches it", async () => {
    const { change, updateAnn, addAnn } = gateway();
    await addAnn();
    await change((each) => each.create(named('policy', 'p'), { versions }));
    const outcomes = await Promise.allSettled([
      updateAnn({ boundary: 'p' }),
      change((each) => each.delete(named('policy', 'P'))),
    ]);
    expect(outcomes.map(({ status }) => status).sort()).toEqual(['fulfilled', 'rejected']);
  });

  it('sees its own writes, and leaves nothing after a dry run', async () => {
    const { directory, state, log } = gateway();
    const work = async (each: DirectoryChange) => {
      await each.create(named('group', 'staff'));
      await each.create(ann, { groups: ['STAFF'] });
      await each.update(named('group', 'staff'), () => ({ name: 'crew' }));
      await each.update(ann, () => ({ name: 'anna' }));
      return [
        await Array.fromAsync(each.list('user', { accountId })),
        await Array.fromAsync(each.holders(accountId, { group: 'crew' })),
      ];
    };
    expect(await directory.change(testActor, work, { isDryRun: true })).toMatchObject([
      [{ name: 'anna', groups: ['crew'] }],
      [{ name: 'anna' }],
    ]);
    expect([state.rows.size, log]).toEqual([0, []]);
  });

  it.each<[Partial<User>, string]>([
    [{ name: 'a b' }, 'InvalidArgument'],
    [{ name: 'sso+ann' }, 'InvalidArgument'],
    [{ path: 'team' }, 'InvalidArgument'],
    [{ groups: ['nobody'] }, 'NoSuchEntity'],
    [{ boundary: 'arn:aws:iam::2:policy/AmazonS3FullAccess' }, 'NoSuchEntity'],
    [{ inlinePolicies: [{ name: 'p', document: '{}' }] }, 'MalformedPolicy'],
    [{ tags: Array.from({ length: 51 }, (_, at) => ({ key: `k${at}`, value: '' })) }, 'LimitExceeded'],
    [{ keys: [{ accessKeyId: 'AKMAIN', sealedSecret: '', disabled: false, createdMs: 0 }] }, 'AlreadyExists'],
  ])('refuses change %#', async (fields, code) => {
    const { addAnn, updateAnn } = gateway();
    await addAnn();
    await expect(updateAnn(fields)).rejects.toMatchObject({ code });
  });

  it('revokes on a full disk, ends sessions, and is logged without secrets', async () => {
    const { addAnn, updateAnn, state, users, log, directory } = gateway();
    const { accessKeyId, secretAccessKey } = await addAnn();
    const { keys } = await updateAnn({ loginProfile: { hash: 'HIDDEN', mustChange: false, createdMs: 0 } });
    state.isNearlyFull = true;
    await expect(users.addKey('ann')).rejects.toThrow('nearly full');
    await updateAnn({ disabled: true });
    expect((await readEndedSessions(state, { accessKeyId })).epoch).not.toBe('');
    await users.remove('ann');
    expect(await directory.find(ann)).toBeUndefined();
    expect(log).toMatchObject([
      { change: 'created', entity: `arn:aws:iam::${accountId}:user/ann`, keys: [{ id: accessKeyId }] },
      { ...testActor, fields: ['loginProfile'] },
      { values: { disabled: true } },
      { change: 'deleted' },
    ]);
    for (const secret of ['HIDDEN', secretAccessKey, keys[0]?.sealedSecret])
      expect(JSON.stringify(log)).not.toContain(secret);
  });
});

it('a credential denies everything if its boundary is missing', async () => {
  const { addAnn, updateAnn, change, state, credentials } = gateway();
  const { accessKeyId } = await addAnn();
  await change((each) => each.create(named('policy', 'p'), { versions }));
  await updateAnn({ boundary: 'p', admin: true });
  await state.delete('users', Buffer.from(`iam-policy:${accountId}:p`));
  expect(await credentials.find(accessKeyId)).toMatchObject({
    admin: false,
    limits: [
      { kind: 'boundary', policies: [{ rights: expect.stringContaining('"Deny","Action":"*"') as string }] },
    ],
  });
});

it('reads that must fit together are repeated after a change between them', async () => {
  const { addAnn, updateAnn, change, directory } = gateway();
  const staff = named('group', 'staff');
  await addAnn();
  await change((each) => each.create(staff, { inlinePolicies }));
  const denials = await directory.read(async (view) => {
    const own = (await view.get(ann)).inlinePolicies;
    await updateAnn({ inlinePolicies });
    await change((each) => each.update(staff, () => ({ inlinePolicies: [] })));
    return [...own, ...(await view.get(staff)).inlinePolicies];
  });
  expect(denials).toEqual(inlinePolicies);
});

it.each([0, 1, 2, 3])('a key is found if its user changes its form after read %i', async (count) => {
  const { addAnn, updateAnn, state } = gateway();
  const { accessKeyId } = await addAnn();
  const get = state.get.bind(state);
  for (const tags of [[{ key: 'team', value: 'a' }], []]) {
    let reads = 0;
    const lagging = Object.assign(new MemoryState(), {
      get: async (...args: Parameters<typeof get>) => {
        if (reads++ > count) await updateAnn({ tags });
        return get(...args);
      },
    });
    expect(await gateway(lagging).credentials.find(accessKeyId)).toMatchObject({ accessKeyId });
    await updateAnn({ tags });
  }
});

it("a key's last use is written once in some minutes, and goes with the key", async () => {
  let nowMs = 1000;
  const { addAnn, directory, state, users } = gateway(undefined, () => nowMs);
  const { accessKeyId } = await addAnn();
  const batch = vi.spyOn(state, 'batch');
  const use = async (service: string, at = directory) => {
    at.noteUse(accessKeyId, service);
    // The state in memory answers without I/O, so the write has ended by the next turn of the event loop.
    await new Promise(setImmediate);
    return directory.lastUse(accessKeyId);
  };
  expect(await use('s3')).toEqual({ atMs: 1000, service: 's3' });
  nowMs += 299_000;
  await use('iam');
  await use('iam', gateway(state, () => nowMs).directory);
  expect(batch).toHaveBeenCalledTimes(1);
  nowMs += 1000;
  expect(await use('iam')).toEqual({ atMs: nowMs, service: 'iam' });
  await users.removeKey(accessKeyId);
  nowMs += 300_000;
  expect(await use('s3')).toBeUndefined();
});
