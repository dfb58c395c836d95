/** Runs the scripts of the chart's Job and CronJob on what `helm template` gives them, without Kubernetes. */
import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { mkdir, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { json } from 'node:stream/consumers';
import { beforeAll, expect, onTestFinished, test } from 'vitest';
import { createAuthority, dayMs, issueCertificate } from '../../../server/certificates/authority.ts';
import { s3dOutput } from '../../harness/run_s3d.ts';
import { S3Caller } from '../../harness/s3_caller.ts';
import { ServerProcess } from '../../harness/server_process.ts';
import { testRegion, writeTestConfig } from '../../harness/test_config.ts';
import { installConda } from '../programs.ts';
import { run } from './namespaces.ts';

const chart = 'packaging/helm/s3d';
let helm: string;

beforeAll(async () => {
  helm = await installConda('helm', 'kubernetes-helm');
});

/** Renders the chart, and returns a function that finds the first value of a key. */
async function render(values: object): Promise<(key: string) => string> {
  const args = ['--set=image.repository=s3d', `--set-json=${JSON.stringify(values)}`];
  const text = await run([helm, 'template', 's3d', chart, ...args]);
  return (key) => {
    const value = new RegExp(` ${key}: (".*"|\\S+)`).exec(text)![1]!;
    return value.startsWith('"') ? (JSON.parse(value) as string) : value;
  };
}

async function put(file: string, content: string): Promise<void> {
  await mkdir(dirname(file), { recursive: true });
  await writeFile(file, content, { mode: 0o600 });
}

/** Makes the mounts of the CronJob, and a stand-in for the API server that changes the mounted ConfigMap. */
async function openRenewal({ status = 200 } = {}) {
  const folder = await mkdtemp(join(tmpdir(), 's3d-renewal-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  const valueOf = await render({ certificates: { names: ['*.s3.example.com', '192.0.2.1'] } });
  for (const file of ['ca/ca.pem', 'ca/ca.key', 'issued/s3d-node-0.pem'])
    await put(join(folder, file), atob(valueOf(file.split('/')[1]!)));
  await mkdir(join(folder, 'renewed'));

  const authority = await createAuthority({ clusterId: 'api', nowMs: Date.now() });
  const pair = await issueCertificate(authority, { names: ['127.0.0.1'], nowMs: Date.now() });
  await put(join(folder, 'account/ca.crt'), authority.certificatePem);
  await put(join(folder, 'account/token'), 'token');
  const patch = async ({ data }: { data: Record<string, string | null> }): Promise<void> => {
    for (const [name, pem] of status === 200 ? Object.entries(data) : [])
      await (pem === null ? rm(join(folder, 'renewed', name)) : put(join(folder, 'renewed', name), pem));
  };
  const api = createServer({ cert: pair.certificatePem, key: pair.privateKeyPem }, (request, response) => {
    void json(request)
      .then((body) => patch(body as Parameters<typeof patch>[0]))
      .then(() => response.writeHead(status).end('{}'));
  });
  await once(api.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void api.close());
  const env = {
    KUBERNETES_SERVICE_HOST: '127.0.0.1',
    KUBERNETES_SERVICE_PORT: String((api.address() as AddressInfo).port),
    CONFIG_MAP_PATH: '/renewed',
    DAYS_BEFORE: valueOf('DAYS_BEFORE, value'),
  };
  const read = async (...path: string[]) => new X509Certificate(await readFile(join(folder, ...path)));
  return {
    folder,
    read,
    renewed: async () =>
      Promise.all((await readdir(join(folder, 'renewed'))).map((name) => read('renewed', name))),
    runIn: (days: number): Promise<string> => {
      const clock = `--import=data:text/javascript,Date.now=()=>${Date.now() + days * dayMs}`;
      return run([process.execPath, clock, `${chart}/files/renew.ts`, folder], env);
    },
  };
}

function daysLeft({ validToDate }: X509Certificate): number {
  return Math.round((validToDate.getTime() - Date.now()) / dayMs);
}

test('a certificate is renewed once in its last 180 days, with the same key and names, and so is its renewal', async () => {
  const { read, renewed, runIn } = await openRenewal();
  expect(await runIn(549)).toBe('renewed 0 certificates\n');
  expect(await runIn(551)).toBe('renewed 1 certificates\n');
  expect(await runIn(552)).toBe('renewed 0 certificates\n');
  const [issued, authority] = [await read('issued/s3d-node-0.pem'), await read('ca/ca.pem')];
  const [next] = (await renewed()) as [X509Certificate];
  expect(daysLeft(next)).toBe(551 + 730);
  expect(next.checkIssued(authority) && next.verify(authority.publicKey)).toBe(true);
  expect(next.publicKey.equals(issued.publicKey)).toBe(true);
  expect([next.subjectAltName, next.keyUsage]).toEqual([issued.subjectAltName, issued.keyUsage]);
  expect(next.serialNumber).not.toBe(issued.serialNumber);

  await runIn(2000);
  expect((await renewed()).map(daysLeft)).toEqual([2000 + 730]);
});

test('the renewal of a certificate that was replaced stays until it ends', async () => {
  const { folder, renewed, runIn } = await openRenewal();
  await runIn(600);
  await rm(join(folder, 'issued/s3d-node-0.pem'));
  await runIn(1329);
  expect(await renewed()).toHaveLength(1);
  await runIn(1331);
  expect(await renewed()).toEqual([]);
});

test('in the last year of the CA, the renewal does its work and then fails', async () => {
  const { renewed, runIn } = await openRenewal();
  await expect(runIn(3300)).rejects.toThrow('the CA expires at');
  expect(await renewed()).toHaveLength(1);
});

test('the renewal fails if Kubernetes refuses it, and for a certificate of another CA', async () => {
  const { folder, runIn } = await openRenewal({ status: 403 });
  await expect(runIn(600)).rejects.toThrow('Kubernetes refused');
  await put(join(folder, 'issued/s3d-node-0.pem'), atob((await render({}))('s3d-node-0.pem')));
  await expect(runIn(600)).rejects.toThrow('is from another CA');
});

test('the Job makes the users as the values say, and removes no other user and no bucket', async () => {
  const account = '123456789012';
  const config = await writeTestConfig({ nodes: 0, databases: 0 });
  onTestFinished(() => config.remove());
  await writeFile(config.file, (await readFile(config.file, 'utf8')).replace('111111111111', account));
  const args = ['-config', config.file, '-backend', 'filesystem'];
  const server = await ServerProcess.start({ name: 'store', args, logFile: join(config.directory, 'log') });
  onTestFinished(async () => {
    await server.kill('SIGTERM');
  });
  const admin = (...words: string[]) => s3dOutput(['admin', ...words, '-config', config.file]);
  const file = join(config.directory, 'chart/declaration.json');
  const apply = async (values: object, ofRevision = values): Promise<string> => {
    await put(file, (await render(values))('declaration.json'));
    return run([process.execPath, `${chart}/files/apply.ts`, file], {
      PATH: `${resolve('bin')}:${process.env['PATH']}`,
      S3D_CONFIG: config.file,
      CHECKSUM: (await render(ofRevision))('CHECKSUM, value'),
    });
  };
  const ca = await readFile(join(config.basePath, 'certs/ca.pem'), 'utf8');
  const write = async (key: string, secretAccessKey = 'the-first-secret'): Promise<number> => {
    const keys = { accessKeyId: 's3d-shop', secretAccessKey };
    const caller = new S3Caller({ host: '127.0.0.1', port: config.port, ca, region: testRegion, ...keys });
    const path = `/photos/${encodeURI(key).replaceAll("'", '%27')}`;
    return (await caller.call({ method: 'PUT', path }).finally(() => caller.close())).status;
  };
  const shop = (prefix: string) => ({ shop: { policy: { bucket: 'photos', prefix, access: 'write' } } });
  await admin('user', 'add', 'by-hand', '-account', account);
  await put(join(config.directory, 'users/shop'), 'the-first-secret');

  const odd = `"it's" {{ ü }} \`id\`\\/`;
  await apply({ buckets: { photos: {} }, users: shop(odd) });
  expect([await write(`${odd}a`), await write('b/a')]).toEqual([200, 403]);
  await apply({ users: shop('b/') });
  expect([await write(`${odd}a`), await write('b/a')]).toEqual([403, 200]);
  await put(join(config.directory, 'users/shop'), 'the-second-secret');
  await apply({ users: shop('b/') });
  expect([await write('b/a'), await write('b/a', 'the-second-secret')]).toEqual([403, 200]);

  const misspelt = { logs: { versoning: 'Enabled' } };
  await expect(apply({ buckets: misspelt, users: shop('c/') })).rejects.toThrow('unknown key');
  expect([await write('b/a', 'the-second-secret'), await write('c/a', 'the-second-secret')]).toEqual([
    403, 200,
  ]);

  await expect(apply({ users: shop('b/') }, {})).rejects.toThrow('of another revision');
  await expect(apply({ buckets: misspelt })).rejects.toThrow('unknown key');
  expect(await write('c/a', 'the-second-secret')).toBe(403);
  await apply({ users: { shop: null } });
  expect(JSON.parse(await admin('user', 'list', '-json'))).toMatchObject({ users: [{ name: 'by-hand' }] });
  expect(await apply({ buckets: { photos: {} } })).toContain('nothing changes');
});

test('a pod of an earlier chart starts on a volume that takes no write', async () => {
  const folder = await mkdtemp(join(tmpdir(), 's3d-full-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  for (const file of ['chart/cluster.toml', 'keys/db-secret', 'data/shards/log'])
    await put(join(folder, file), 'text');
  const script = (await readFile(`${chart}/files/metadata.sh`, 'utf8'))
    .replaceAll('/data/', `${folder}/data/`)
    .replaceAll('/etc/s3d/', `${folder}/`);
  const readOnly = 'mount --bind -o ro "$0" "$0" && exec sh -c "$1"';
  expect(await run(['unshare', '--mount', 'sh', '-c', readOnly, folder, script])).toContain("= 'text'");
});
