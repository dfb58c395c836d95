import { randomBytes } from 'node:crypto';
import { mkdir, readdir, rm } from 'node:fs/promises';
import { get } from 'node:https';
import { join } from 'node:path';
import { CreateBucketCommand, GetObjectCommand, PutObjectCommand, S3Client } from '@aws-sdk/client-s3';
import aws4 from 'aws4';
import { beforeAll, expect, test } from 'vitest';
import { readStateCopy, type StateCopy } from '../../server/disks/state_copies.ts';
import { attemptsUnderFaults } from '../harness/aws_sdk.ts';
import { ServerHosts } from '../harness/server_hosts.ts';

const all = [1, 2, 3, 4];
const Bucket = 'first';
const objects = new Map<string, Buffer>();

let hosts: ServerHosts;
beforeAll(async () => {
  hosts = await ServerHosts.open(all.length);
  return () => hosts.close();
});

function keys(): { accessKeyId: string; secretAccessKey: string } {
  return {
    accessKeyId: hosts.env['MINIO_ROOT_USER'] ?? '',
    secretAccessKey: hosts.env['MINIO_ROOT_PASSWORD'] ?? '',
  };
}

function client(host: number): S3Client {
  const endpoint = `http://${hosts.address(host)}:9000`;
  return new S3Client({
    endpoint,
    region: 'us-east-1',
    forcePathStyle: true,
    credentials: keys(),
    maxAttempts: attemptsUnderFaults,
  });
}

async function put(host: number): Promise<void> {
  const [Key, Body] = [`object-${objects.size}`, randomBytes(300_000)];
  await client(host).send(new PutObjectCommand({ Bucket, Key, Body }));
  objects.set(Key, Body);
}

async function expectObjects(host: number): Promise<void> {
  for (const [Key, content] of objects) {
    const { Body } = await client(host).send(new GetObjectCommand({ Bucket, Key }));
    expect(content.equals((await Body?.transformToByteArray()) ?? Buffer.alloc(0))).toBe(true);
  }
}

async function printed(some: readonly number[], text: string): Promise<void> {
  for (const host of some) await expect.poll(() => hosts.printed(host), { timeout: 90_000 }).toContain(text);
}

async function healthy(host: number): Promise<void> {
  await expect
    .poll(async () => (await hosts.run(host, ['admin', 'health'])).stdout, {
      interval: 1000,
      timeout: 90_000,
    })
    .toContain('ok: nothing is wrong');
}

/** Changes the dialect, and waits until a host's disks file begins with the given character. */
async function setDialect(name: string, first: string): Promise<void> {
  expect(await hosts.run(3, ['admin', 'dialect', 'set', name, '-yes'])).toMatchObject({ code: 0 });
  const folder = join(hosts.disksOf(4), 'data1/.s3d.sys');
  const copy = () => readStateCopy(folder, 'disks.json') as Promise<StateCopy | undefined>;
  await expect.poll(async () => (await copy())?.text[0], { timeout: 30_000 }).toBe(first);
}

test('hosts wait for the first one, and refuse it with a wrong password', async () => {
  for (const host of [4, 3, 2]) hosts.start(host);
  await printed([4, 3, 2], "host1 doesn't answer");
  const { code, stderr } = await hosts.run(1, ['server', hosts.line], {
    MINIO_ROOT_PASSWORD: 'another password',
  });
  expect([code, stderr]).toEqual([
    78,
    expect.stringContaining('host2 has another root user or password than this host'),
  ]);
  await printed([2], `refused host1 at ${hosts.address(1)}: it has another root user or password`);
});

test('they form one cluster, although the founder is killed', async () => {
  hosts.start(1);
  await printed([1], 'made a new cluster');
  await hosts.kill(1);
  hosts.start(1);
  await printed(all, 's3d ready');
  await healthy(4);
  await client(1).send(new CreateBucketCommand({ Bucket }));
  for (const host of all) await put(host);
  await expectObjects(3);
  expect((await hosts.run(2, ['env'])).stdout).toContain('AWS_ENDPOINT_URL=http://host2:9000');
});

test('a new cluster sends its shards over bare TLS', async () => {
  const { stdout } = await hosts.run(2, ['admin', 'node', 'status', '-json']);
  const { nodes } = JSON.parse(stdout) as { nodes: { protocol?: string }[] };
  expect(new Set(nodes.map(({ protocol }) => protocol))).toEqual(new Set(['tls', undefined]));
});

