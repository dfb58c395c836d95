/** Checks of the Helm chart that need no Kubernetes. `slow/` runs it on a real one. */
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { beforeAll, expect, onTestFinished, test } from 'vitest';
import { installConda } from '../programs.ts';
import { run } from './namespaces.ts';

const chart = ['packaging/helm/s3d', '--set=image.repository=registry.example.com/s3d'];
let helm: string;

beforeAll(async () => {
  helm = await installConda('helm', 'kubernetes-helm');
});

test('helm lint accepts the chart, which has the version of s3d', async () => {
  expect(await run([helm, 'lint', '--strict', ...chart])).toContain('0 chart(s) failed');
  const { version } = JSON.parse(await readFile('package.json', 'utf8')) as { version: string };
  expect(await run([helm, 'template', ...chart])).toContain(`image: "registry.example.com/s3d:${version}"`);
});

test('without secrets.create, every rendering is the same', async () => {
  const render = () => run([helm, 'template', ...chart, '--set=secrets.create=false']);
  const text = await render();
  expect(text).not.toContain('kind: Secret');
  expect(await render()).toBe(text);
});

test.each([
  ['image.repository=', 'repository'],
  ['nodes.replicas=4', 'rs.data + rs.parity is 5'],
  ['databases.replicas=2', 'replicas'],
  ['nodes.replica=6', 'replica'],
  ['nodes.storage.size=100', 'size'],
  ['postgres.url=postgres://s3d:secret@db.test/s3d', 'must have no password'],
  ['postgres.caSecret=ca', 'needs postgres.url or postgres.secret'],
  ['users.shop.namespaces={shop}', 'policy'],
  ['users.shop=true', 'shop'],
  ['users.Shop.policy.bucket=photos', 'Shop'],
  ['buckets.logs.lifecycle.Rules[0].Filter.Prefix=2024', 'put the value in quotes'],
])('%s is refused', async (value, message) => {
  const refusal = run([helm, 'template', ...chart, `--set=${value}`]);
  await expect(refusal).rejects.toMatchObject({ stderr: expect.stringContaining(message) as string });
});

