/** A statement that never applies is reported by each entrance of a real server. */
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { emptySha256 } from '../../auth/signature.ts';
import { runInProcess } from '../../cmd/commands/testing/run_in_process.ts';
import { signedHeaders } from '../../s3/client/signing.ts';
import { rawRequest } from '../harness/raw_request.ts';
import { ServerProcess } from '../harness/server_process.ts';
import { testKeys, testRegion, writeTestConfig, type TestConfig } from '../harness/test_config.ts';

let config: TestConfig;
let server: ServerProcess;
beforeAll(async () => {
  config = await writeTestConfig({
    nodes: 0,
    databases: 0,
    top: 'tls = false',
    extra: '[minio]\napi = true',
  });
  server = await ServerProcess.start({
    name: 'store',
    args: ['-config', config.file],
    logFile: join(config.directory, 'log'),
  });
});
afterAll(async () => {
  await server.kill('SIGKILL');
  await config.remove();
});

const admin = (...words: string[]) => runInProcess(['admin', ...words, '-config', config.file]);
const url = (path: string): string => `http://127.0.0.1:${config.port + 1000}${path}`;
const reading = { Action: 's3:GetObject', Resource: 'arn:aws:s3:::payroll/*' };
const documentOf = (Effect: string, fields: object = reading): string =>
  JSON.stringify({ Statement: { Effect, ...fields, Condition: { StringEquals: { 'jwt:team': 'guests' } } } });
const count = (text: string): number => text.split('jwt:team never has a value').length - 1;

async function saved(content: object): Promise<string> {
  const file = join(config.directory, 'input.json');
  await writeFile(file, JSON.stringify(content));
  return file;
}

/** Stores six policies, each of another kind. */
async function apply(effect: string): ReturnType<typeof admin> {
  const policy = documentOf(effect);
  const keys = [{ access_key_id: 'ann-job', secret_access_key: 'the-secret-of-the-job', policy }];
  const trust = documentOf(effect, { Principal: { AWS: '1' }, Action: 'sts:AssumeRole' });
  const file = await saved({
    buckets: { payroll: { policy: documentOf(effect, { ...reading, Principal: { AWS: '1' } }) } },
    policies: { fence: { document: policy } },
    groups: { staff: { inline_policies: { fence: policy } } },
    roles: { job: { trust_policy: trust } },
    users: { ann: { policy, keys } },
  });
  return admin('apply', file);
}

it('apply and the log warn of each policy once', async () => {
  const { code, stderr } = await apply('Deny');
  expect([code, count(stderr)], stderr).toEqual([0, 6]);
  await expect.poll(async () => count((await admin('logs', '-level', 'warn')).stdout)).toBe(6);
});

it('health and access check name the policies to administrators, and only the check fails while they open access', async () => {
  await apply('Deny');
  await expect
    .poll(async () => (await admin('health')).stdout)
    .toMatch(/note.*wider .*policy 'fence'.* 3 more.*access check/s);
  expect((await admin('health')).code).toBe(0);
  expect(await (await fetch(url('/health'))).text()).not.toContain('fence');
  const { code, stdout } = await admin('access', 'check');
  expect([code, count(stdout)]).toEqual([1, 6]);
  expect((await admin('access', 'check', '-mend')).code).toBe(1);

  await apply('Allow');
  await expect.poll(async () => (await admin('health')).stdout).not.toContain('wider');
  expect((await admin('health')).stdout).toMatch(/note.*opens no access/);
  for (const flags of [[], ['-mend']]) expect((await admin('access', 'check', ...flags)).code).toBe(0);
});

it('the commands for users warn', async () => {
  for (const command of ['user add bob -account 1', 'user policy bob', 'key add bob']) {
    const { stderr } = await admin(...command.split(' '), '-policy', documentOf('Deny'));
    expect(count(stderr), stderr).toBe(1);
  }
  const policies = [{ name: 'new', account_id: '1', document: documentOf('Deny') }];
  const { stderr } = await admin(
    'user',
    'import',
    await saved({ version: 2, users: [], policies }),
    '-dry-run',
  );
  expect(count(stderr), stderr).toBe(1);
});

it('-policy names the place of a comma too many', async () => {
  const { stderr } = await admin('user', 'policy', 'bob', '-policy', '{\n"Statement": [{},]}');
  expect(stderr).toContain('line 2, column 17: remove the comma');
});

