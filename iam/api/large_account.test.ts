/** Accounts whose changes don't fit into one batch of the database, and whose lists have many pages. */
import { describe, expect, test, vi } from 'vitest';
import type { Batch } from '../../s3db/database.ts';
import { UnavailableError } from '../../s3db/errors.ts';
import { rightsOfUser } from '../credentials/rights.ts';
import { importMinio } from '../minio/import.ts';
import { exportZip } from '../minio/testing/export_zip.ts';
import { rowKeys } from '../store/entity_rows.ts';
import { testActor } from '../testing/memory_directory.ts';
import type { ImportedUser } from '../users/user_import.ts';
import { accountId, allow, documentOf, openIam, outcome } from './testing/harness.ts';

type World = Awaited<ReturnType<typeof openIam>>;

const deny = documentOf({ Effect: 'Deny', Action: 's3:*', Resource: 'arn:aws:s3:::payroll/*' });
const inlinePolicies = [{ name: 'no-payroll', document: deny }];
const staff = { accountId, name: 'staff', inlinePolicies };
const options = { overwrite: false, isDryRun: false, groups: [staff] };
const namesOf = (length: number): string[] => Array.from({ length }, (_, at) => `user${1000 + at}`);
/** A few large users fill a batch as thousands of small ones do. */
const large: ImportedUser[] = namesOf(16).map((name) => ({
  ...{ accountId, name, groups: ['staff'], policy: [], keys: [] },
  email: 'x'.repeat(250_000),
}));

/** Runs `step` before the second batch from now. */
function betweenParts({ state }: World, step: () => Promise<unknown>): void {
  const batch = state.batch.bind(state);
  const spy = vi.spyOn(state, 'batch').mockImplementationOnce(batch);
  spy.mockImplementationOnce(async (second: Batch) => {
    spy.mockRestore();
    await step();
    return batch(second);
  });
}

const outage = (): Promise<never> => Promise.reject(new UnavailableError('no leader'));

/** Checks that each user has the Deny and no other policy, and returns their groups. */
async function groupsOfDenied({ directory }: World): Promise<string[]> {
  const users = await Array.fromAsync(directory.allUsers());
  for (const user of users)
    expect((await rightsOfUser(directory, user))?.policies).toMatchObject([{ rights: deny }]);
  return users.flatMap(({ groups }) => groups);
}

async function withLargeGroup(): Promise<World> {
  const world = await openIam();
  for (const half of [large.slice(0, 8), large.slice(8)]) await world.users.import(half, options);
  return world;
}

describe('an import in parts', () => {
  test('leaves whole users when it is interrupted, and can be repeated', async () => {
    const world = await openIam();
    betweenParts(world, outage);
    await expect(world.users.import(large, options)).rejects.toThrow(/^only \d+ of 17 changes.*repeat/);
    const { length } = await groupsOfDenied(world);
    expect(world.audit).toHaveLength(length + 1);
    expect((await world.users.import(large, options)).unchanged).toHaveLength(length);
    expect(await groupsOfDenied(world)).toHaveLength(16);
  });

  test.each([
    ['together', 100, 101],
    ['with a Deny first', 330, 1],
  ])('stores new policies and groups %s', async (_, count, expected) => {
    const world = await openIam();
    const { directory, users, state } = world;
    const document = documentOf(allow('s3:*')).padEnd(20_000);
    const policies = [
      ...namesOf(count).map((name) => ({ accountId, name, document })),
      { accountId, name: 'no-payroll', document: deny },
    ];
    const counted = async (): Promise<number> =>
      Number(Buffer.from((await state.get('users', Buffer.from(rowKeys.count('policy', accountId)))) ?? []));
    betweenParts(world, async () => {
      await directory.get({ kind: 'policy', accountId, name: 'no-payroll' });
      await directory.get({ kind: 'group', accountId, name: 'staff' });
      const { length } = await Array.fromAsync(directory.list('policy', { accountId }));
      expect(length).toBeGreaterThanOrEqual(expected);
      expect(await counted()).toBe(length);
    });
    await users.import(large, { ...options, policies });
    expect(await counted()).toBe(policies.length);
  });

  test('stores nothing if its last user is refused', async () => {
    const { users, audit } = await openIam();
    const last = { accountId, name: 'last', groups: ['missing'], policy: [], keys: [] };
    await expect(users.import([...large, last], options)).rejects.toThrow('nothing was imported');
    expect(audit).toEqual([]);
  });

  test('moves a Deny from a group to its members at one moment, or not at all', async () => {
    const moved = large.map((user) => ({ ...user, inlinePolicies }));
    const moving = { ...options, overwrite: true, groups: [{ ...staff, inlinePolicies: [] }] };
    const few = await openIam();
    await few.users.import(large.slice(-2), options);
    betweenParts(few, outage);
    await expect(few.users.import(moved, moving)).rejects.toThrow('repeat');
    await groupsOfDenied(few);
    await expect((await withLargeGroup()).users.import(moved, moving)).rejects.toThrow(
      /^nothing was imported.*two steps/,
    );
  });
});

