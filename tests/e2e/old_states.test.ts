import { cp, mkdir, readFile, rename, rm } from 'node:fs/promises';
import { GetCallerIdentityCommand, STSClient } from '@aws-sdk/client-sts';
import aws4 from 'aws4';
import { afterAll, afterEach, beforeAll, expect, test, vi } from 'vitest';
import { FolderServer, rootKey } from '../harness/folder_server.ts';

const Bucket = 'data';
/** The first three have the replicas. */
const disks = [1, 2, 3, 4];
let server: FolderServer;

const saying = (text: string): unknown => expect.stringContaining(text);
const refusal = (advice: string): object => ({ $metadata: { httpStatusCode: 503 }, message: saying(advice) });
const start = () => server.start(['d{1...4}']);
const put = (Key: string) => server.client().putObject({ Bucket, Key, Body: Key });
const keys = async () => (await server.client().listObjectsV2({ Bucket })).Contents?.map(({ Key }) => Key);
const health = async () => (await server.run(['admin', 'health'])).stdout;
const recover = () => server.run(['recover', '-disks', 'd1,d2,d3,d4', '-yes'], server.env);
const admin = (line: string, { accessKeyId, secretAccessKey } = rootKey, body?: object) => {
  const [method = '', path = ''] = line.split(' ');
  const authorization = `Basic ${Buffer.from(`${accessKeyId}:${secretAccessKey}`).toString('base64')}`;
  const headers = { authorization, 'content-type': 'application/json' };
  const port = server.port + 1000;
  return fetch(`http://127.0.0.1:${port}${path}`, {
    method,
    headers,
    ...(body && { body: JSON.stringify(body) }),
  });
};
/** Key of an administrator whom the newer state has deleted. */
let revoked: typeof rootKey;
const each = (some: readonly number[], act: (path: string, disk: number) => Promise<unknown>) =>
  Promise.all(some.map((disk) => act(server.path(`d${disk}`), disk)));
const unmount = (...some: number[]) =>
  each(some, (path) => rename(path, `${path}.away`).then(() => mkdir(path)));
const mount = (...some: number[]) =>
  each(some, (path) => rm(path, { recursive: true }).then(() => rename(`${path}.away`, path)));

/** Gives these disks the older state, which has `early`, and the others the newer one, which has `late` instead. */
const rollBack = (...older: number[]) =>
  each(disks, async (path, disk) => {
    for (const left of [path, `${path}.away`]) await rm(left, { recursive: true, force: true });
    await cp(`${path}.${older.includes(disk) ? 'older' : 'newer'}`, path, { recursive: true });
  });

beforeAll(async () => {
  server = await FolderServer.create();
  await start();
  await server.client().createBucket({ Bucket });
  await put('early');
  await admin('POST /users', rootKey, { name: 'bob', account_id: '1', admin: true });
  const made = (await (await admin('POST /users/bob/keys', rootKey, {})).json()) as Record<string, string>;
  revoked = { accessKeyId: made['access_key_id']!, secretAccessKey: made['secret_access_key']! };
  expect((await admin('GET /users', revoked)).status).toBe(200);
  const isArchived = async () => /archive on the disks is .* behind/.test(await health());
  await vi.waitUntil(isArchived, { timeout: 60_000, interval: 1000 });
  await server.stop();
  await each(disks, (path) => cp(path, `${path}.older`, { recursive: true }));
  await start();
  await put('late');
  expect((await admin('DELETE /users/bob')).ok).toBe(true);
  await server.client().deleteObject({ Bucket, Key: 'early' });
  await server.stop();
  await each(disks, (path) => cp(path, `${path}.newer`, { recursive: true }));
});
afterEach(() => server.stop('SIGKILL'));
afterAll(() => server[Symbol.asyncDispose]());

