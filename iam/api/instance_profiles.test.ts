import { expect, it } from 'vitest';
import { bob } from '../../s3/testing/harness.ts';
import { testActor } from '../testing/memory_directory.ts';
import { accountId, allow, documentOf, openIam, outcome } from './testing/harness.ts';

const arn = (rest: string): string => `arn:aws:iam::${accountId}:${rest}`;
const AssumeRolePolicyDocument = documentOf({
  Effect: 'Allow',
  Action: 'sts:AssumeRole',
  Principal: { AWS: arn('root') },
});
const web = { InstanceProfileName: 'web', RoleName: 'app' };

async function openWithProfile(): ReturnType<typeof openIam> {
  const opened = await openIam();
  const Tags = [{ Key: 'team', Value: 'x' }];
  await opened.iam.createRole({ ...web, Path: '/team/', Tags, AssumeRolePolicyDocument });
  await opened.iam.createRole({ RoleName: 'other', AssumeRolePolicyDocument });
  await opened.iam.createInstanceProfile({ ...web, Path: '/a/', Tags });
  return opened;
}

it('stores profiles with their paths and tags, for one account', async () => {
  const { iam, as } = await openWithProfile();
  await iam.tagInstanceProfile({ ...web, Tags: [{ Key: 'site', Value: 'y' }] });
  await iam.untagInstanceProfile({ ...web, TagKeys: ['team'] });
  expect((await iam.getInstanceProfile(web)).InstanceProfile).toMatchObject({
    Arn: arn('instance-profile/a/web'),
    InstanceProfileId: expect.stringMatching(/^AIPA/) as string,
    Roles: [],
    Tags: [{ Key: 'site', Value: 'y' }],
  });
  expect(await outcome(iam.createInstanceProfile({ InstanceProfileName: 'WEB' }))).toBe(
    '409 EntityAlreadyExists',
  );
  await iam.createInstanceProfile({ InstanceProfileName: 'db' });
  expect((await iam.listInstanceProfiles({ PathPrefix: '/a' })).InstanceProfiles).toHaveLength(1);
  expect((await iam.getAccountSummary({})).SummaryMap).toMatchObject({ InstanceProfiles: 2 });
  expect(await outcome(as(bob).getInstanceProfile(web))).toBe('404 NoSuchEntity');
});

it('holds one role, and neither can be deleted meanwhile', async () => {
  const { iam } = await openWithProfile();
  expect(await outcome(iam.addRoleToInstanceProfile({ ...web, RoleName: 'none' }))).toBe('404 NoSuchEntity');
  await iam.addRoleToInstanceProfile({ ...web, RoleName: 'APP' });
  const other = { ...web, RoleName: 'other' };
  expect(await outcome(iam.addRoleToInstanceProfile(other))).toBe('409 LimitExceeded');
  expect(await outcome(iam.removeRoleFromInstanceProfile(other))).toBe('404 NoSuchEntity');
  expect(await outcome(iam.deleteRole(web))).toBe('409 DeleteConflict');
  expect(await outcome(iam.deleteInstanceProfile(web))).toBe('409 DeleteConflict');
  await iam.removeRoleFromInstanceProfile(web);
  await iam.deleteRole(web);
  await iam.deleteInstanceProfile(web);
  expect((await iam.listInstanceProfiles({})).InstanceProfiles).toEqual([]);
});

it("lists a role's profiles in pages", async () => {
  const { iam } = await openWithProfile();
  await iam.createInstanceProfile({ InstanceProfileName: 'db' });
  for (const InstanceProfileName of ['web', 'db'])
    await iam.addRoleToInstanceProfile({ ...web, InstanceProfileName });
  const { InstanceProfiles, Marker } = await iam.listInstanceProfilesForRole({ ...web, MaxItems: 1 });
  expect(InstanceProfiles).toMatchObject([
    { InstanceProfileName: 'db', Roles: [{ Arn: arn('role/team/app') }] },
  ]);
  expect(await iam.listInstanceProfilesForRole({ ...web, Marker })).toMatchObject({
    InstanceProfiles: [{ InstanceProfileName: 'web' }],
    IsTruncated: false,
  });
  expect((await iam.listInstanceProfilesForRole({ RoleName: 'other' })).InstanceProfiles).toEqual([]);
});

it("needs iam:PassRole on the role's stored ARN, and doesn't tell which roles exist", async () => {
  const { userWith } = await openWithProfile();
  const ann = await userWith(
    'ann',
    allow('iam:AddRoleToInstanceProfile', arn('instance-profile/a/*')),
    allow('iam:PassRole', arn('role/team/app'), { StringEquals: { 'aws:ResourceTag/team': 'x' } }),
  );
  for (const RoleName of ['other', 'none'])
    await expect(ann.addRoleToInstanceProfile({ ...web, RoleName })).rejects.toThrow('iam:PassRole');
  await ann.addRoleToInstanceProfile({ ...web, RoleName: 'APP' });
});

it('is empty after its role was deleted without the IAM API, even if the name comes back', async () => {
  const { iam, directory } = await openWithProfile();
  await iam.addRoleToInstanceProfile(web);
  await directory.change(testActor, (change) => change.delete({ kind: 'role', accountId, name: 'app' }));
  await iam.createRole({ ...web, AssumeRolePolicyDocument });
  expect((await iam.getInstanceProfile(web)).InstanceProfile?.Roles).toEqual([]);
  expect((await iam.listInstanceProfilesForRole(web)).InstanceProfiles).toEqual([]);
  await iam.addRoleToInstanceProfile(web);
  await directory.change(testActor, (change) => change.delete({ kind: 'role', accountId, name: 'app' }));
  await iam.deleteInstanceProfile(web);
});
