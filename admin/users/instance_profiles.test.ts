import { expect, test } from 'vitest';
import { roleOf } from '../../iam/store/profile_role.ts';
import { memoryDirectory, testActor } from '../../iam/testing/memory_directory.ts';
import { alice } from '../../s3/testing/harness.ts';
import { openStore } from '../../control/apply/testing/store.ts';
import { users as routes } from './api.ts';
import { describeExport, importedOthers } from './user_json.ts';

const { accountId } = alice;
const web = { kind: 'instance-profile', accountId, name: 'web' } as const;

async function openWithProfile(): ReturnType<typeof openStore> {
  const store = await openStore();
  await store.apply(`[roles.app.trust_policy]
    Version = "2012-10-17"
    Statement = [{ Effect = "Allow", Principal.Service = "ec2.amazonaws.com", Action = "sts:AssumeRole" }]`);
  await store.directory.change(testActor, async (change) => {
    const { name, id } = await change.get({ kind: 'role', accountId, name: 'app' });
    await change.create(web, { path: '/a/', role: { name, id }, tags: [{ key: 'a', value: 'b' }] });
  });
  return store;
}

test('an export takes instance profiles to another store', async () => {
  const file = describeExport(await (await openWithProfile()).users.export());
  const { users, directory } = memoryDirectory();
  const load = (json: object): ReturnType<typeof users.import> =>
    users.import([], {
      ...importedOthers(routes['POST /users/import'].body.parse(json)),
      overwrite: false,
      isDryRun: false,
    });
  await expect(load({ ...file, roles: [] })).rejects.toThrow("role 'app' doesn't exist");
  await load(file);
  expect(await roleOf(directory, await directory.get(web))).toMatchObject({ name: 'app' });
  expect(describeExport(await users.export())).toEqual(file);
  expect((await load(file)).others).toEqual([]);
});

test('pruning deletes a role that is in a profile, and leaves the profile empty', async () => {
  const { apply, users } = await openWithProfile();
  await apply('[roles]', { prune: true });
  expect(describeExport(await users.export())).toMatchObject({
    roles: [],
    instance_profiles: [{ name: 'web', role: undefined }],
  });
});

test('an export without profiles lacks their field, which earlier versions refuse', async () => {
  const { directory, users } = await openWithProfile();
  await directory.change(testActor, (change) => change.delete(web));
  expect(JSON.stringify(describeExport(await users.export()))).not.toContain('instance_profiles');
});