describe('renaming a large group', () => {
  const renaming = { GroupName: 'staff', NewGroupName: 'crew' };
  const policy = { PolicyName: 'more', PolicyDocument: deny };

  test.each([
    ['staff', 'crew'],
    ['crew', 'staff'],
  ])('keeps the Deny when it is interrupted, and goes on from %s to %s', async (GroupName, NewGroupName) => {
    const world = await withLargeGroup();
    const { iam } = world;
    const GroupId = (await iam.listGroups()).Groups?.[0]?.GroupId;
    betweenParts(world, outage);
    await expect(iam.updateGroup(renaming)).rejects.toThrow('repeat');
    expect(new Set(await groupsOfDenied(world))).toEqual(new Set(['staff', 'crew']));
    await expect(iam.putGroupPolicy({ GroupName, ...policy })).rejects.toThrow('unfinished');
    await expect(iam.updateGroup({ GroupName, NewGroupName: 'third' })).rejects.toThrow('unfinished');
    await iam.updateGroup({ GroupName, NewGroupName });
    expect(await groupsOfDenied(world)).toEqual(large.map(() => NewGroupName));
    expect((await iam.listGroups()).Groups).toMatchObject([{ GroupName: NewGroupName, GroupId }]);
    await iam.putGroupPolicy({ GroupName: NewGroupName, ...policy });
  });

  test('stops for another change, and takes its new member along when it is repeated', async () => {
    const world = await withLargeGroup();
    const late = { accountId, name: 'late', groups: ['staff'], policy: [], keys: [] };
    betweenParts(world, () => world.users.import([late], options));
    expect(await outcome(world.iam.updateGroup(renaming))).toContain('Throttling');
    await world.iam.updateGroup(renaming);
    expect(await groupsOfDenied(world)).toEqual(Array(17).fill('crew'));
  });

  test("doesn't drop a Deny that an earlier version gave one of the two names", async () => {
    const world = await withLargeGroup();
    const { iam, state } = world;
    betweenParts(world, outage);
    await expect(iam.updateGroup(renaming)).rejects.toThrow('repeat');
    // An earlier version doesn't see this row.
    const { items } = await state.scan({ table: 'users', prefix: Buffer.from('iam-rename:'), limit: 9 });
    for (const { key } of items) await state.delete('users', key);
    await iam.putGroupPolicy({ GroupName: 'crew', ...policy });
    for (const { key, value } of items) await state.set('users', key, value);
    await expect(iam.updateGroup(renaming)).rejects.toThrow('same policies');
    await iam.putGroupPolicy({ GroupName: 'staff', ...policy });
    await iam.updateGroup(renaming);
  });
});

test('5,001 users of MinIO arrive, and a person can still be locked out', { timeout: 120_000 }, async () => {
  const { directory, users } = await openIam();
  const members = namesOf(5001);
  const zip = exportZip({
    users: Object.fromEntries(
      members.map((name) => [name, { secretKey: `secret-of-${name}`, status: 'enabled' }]),
    ),
    groups: { staff: { status: 'enabled', members } },
  });
  await importMinio(zip, { ...options, directory, accountId, actor: testActor });
  expect(await directory.userOfKey('user6000')).toMatchObject({ groups: ['staff'] });
  await users.setUserDisabled(`${accountId}:sso+${'a'.repeat(32)}`, true);
});

test('a page reads few rows beside its own', { timeout: 60_000 }, async () => {
  const { iam, users, state } = await openIam();
  const names = namesOf(700);
  const PolicyArn = `arn:aws:iam::${accountId}:policy/user1000`;
  await users.import(
    names.map((name) => ({
      accountId,
      name,
      groups: ['staff'],
      attachedPolicies: [PolicyArn],
      policy: [],
      keys: [],
    })),
    { ...options, policies: names.map((name) => ({ accountId, name, document: documentOf(allow('s3:*')) })) },
  );
  const [get, scan] = [vi.spyOn(state, 'get'), vi.spyOn(state, 'scan')];
  async function reading<T>(maxRows: number, call: () => Promise<T>): Promise<T> {
    vi.clearAllMocks();
    const result = await call();
    const pages = scan.mock.settledResults.flatMap((page) =>
      page.type === 'fulfilled' ? page.value.items : [],
    );
    expect.soft(get.mock.calls.length + pages.length, String(call)).toBeLessThan(maxRows);
    return result;
  }
  const page = { Marker: 'user1400', MaxItems: 2 };
  const Users = [{ UserName: 'user1401' }, { UserName: 'user1402' }];
  expect(await reading(300, () => iam.getGroup({ GroupName: 'staff', ...page }))).toMatchObject({
    Users,
    Marker: 'user1402',
  });
  expect(await reading(300, () => iam.listUsers(page))).toMatchObject({ Users, Marker: 'user1402' });
  expect(
    await reading(300, () => iam.listEntitiesForPolicy({ PolicyArn, ...page, Marker: 'User/user1400' })),
  ).toMatchObject({ PolicyUsers: Users, Marker: 'User/user1402' });
  expect(
    await reading(10, () => iam.listEntitiesForPolicy({ PolicyArn, EntityFilter: 'Role' })),
  ).toMatchObject({ PolicyUsers: [] });
  expect(await reading(300, () => iam.listPolicies({ ...page, Marker: PolicyArn }))).toMatchObject({
    Policies: [{ PolicyName: 'user1001' }, { PolicyName: 'user1002' }],
  });
  expect(await reading(710, () => iam.getPolicy({ PolicyArn }))).toMatchObject({
    Policy: { AttachmentCount: 700 },
  });
  expect(await reading(300, () => outcome(iam.deletePolicy({ PolicyArn })))).toBe('409 DeleteConflict');
  await iam.deleteGroupPolicy({ GroupName: 'staff', PolicyName: 'no-payroll' });
  expect(await reading(300, () => outcome(iam.deleteGroup({ GroupName: 'staff' })))).toBe(
    '409 DeleteConflict',
  );
});
