import { readFile, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import {
  CreateBucketCommand,
  GetObjectCommand,
  ListBucketsCommand,
  PutBucketPolicyCommand,
  PutObjectCommand,
  S3Client,
} from '@aws-sdk/client-s3';
import { Client } from 'minio';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { runInProcess } from '../../cmd/commands/testing/run_in_process.ts';
import { ServerProcess } from '../harness/server_process.ts';
import { testKeys, testRegion, writeTestConfig, type TestConfig } from '../harness/test_config.ts';

type Keys = typeof testKeys;
const Bucket = 'shared';
const denied = { name: 'AccessDenied' };

/** Two stores with different cluster secrets. */
const stores: { config: TestConfig; server: ServerProcess }[] = [];
const portOf = (store: number) => stores[store]?.config.port ?? 0;
const fileOf = (name: string) => join(stores[0]?.config.directory ?? '', name);
const adminOf = (store: number, ...words: string[]) =>
  runInProcess(['admin', ...words, '-config', stores[store]?.config.file ?? '']);
const admin = (...words: string[]) => adminOf(0, ...words);
const s3 = (credentials: Keys, store = 0) =>
  new S3Client({
    endpoint: `http://127.0.0.1:${portOf(store)}`,
    region: testRegion,
    forcePathStyle: true,
    maxAttempts: 1,
    credentials: { ...credentials },
  });
const get = (keys: Keys) =>
  s3(keys)
    .send(new GetObjectCommand({ Bucket, Key: 'a' }))
    .then(({ Body }) => Body?.transformToString());
const put = (keys: Keys) => s3(keys).send(new PutObjectCommand({ Bucket, Key: 'a', Body: 'text' }));

async function newKey(...words: string[]): Promise<Keys> {
  const { code, stdout } = await admin(...words, '-json');
  expect(code, stdout).toBe(0);
  const pair = JSON.parse(stdout) as { access_key_id: string; secret_access_key: string };
  return { accessKeyId: pair.access_key_id, secretAccessKey: pair.secret_access_key };
}

async function adminStatus({ accessKeyId, secretAccessKey }: Keys): Promise<number> {
  const headers = { authorization: `Basic ${btoa(`${accessKeyId}:${secretAccessKey}`)}` };
  return (await fetch(`http://127.0.0.1:${portOf(0) + 1000}/info`, { headers })).status;
}

let boss: Keys;
beforeAll(async () => {
  for (const name of ['first', 'second']) {
    const config = await writeTestConfig({ nodes: 0, databases: 0, top: 'tls = false' });
    const server = await ServerProcess.start({
      name,
      args: ['-config', config.file],
      logFile: join(config.directory, 'log'),
    });
    stores.push({ config, server });
  }
  boss = await newKey('user', 'add', 'boss', '-account', '3', '-admin');
  await s3(boss).send(new CreateBucketCommand({ Bucket }));
  await put(boss);
});
afterAll(async () => {
  for (const { config, server } of stores) {
    await server.kill('SIGKILL');
    await config.remove();
  }
});

it('narrows the rights of a key, whatever its user and the bucket allow', async () => {
  const policy = (...actions: string[]) => ['-policy', JSON.stringify([{ bucket: '*', actions }])];
  const Statement = [
    {
      Effect: 'Allow',
      Principal: { AWS: 'arn:aws:iam::3:user/boss' },
      Action: 's3:*',
      Resource: `arn:aws:s3:::${Bucket}/*`,
    },
  ];
  await s3(boss).send(
    new PutBucketPolicyCommand({ Bucket, Policy: JSON.stringify({ Version: '2012-10-17', Statement }) }),
  );
  const first = await newKey('key', 'add', 'boss', ...policy('s3:GetObject'));
  const reader = await newKey('key', 'rotate', first.accessKeyId);
  expect(await get(reader)).toBe('text');
  await expect(put(reader)).rejects.toMatchObject(denied);
  await expect(s3(reader).send(new ListBucketsCommand())).rejects.toMatchObject(denied);
  await expect(s3(reader).send(new CreateBucketCommand({ Bucket: 'more' }))).rejects.toMatchObject(denied);
  expect(await adminStatus(await newKey('key', 'add', 'boss', ...policy('s3:*')))).toBe(401);

  await newKey('user', 'add', 'clerk', '-account', '3', ...policy('s3:GetObject'));
  const wide = await newKey('key', 'add', 'clerk', ...policy('s3:*'));
  expect(await get(wide)).toBe('text');
  await expect(put(wide)).rejects.toMatchObject(denied);
});

it('refuses an expired key everywhere', async () => {
  const keys = await newKey(
    'key',
    'rotate',
    (await newKey('key', 'add', 'boss', '-expires', '1h', '-description', 'for a job')).accessKeyId,
  );
  const minio = new Client({
    endPoint: '127.0.0.1',
    port: portOf(0),
    useSSL: false,
    region: testRegion,
    accessKey: keys.accessKeyId,
    secretKey: keys.secretAccessKey,
  });
  const link = await minio.presignedGetObject(Bucket, 'a');
  const policy = minio.newPostPolicy();
  policy.setBucket(Bucket);
  policy.setKey('posted');
  const { postURL, formData } = await minio.presignedPostPolicy(policy);
  const form = new FormData();
  for (const [name, value] of Object.entries(formData)) form.set(name, String(value));
  form.set('file', new Blob(['text']));
  const origin = `http://127.0.0.1:${portOf(0) + 1000}`;
  const login = await fetch(`${origin}/console/session`, {
    method: 'POST',
    headers: { origin, 'content-type': 'application/json', 'x-csrf-token': 'login' },
    body: JSON.stringify({ access_key_id: keys.accessKeyId, secret_access_key: keys.secretAccessKey }),
  });
  const { csrf_token: token } = (await login.json()) as { csrf_token: string };
  const headers = { cookie: login.headers.getSetCookie()[0]?.split(';')[0] ?? '', 'x-csrf-token': token };
  const statuses = async () => [
    await get(keys).then(
      () => 'read',
      (error: unknown) => (error as Error).name,
    ),
    (await fetch(link)).status,
    (await fetch(postURL, { method: 'POST', body: form })).status,
    (await fetch(`${origin}/console/session`, { headers })).status,
    await adminStatus(keys),
  ];
  expect(await statuses()).toEqual(['read', 200, 204, 200, 200]);
  expect((await admin('key', 'list', 'boss')).stdout).toMatch(
    new RegExp(`${keys.accessKeyId} +boss +active +\\S+ +2\\S+Z .* for a job`),
  );

  // An import moves the expiry into the past, so that the test doesn't depend on the speed of the machine.
  const key = { access_key_id: keys.accessKeyId, expires: new Date(Date.now() - 1).toISOString() };
  const user = {
    name: 'boss',
    account_id: '3',
    admin: true,
    policy: [{ bucket: '*', actions: ['s3:*'] }],
    keys: [key],
  };
  await writeFile(fileOf('expired.json'), JSON.stringify({ version: 1, users: [user] }));
  expect((await admin('user', 'import', fileOf('expired.json'), '-overwrite')).stdout).toContain(
    'user boss replaced',
  );
  expect(await statuses()).toEqual(['InvalidAccessKeyId', 403, 403, 401, 401]);
  expect((await admin('key', 'list')).stdout).toMatch(new RegExp(`${keys.accessKeyId} +boss +expired`));
  expect((await admin('key', 'rotate', keys.accessKeyId)).stderr).toContain('has expired');
});

it.each([
  ['-expires', 'soon', '-expires expects a duration'],
  ['-expires', '2030-02-30', '-expires expects a duration'],
  ['-expires', '99999999999d', '-expires expects a duration'],
  ['-expires', '2020-01-01', 'has passed already'],
  ['-policy', 'null', 'policy: '],
  ['-policy', '[{"bucket":"*","actions":["s3:GetObjcet"]}]', 's3:GetObject'],
])('makes no key for %s %s', async (flag, value, problem) => {
  expect(await admin('key', 'add', 'boss', flag, value)).toMatchObject({
    stdout: '',
    stderr: expect.stringContaining(problem) as string,
  });
});

it('carries users to another store, where their keys go on working', async () => {
  const [bare, full, again] = [fileOf('bare.json'), fileOf('full.json'), fileOf('again.json')];
  await admin('user', 'export', bare);
  expect(await readFile(bare, 'utf8')).not.toContain('secret');
  expect((await admin('user', 'export', bare, '-secrets')).stderr).toContain('exists');
  await admin('user', 'export', full, '-secrets');
  expect((await stat(full)).mode & 0o777).toBe(0o600);

  expect((await adminOf(1, 'user', 'import', full, '-dry-run')).stdout).toContain(
    'user boss would be created',
  );
  expect((await adminOf(1, 'user', 'import', bare)).stderr).toContain(`key ${boss.accessKeyId} is left out`);
  expect((await adminOf(1, 'user', 'import', full)).stderr).toContain("user 'boss' exists and differs");
  await adminOf(1, 'user', 'import', full, '-overwrite');
  expect((await adminOf(1, 'user', 'import', full)).stdout).toMatch(/^0 created, 0 replaced/);
  expect((await s3(boss, 1).send(new ListBucketsCommand())).Owner?.ID).toBe('3');
  await adminOf(1, 'user', 'export', again, '-secrets');
  expect(await readFile(again, 'utf8')).toBe(await readFile(full, 'utf8'));
  expect(await readFile(fileOf('log'), 'utf8')).not.toContain(boss.secretAccessKey);
});

it('imports the pairs of another product, all or none', async () => {
  const keys = { accessKeyId: 'backup-job', secretAccessKey: 'a secret/from elsewhere' };
  const key = { access_key_id: keys.accessKeyId, secret_access_key: keys.secretAccessKey };
  const good = {
    name: 'backup',
    account_id: '3',
    policy: [{ bucket: Bucket, actions: ['s3:Get*'] }],
    keys: [key],
  };
  const other = (changes: object) => ({
    ...good,
    name: 'other',
    keys: [{ ...key, access_key_id: 'other', ...changes }],
  });
  const load = async (text: string) => {
    await writeFile(fileOf('given.json'), text);
    return (await admin('user', 'import', fileOf('given.json'), '-overwrite')).output;
  };
  for (const [bad, problem] of [
    [good, "user 'backup' is there twice"],
    [other(key), "key 'backup-job' is there twice"],
    [other({ access_key_id: boss.accessKeyId }), "belongs to user 'boss'"],
    [other({ access_key_id: testKeys.accessKeyId }), 'is in the config file'],
    [other({ access_key_id: 'a:b/c' }), 'users.1.keys.0.access_key_id'],
    [other({ secret_access_key: 'minioadmin' }), 'everybody knows'],
    [other({ expiry: '2030-01-01T00:00:00Z' }), '"expiry"'],
    [{ ...other({}), policy: undefined }, 'users.1.policy'],
  ] as const) {
    expect(await load(JSON.stringify({ version: 1, users: [good, bad] }))).toContain(problem);
  }
  expect(await load('{"secret_access_key": hidden}')).toMatch(
    /not valid JSON in line 1, column 23: expected a value, such as text in double quotes\n$/,
  );
  await expect(get(keys)).rejects.toMatchObject({ name: 'InvalidAccessKeyId' });

  expect(await load(JSON.stringify({ version: 1, users: [good] }))).toContain('user backup created');
  expect(await get(keys)).toBe('text');
  await admin('key', 'remove', keys.accessKeyId);
  await expect(get(keys)).rejects.toMatchObject({ name: 'InvalidAccessKeyId' });
});
