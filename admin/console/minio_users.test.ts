/** What users who were imported from MinIO can do in the console. */
import { beforeEach, expect, test } from 'vitest';
import { importMinio, type MinioOutcome } from '../../iam/minio/import.ts';
import { exportZip, type ExportFiles } from '../../iam/minio/testing/export_zip.ts';
import { testActor } from '../../iam/testing/memory_directory.ts';
import { accountId, consoleGateway, type Answer } from './testing/console_gateway.ts';

const secretKey = 'the secret from MinIO';
const read = { Statement: [{ Effect: 'Allow', Action: 's3:GetObject', Resource: 'arn:aws:s3:::*' }] };
let gateway: ReturnType<typeof consoleGateway>;

function runImport(files: ExportFiles = {}, overwrite = false): Promise<MinioOutcome> {
  const zip = exportZip({
    policies: { read },
    users: { ann: { secretKey, status: 'enabled' } },
    user_mappings: { ann: { policy: 'read' } },
    svcaccts: { job: { parent: 'ann', secretKey, status: 'on' } },
    ...files,
  });
  return importMinio(zip, {
    directory: gateway.directory,
    actor: testActor,
    accountId,
    overwrite,
    isDryRun: false,
  });
}

const signIn = (fields = {}): Promise<Answer> =>
  gateway.signIn({ user_name: 'ann', password: secretKey, ...fields });
const withKey = (id: unknown, secret: unknown = secretKey): Promise<Answer> =>
  gateway.signIn({ access_key_id: id, secret_access_key: secret });
const create = ({ session }: Answer): Promise<Answer> => gateway.call('POST /keys', session, {});

beforeEach(async () => {
  gateway = consoleGateway();
  await runImport();
});

test.each([
  ['disabled', () => gateway.users.setDisabled('ann', true)],
  ['rotated', () => gateway.users.rotateKey('ann')],
  ['deleted', () => gateway.users.removeKey('ann')],
])('the secret is a password until its key is %s', async (_, revoke) => {
  const { session, status } = await signIn({ account_id: accountId });
  expect(status).toBe(200);
  await revoke();
  expect((await gateway.call('GET /session', session)).status).toBe(401);
  expect((await signIn()).json).toEqual((await signIn({ user_name: 'nobody' })).json);
});

test('both forms share five guesses, even at an address that has signed in', async () => {
  expect([(await signIn()).status, (await withKey('ann')).status]).toEqual([200, 200]);
  for (const password of ['a', 'b', 'c']) expect((await signIn({ password })).status).toBe(403);
  for (const secret of ['d', 'e']) expect((await withKey('ann', secret)).status).toBe(403);
  expect((await signIn()).status).toBe(429);
});

test('a service account, another account and a new password are refused', async () => {
  expect((await signIn({ user_name: 'job' })).status).toBe(403);
  expect((await signIn({ account_id: '2' })).status).toBe(403);
  expect((await signIn({ new_password: 'another one' })).status).toBe(400);
});

test('the user makes, lists and deletes keys, and those keys and service accounts do not', async () => {
  const ann = await withKey('ann');
  const { json: key, status } = await create(ann);
  expect(status).toBe(200);
  for (const other of [await withKey('job'), await withKey(key['access_key_id'], key['secret_access_key'])]) {
    expect((await create(other)).status).toBe(403);
    expect((await gateway.call('DELETE /keys/ann', other.session)).status).toBe(403);
  }
  expect((await gateway.call('POST /keys/job/enable', ann.session)).status).toBe(403);
  expect((await gateway.call('DELETE /keys/ann', ann.session)).status).toBe(403);
  expect((await gateway.call('DELETE /keys/job', ann.session)).status).toBe(200);
  expect((await gateway.call('GET /keys', ann.session)).json['keys']).toHaveLength(2);
});

test("the expiry and the policy of the user's key bind its login", async () => {
  const expiresMs = gateway.world.nowMs + 60_000;
  await gateway.users.editKey('ann', { expiresMs });
  expect((await create(await signIn())).json['expires']).toBe(new Date(expiresMs).toISOString());
  await gateway.users.editKey('ann', {
    policy: JSON.stringify({ Statement: { Effect: 'Allow', Action: '*', Resource: '*' } }),
  });
  expect((await create(await signIn())).status).toBe(403);
});

test.each(['admin:CreateServiceAccount', 'admin:*'])(
  "a group's Deny of %s forbids only new keys",
  async (Action) => {
    const files = {
      policies: { read, no: { Statement: [{ Effect: 'Deny', Action }] } },
      groups: { staff: { status: 'enabled', members: ['ann'] } },
      group_mappings: { staff: { policy: 'no' } },
    };
    await runImport(files, true);
    const ann = await withKey('ann');
    expect((await create(ann)).status).toBe(403);
    expect((await gateway.call('DELETE /keys/job', ann.session)).status).toBe(200);
  },
);

test('a user of an earlier import signs in, and makes keys only after an import that overwrites', async () => {
  await gateway.editUser('ann', () => ({ inlinePolicies: [] }));
  expect(await runImport()).toMatchObject({
    user: { unchanged: ['ann'] },
    kept: [expect.stringContaining('overwrite')],
  });
  expect((await create(await signIn())).status).toBe(403);
  expect((await runImport({}, true)).widened).toHaveLength(1);
  expect((await create(await signIn())).status).toBe(200);
});

test("the user can't delete a disabled key, which an import would bring back enabled", async () => {
  await gateway.users.setDisabled('job', true);
  expect((await gateway.call('DELETE /keys/job', (await signIn()).session)).status).toBe(403);
  await runImport({}, true);
  expect((await withKey('job')).status).toBe(403);
});