test('nothing is served if a disk shows that the replicas are older copies, until a recovery', async () => {
  await rollBack(1, 2);
  await unmount(3);
  await start();
  await expect(keys()).rejects.toMatchObject(refusal("'s3d recover'"));
  const endpoint = `http://127.0.0.1:${server.port}`;
  const sts = new STSClient({ endpoint, region: 'us-east-1', credentials: rootKey, maxAttempts: 1 });
  await expect(sts.send(new GetCallerIdentityCommand())).rejects.toMatchObject(refusal("'s3d recover'"));
  expect((await fetch(`${endpoint}/minio/health/ready`)).status).toBe(503);
  const advice = `run 's3d recover -disks ${disks.map((disk) => server.path(`d${disk}`)).join()}'`;
  for (const text of [await health(), await readFile(server.path('log'), 'utf8')]) {
    expect(text).toContain('the metadata is outdated');
    expect(text).toContain(advice);
  }
  const refused = ['GET /users', 'GET /config', 'POST /jobs/gc/pause', 'POST /console/session'];
  for (const line of refused) expect((await admin(line)).status, line).toBe(503);
  const path = '/minio/admin/v3/info';
  const signed = aws4.sign({ host: `127.0.0.1:${server.port}`, path, service: 's3', region: '' }, rootKey);
  const ofMinio = await fetch(endpoint + path, { headers: signed.headers as Record<string, string> });
  expect([ofMinio.status, await ofMinio.text()]).toEqual([503, saying('outdated')]);
  for (const line of ['GET /findings', 'POST /metadata/accept-older'])
    expect((await admin(line, revoked)).status, line).toBe(503);
  expect((await admin('GET /findings')).status).toBe(200);

  // The verdict outlives the disk that has led to it.
  await server.stop('SIGKILL');
  await unmount(4);
  await start();
  await expect(keys()).rejects.toMatchObject(refusal('outdated'));
  await server.stop();

  await mount(3, 4);
  const recovered = await recover();
  expect(recovered, recovered.stderr).toMatchObject({
    code: 0,
    stdout: expect.not.stringContaining('warning') as string,
  });
  await start();
  expect(await keys()).toEqual(['late']);
  await put('next');
  // The comparison with the archive must not wait for the gate that waits for it.
  expect(await readFile(server.path('log'), 'utf8')).not.toContain('could not compare the archive');
});

test('a late replica stops the older state, and the recovery says what it gives up', async () => {
  await rollBack(1, 2, 4);
  await unmount(3);
  await start();
  await put('fork');
  await mount(3);
  await expect.poll(() => keys().catch((error: unknown) => error)).toMatchObject(refusal('outdated'));
  await server.stop();
  const recovered = await recover();
  expect(recovered, recovered.stdout + recovered.stderr).toMatchObject({
    code: 0,
    stdout: saying('are given up'),
  });
  await start();
  expect(await keys()).toEqual(['late']);
});

test('an operator accepts the older state, and the late replica is filled anew', async () => {
  await rollBack(1, 2);
  await unmount(3);
  await start();
  expect((await server.run(['admin', 'db', 'accept-older'])).code).toBe(0);
  await put('fork');
  await server.stop();
  await mount(3);
  await start();
  await expect.poll(health, { interval: 1000 }).toContain('4 of 4 disks online. Reads and writes work');
  expect(await keys()).toEqual(['early', 'fork']);
  const note = await readFile(server.path('d3/.s3d.sys/db/damaged-000001/damaged.json'), 'utf8');
  expect(note).toContain('supersededBy');
});

test('a half takes no write until the operator says so, and then loses only by a further word', async () => {
  await rollBack();
  await unmount(1, 2);
  expect((await recover()).code).toBe(0);
  await start();
  await put('recovered');
  await server.stop();

  await mount(1, 2);
  await unmount(3, 4);
  await start();
  const advice = "'s3d admin db accept-missing'";
  await expect(put('half')).rejects.toMatchObject(refusal(advice));
  await expect(server.client().deleteObject({ Bucket, Key: 'late' })).rejects.toMatchObject(refusal(advice));
  const limit = await server.run(['admin', 'limit', 'set', 'bucket', Bucket, '-requests', '1000']);
  expect(limit.stderr).toContain('admin db accept-missing');
  expect(await keys()).toEqual(['late']);
  expect(await health()).toContain('admin db accept-missing');
  expect(await readFile(server.path('log'), 'utf8')).toContain(advice);
  expect((await server.run(['admin', 'db', 'accept-missing'])).code).toBe(0);
  await put('half');

  await mount(4);
  await expect.poll(() => keys().catch((error: unknown) => error)).toMatchObject(refusal('replaced'));
  expect((await server.run(['admin', 'db', 'accept-older'])).code).not.toBe(0);
  await mount(3);
  await start();
  await expect(keys()).rejects.toMatchObject(refusal('two histories'));
  expect((await server.run(['admin', 'db', 'accept-older'])).code).toBe(0);
  expect(await keys()).toEqual(['late', 'recovered']);
});