test.each([
  ['databases.objects=null', '20Gi'],
  ['databases.objects=100000000', '149Gi'],
  ['databases.objects=100000000,databases.storage.size=1Ti', '1Ti'],
])('with %s, a database gets %s', async (value, size) => {
  const text = await run([helm, 'template', ...chart, `--set=${value}`]);
  expect(text.match(/(?<=\{ storage: )\w+/g)).toEqual([size, '100Gi']);
});

test.each([
  ['nodes.replicas=5', 'requests.memory'],
  ['nodes.resources.requests=null', 'requests.memory'],
  ['nodes.resources.limits.memory=4Gi', 'limits.memory'],
])('with %s, a node plans with %s', async (value, memory) => {
  const text = await run([helm, 'template', ...chart, `--set=${value}`]);
  const sources = (name: string) =>
    [...text.matchAll(new RegExp(`${name}\\n.* resource: ([\\w.]+)`, 'g'))].map(([, source]) => source);
  expect(sources('S3D_MEMORY_BYTES')).toEqual(['requests.memory', memory]);
  expect(sources('S3D_CORES')).toEqual(['requests.cpu', 'requests.cpu']);
});

test.each([
  [{}, ['1Gi', '2Gi']],
  [{ requests: { cpu: 2 } }, ['1Gi', '2Gi']],
  [{ requests: { memory: '8Gi' } }, ['1Gi']],
  [{ limits: {} }, ['1Gi']],
  [{ limits: { memory: '4Gi' } }, ['1Gi', '4Gi']],
])('with the resources %j for nodes, the limits of memory are %j', async (resources, limits) => {
  const args = [
    '--show-only=templates/statefulsets.yaml',
    `--set-json=nodes.resources=${JSON.stringify(resources)}`,
  ];
  const text = await run([helm, 'template', ...chart, ...args]);
  expect(text.match(/(?<=limits:\n +memory: )\w+/g)).toEqual(limits);
});

test('both roles hold their pods for updates.maxHoldSeconds, also with the values of an earlier chart', async () => {
  const render = (value: string) => run([helm, 'template', ...chart, `--set=${value}`]);
  const held = await render('updates=null');
  expect(held.match(/\[timeout, "86400", sh, \/etc\/s3d\/chart\/stop.sh/g)).toHaveLength(2);
  expect(held.match(/terminationGracePeriodSeconds: 86445\n/g)).toHaveLength(2);
  expect(await render('updates.maxHoldSeconds=0')).not.toContain('preStop');
});

test('values that an earlier chart lacked have the same defaults when they are absent', async () => {
  const render = async (...args: string[]) =>
    (await run([helm, 'template', ...chart, '--set=secrets.create=false', ...args])).replace(
      /-apply-\w+/,
      '',
    );
  expect(await render('--set=postgres=null,buckets=null,users=null,renewal=null,jobs=null')).toBe(
    await render(),
  );
});

test('with PostgreSQL, nothing is made for databases', async () => {
  const text = await run([helm, 'template', 's3d', ...chart, '--set=postgres.secret=login']);
  expect(text).toContain('engine = "postgres"');
  expect(text).toContain('{ name: "login", items: [{ key: "url", path: url }] }');
  expect(text).not.toMatch(/s3d-db|^ *\[\[db]]/m);
});

test('only the CronJob sees the key of the CA, and it sees no key of a pod', async () => {
  const objects = (await run([helm, 'template', 's3d', ...chart])).split('\n---\n');
  const [renewal, ...others] = objects.filter((text) => text.includes('secretName: s3d-ca'));
  expect(others).toEqual([]);
  expect(renewal).toContain('kind: CronJob');
  expect(renewal?.match(/(?<=\{ key: s3d-\w+-\d\.)\w+/g)).toEqual(Array(8).fill('pem'));
});

test('users, buckets and the settings of the renewal restart no server', async () => {
  const render = (...args: string[]) =>
    run([helm, 'template', ...chart, '--show-only=templates/statefulsets.yaml', ...args]);
  const values = 'buckets.photos.versioning=Enabled,users.shop.policy.bucket=photos,renewal.daysBefore=30';
  expect(await render(`--set=${values}`)).toBe(await render());
});

test.each([
  { until: 'it may be stopped', codes: [1, 1, 1, 1, 0] },
  { until: 'its own server was silent three times in a row', codes: [78, 78, 1, 78, 78, 78] },
  { until: 'no pod of its role is ready', codes: [1], dnsError: 'ENOTFOUND' },
  { until: 'it may be stopped, also while DNS fails', codes: [1, 0], dnsError: 'EAI_AGAIN' },
  { until: 'the operator ends the wait', codes: [1], pause: 'touch stop-now' },
])('the hook holds a pod until $until', async ({ codes, dnsError, pause = '' }) => {
  const folder = await mkdtemp(join(tmpdir(), 's3d-hook-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  const lookup = `(_, done) => done(${JSON.stringify(dnsError === undefined ? null : { code: dnsError })})`;
  await writeFile(join(folder, 'dns.cjs'), `require('node:dns').lookup = ${lookup};`);
  const programs = {
    s3d: `echo "$*" | tee -a calls; set -- ${codes.join(' ')} 0; shift $(($(wc -l < calls) - 1)); exit $1`,
    node: `exec '${process.execPath}' --require ./dns.cjs "$@"`,
    sleep: pause,
  };
  for (const [name, script] of Object.entries(programs))
    await writeFile(join(folder, name), `#!/bin/sh\ncd '${folder}'\n${script}\n`, { mode: 0o755 });
  const env = { PATH: `${folder}:/usr/bin:/bin`, POD_NAME: 's3d-db-2', S3D_CONFIG: join(folder, 'config') };
  const calls = await run(['sh', 'packaging/helm/s3d/files/stop.sh', 'db', 'ready.invalid'], env);
  expect(calls).toBe('admin db ok-to-stop 3\n'.repeat(codes.length));
});