it('the editor warns at the line of the key', async () => {
  const document = documentOf('Deny', { ...reading, Principal: '*' }).replace('"jwt', '\n"jwt');
  const answer = await fetch(url('/account/policies/check'), {
    method: 'POST',
    headers: {
      authorization: `Basic ${btoa(`${testKeys.accessKeyId}:${testKeys.secretAccessKey}`)}`,
      'content-type': 'application/json',
    },
    body: JSON.stringify({ kind: 'bucket', bucket: 'payroll', document }),
  });
  const message = expect.stringMatching(/^The statement never applies/) as string;
  expect(await answer.json()).toEqual({ findings: [{ severity: 'warning', line: 2, message }] });
});

it('a misspelt admin: action and a misspelt claim get a warning, also in the log', async () => {
  const Statement = {
    Effect: 'Allow',
    Principal: { Federated: 'arn:aws:iam::111111111111:oidc-provider/idp.example' },
    Action: 'sts:AssumeRoleWithWebIdentity',
    Condition: { StringNotEquals: { 'idp.example:emial': 'guest@example.com' } },
  };
  const denying = { Effect: 'Deny', Action: 'admin:DeleteUsers', Resource: '*' };
  const file = await saved({
    policies: { misspelt: { document: JSON.stringify({ Statement: denying }) } },
    roles: { misspelt: { trust_policy: JSON.stringify({ Statement }) } },
  });
  const advice = (text: string): string[] => (text.match(/(?<=did you mean ')[^']+/g) ?? []).sort();
  const expected = ['admin:DeleteUser', 'email'];
  expect(advice((await admin('apply', file)).stderr)).toEqual(expected);
  expect(advice((await admin('access', 'check')).stdout)).toEqual(expected);
  await expect.poll(async () => advice((await admin('logs', '-level', 'warn')).stdout)).toEqual(expected);
});

it("a Deny on the aws:userid 'anonymous' applies, and one on aws:SourceVpce doesn't fail health", async () => {
  const send = async (request: Parameters<typeof rawRequest>[1]): Promise<number> =>
    (await rawRequest({ port: config.port }, request)).status;
  const onAll = { Principal: '*', Action: 's3:GetObject', Resource: 'arn:aws:s3:::open/*' };
  const readWith = async (StringEquals: object): Promise<number[]> => {
    const Statement = [
      { ...onAll, Effect: 'Allow' },
      { ...onAll, Effect: 'Deny', Condition: { StringEquals } },
    ];
    expect(await send({ method: 'PUT', target: '/open?policy', body: JSON.stringify({ Statement }) })).toBe(
      204,
    );
    return Promise.all([true, false].map((isAnonymous) => send({ target: '/open/a', isAnonymous })));
  };
  for (const target of ['/open', '/open/a']) await send({ method: 'PUT', target });
  expect(await readWith({ 'aws:userid': 'anonymous' })).toEqual([403, 200]);
  expect(await readWith({ 'aws:SourceVpce': 'vpce-1' })).toEqual([200, 200]);
  expect((await admin('access', 'check')).stdout).toContain('aws:sourcevpce never has a value');
  expect(await admin('health')).toMatchObject({ code: 0 });
});

it("a key with a policy of its own is shown that, and not its user's grants", async () => {
  const grants = (bucket: string): object[] => [{ bucket, actions: ['s3:GetObject'] }];
  const key = { access_key_id: 'eve-job', secret_access_key: 'the-secret-of-the-job' };
  const eve = {
    ...{ name: 'eve', account_id: '1', policy: grants('hidden-*') },
    inline_policies: [{ name: 'hidden', document: documentOf('Allow') }],
    keys: [{ ...key, policy: grants('shown') }],
  };
  const { code, stderr } = await admin('user', 'import', await saved({ version: 2, users: [eve] }));
  expect(code, stderr).toBe(0);
  const answer = await fetch(url('/console/session'), {
    method: 'POST',
    headers: { 'content-type': 'application/json', origin: url('') },
    body: JSON.stringify(key),
  });
  expect(await answer.json()).toMatchObject({ policy: grants('shown'), policies: [] });

  const target = '/minio/admin/v3/accountinfo';
  const credential = { accessKeyId: key.access_key_id, secretAccessKey: key.secret_access_key };
  const headers = { host: `127.0.0.1:${config.port}`, 'x-amz-content-sha256': emptySha256 };
  const unsigned = signedHeaders(
    { method: 'GET', target, headers },
    { credential, region: testRegion, nowMs: Date.now() },
  );
  const { text } = await rawRequest({ port: config.port }, { target, unsigned, isAnonymous: true });
  expect([text.includes(':::shown'), text.includes('hidden')], text).toEqual([true, false]);
});