test('the console has plain HTTP, and reaches the other hosts through a port with TLS', async () => {
  const origin = `http://${hosts.address(1)}:10000`;
  const { accessKeyId, secretAccessKey } = keys();
  const login = await fetch(`${origin}/console/session`, {
    method: 'POST',
    headers: { origin, 'content-type': 'application/json' },
    body: JSON.stringify({ access_key_id: accessKeyId, secret_access_key: secretAccessKey }),
  });
  expect(login.status).toBe(200);
  const headers = {
    cookie: login.headers.get('set-cookie')?.split(';')[0] ?? '',
    'x-csrf-token': ((await login.json()) as { csrf_token: string }).csrf_token,
  };
  const top = (gateway: string): Promise<unknown> =>
    fetch(`${origin}/diagnostics/top?gateway=${gateway}&interval_ms=100`, { headers }).then((response) =>
      response.json(),
    );
  await expect.poll(() => top('host2:9000')).toMatchObject({ unreachable: [] });
  const status = (path: string): Promise<number | undefined> =>
    new Promise((resolve, reject) => {
      const options = { host: hosts.address(2), port: 6651, path, headers, rejectUnauthorized: false };
      get(options, (response) => resolve(response.resume().statusCode)).on('error', reject);
    });
  expect(await status('/diagnostics/top?interval_ms=100')).toBe(200);
  expect(await status('/gateways')).toBe(403);
});

test("MinIO's trace shows the requests of other hosts, which need a valid ticket for that", async () => {
  const [host, path] = [`${hosts.address(1)}:9000`, '/minio/admin/v3/trace?s3=true'];
  // mc signs for an empty region.
  const signer = Object.assign(new aws4.RequestSigner({ host, path, service: 's3' }, keys()), { region: '' });
  const headers = signer.sign().headers as Record<string, string>;
  const answer = await fetch(`http://${host}${path}`, { headers, signal: AbortSignal.timeout(60_000) });
  let lines = '';
  for await (const text of answer.body!.pipeThrough(new TextDecoderStream())) {
    lines += text;
    if (/s3\.GetObject|s3d\.Gap/.test(lines)) break;
    await expectObjects(3);
  }
  expect(lines).toMatch(/"nodename":"host3[^"]*","funcname":"s3.GetObject"/);
  const wrong = { headers: { 'x-s3d-trace-ticket': 'wrong' } };
  expect((await fetch(`http://${hosts.address(3)}:10000/diagnostics/trace`, wrong)).status).toBe(401);
});

test('the first host is killed, comes back empty, and is repaired', async () => {
  await hosts.kill(1);
  await expectObjects(2);
  await put(3);
  await hosts.wipe(1);
  await mkdir(join(hosts.disksOf(1), 'data2/.minio.sys'), { recursive: true });
  const { code, stderr } = await hosts.run(1, ['server', hosts.line]);
  expect([code, stderr]).toEqual([78, expect.stringContaining('this store was not made beside')]);
  expect(await readdir(hosts.disksOf(1), { recursive: true })).toEqual(['data2', 'data2/.minio.sys']);
  await hosts.wipe(1);
  hosts.start(1);
  await printed([1], 'rejoins its cluster');
  await printed([1], 's3d ready');
  await healthy(1);
  // The objects and the database now need what the new host has.
  await hosts.kill(2);
  await put(1);
  await expectObjects(1);
});

test('a member refuses other URLs', async () => {
  const { code, stderr } = await hosts.run(2, ['server', hosts.line.replace('data{1...2}', 'data{2...3}')]);
  expect([code, stderr]).toEqual([78, expect.stringContaining('this cluster was made with other URLs')]);
});

test('an empty first host founds nothing while the others are down, and they start without it under a new password', async () => {
  for (const host of all) await hosts.kill(host);
  await hosts.wipe(1);
  const old = keys().secretAccessKey;
  hosts.env = { ...hosts.env, MINIO_ROOT_PASSWORD: 'the second password', MINIO_ROOT_PASSWORD_OLD: old };
  hosts.start(1);
  await printed([1], "host4 doesn't answer");
  expect(await hosts.kill(1, 'SIGTERM')).toBe(0);
  expect(await readdir(hosts.disksOf(1), { recursive: true })).not.toContain('data1/.s3d.sys/store.json');
  for (const host of [2, 3, 4]) hosts.start(host);
  await printed([2, 3, 4], 's3d ready');
  hosts.start(1);
  await printed([1], 's3d ready');
  await expectObjects(1);
});

test("the dialect minio marks the disks, so that releases without dialects don't start", async () => {
  await healthy(1);
  await setDialect('minio', '\uFEFF');
});

test('after the loss of two of the three databases, the other hosts recover the cluster', async () => {
  await healthy(1);
  for (const host of all) await hosts.kill(host, 'SIGTERM');
  await rm(join(hosts.disksOf(2), 'data1/.s3d.sys/db'), { recursive: true });
  await hosts.wipe(1);
  const recovered = await Promise.all(
    [2, 3, 4].map((host) => hosts.run(host, ['recover', '-disks', hosts.line, '-without', 'host1', '-yes'])),
  );
  expect(recovered).toMatchObject([{ code: 0 }, { code: 0 }, { code: 0 }]);
  for (const host of all) hosts.start(host);
  await printed(all, 's3d ready');
  await expectObjects(1);
});

test('the dialect aws removes the mark, also after a restart', async () => {
  await setDialect('aws', '{');
});
