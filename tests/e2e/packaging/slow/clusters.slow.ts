/** Builds the image by all steps of the Dockerfile, and runs the cluster of the chart with it. */
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { installDebian } from '../../programs.ts';
import { addressOf, connect, type Container } from '../container.ts';
import { buildImage, type Image } from '../dockerfile.ts';
import { run } from '../namespaces.ts';
import { storeClient } from '../store.ts';
import { startApiServer, type ApiServer } from './api_server.ts';
import { createPod, podsOf, probe, type ReadData, type StatefulSet } from './pods.ts';

const chart = resolve('packaging/helm/s3d');
let folder: string;
let image: Image;

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 's3d-clusters-'));
  await installDebian(['curl', 'iproute2']);
  image = await buildImage(folder, { reusesBuild: false });
  process.stdout.write(`bytes of the image: ${await run(['du', '--summarize', '--bytes', image.root])}`);
});
afterAll(() => rm(folder, { recursive: true, force: true }));

/** Connects the containers, starts them together, and ends them with the test. */
async function startAll(created: readonly { container: Container; command: string[] }[]) {
  const network = await connect(created.map(({ container }) => container));
  onTestFinished(async () => {
    for (const { container } of created) await container.close();
    await network.close();
  });
  const servers = await Promise.all(created.map(({ container, command }) => container.start(...command)));
  return { network, servers };
}

async function privateKeysIn(container: Container): Promise<string> {
  return container.exec('sh', '-c', 'find /data /etc /run -type f | xargs grep -l "PRIVATE KEY"');
}

/** The command fails if any replica is slow to answer, as on a busy machine. So only its line for the leader counts. */
async function expectLeader(container: Container): Promise<void> {
  await expect.poll(() => container.exec('sh', '-c', 's3d admin db status || true')).toMatch(/^\d +leader/m);
}

describe('the chart', () => {
  const smallCluster = [
    'image.repository=registry.example.com/s3d',
    'nodes.replicas=3',
    'rs.data=1',
    'rs.parity=1',
  ];
  let api: ApiServer;
  const core = '/api/v1/namespaces/store';
  const release = (verb: string, ...values: string[]): Promise<string> =>
    api.helm(
      ...[verb, 's3d', chart, '--namespace=store'],
      ...[...smallCluster, ...values].map((value) => `--set=${value}`),
    );
  const read: ReadData = async (kind, name) =>
    (await api.request<{ data: Record<string, string> }>('GET', `${core}/${kind}/${name}`)).data;
  const secrets = () => Promise.all(['keys', 'ca', 'tls'].map((name) => read('secrets', `s3d-${name}`)));
  const statefulSets = async (): Promise<StatefulSet[]> =>
    (await api.request<{ items: StatefulSet[] }>('GET', '/apis/apps/v1/namespaces/store/statefulsets')).items;

  /** Starts the pods of the release, and waits until their probes succeed. */
  async function startPods() {
    const pods = (await statefulSets()).flatMap(podsOf);
    const hosts = pods.map(({ host }, index) => `${addressOf(index)} ${host}`);
    const created: Awaited<ReturnType<typeof createPod>>[] = [];
    for (const pod of pods) created.push(await createPod(pod, { image, read, hosts }));
    const { network, servers } = await startAll(created);
    for (const [index, pod] of pods.entries())
      await expect.poll(() => probe(pod, { network, address: addressOf(index) })).toBeUndefined();
    const containers = created.map(({ container }) => container);

    /** Expects that the hook of a pod holds it while another pod is down, and lets it go when that one is back. */
    async function expectHeld(
      held: number,
      down: { index: number; reason: string; meanwhile?: () => Promise<void> },
    ) {
      await servers[down.index]!.kill('SIGKILL');
      await down.meanwhile?.();
      const container = containers[held]!;
      const { command } = pods[held]!.spec.containers[0].lifecycle.preStop.exec;
      const hook = container.exec('sh', '-c', '"$@" > /run/s3d/hook', 'sh', ...command);
      const said = () => container.exec('cat', '/run/s3d/hook');
      await expect.poll(said).toContain(down.reason);
      servers[down.index] = await containers[down.index]!.start(...created[down.index]!.command);
      await hook;
      expect(await said()).toMatch(/may be stopped\n$/);
    }
    return { network, servers, containers, expectHeld };
  }

  beforeAll(async () => {
    api = await startApiServer(await mkdtemp(join(folder, 'api-')));
    const labels = { 'pod-security.kubernetes.io/enforce': 'restricted' };
    await api.request('POST', '/api/v1/namespaces', { metadata: { name: 'store', labels } });
    await release('install');
  });
  afterAll(() => api.close());

  test('has pods that the Pod Security Standard "restricted" admits', async () => {
    const sets = await statefulSets();
    expect(sets).toHaveLength(2);
    for (const { metadata, spec } of sets) {
      const volumes = [...spec.template.spec.volumes, { name: 'data', emptyDir: {} }];
      const pod = { metadata: { name: metadata.name }, spec: { ...spec.template.spec, volumes } };
      expect(await api.request('POST', `${core}/pods?dryRun=All`, pod)).toMatchObject({ kind: 'Pod' });
    }
  });

  test('runs a store, which keeps its objects when it gets another node and new certificates', async () => {
    const token = 'the-token-of-the-metrics';
    const stringData = { key: 'a7'.repeat(32), token };
    await api.request('POST', `${core}/secrets`, { metadata: { name: 'extra' }, stringData });
    const withSecrets = [
      'extraSecret=extra',
      'config=[encryption]\nat_rest = true\nkey_file = "/etc/s3d/extra/key"\n' +
        '[admin]\nmetrics_token_file = "/etc/s3d/extra/token"',
    ];
    await release('upgrade', ...withSecrets);
    const first = await startPods();
    expect(await first.containers[0]!.exec('ls', '/etc/s3d/extra')).toBe('token\n');
    for (const address of [`${addressOf(0)}:6660`, `${addressOf(3)}:9443`]) {
      const curl = ['curl', '-ksSf', '--oauth2-bearer', token, `https://${address}/metrics`];
      expect(await run([...first.network.prefix, ...curl])).toContain('s3d_');
    }
    for (const container of first.containers)
      expect(await privateKeysIn(container)).toBe('/etc/s3d/tls/host.key\n');
    const node = first.containers[3]!;
    const variables = await node.exec('s3d', 'env', '-json');
    const ca = await node.exec('cat', '/data/certs/ca.pem');
    const client = await storeClient({ network: first.network, variables, ca, folder });
    await client.store({ url: 'https://s3d.store.svc:8443', address: addressOf(3) });
    await client.expectStored({ url: 'https://s3d:8443', address: addressOf(5) });
    await expectLeader(node);
    expect(await readFile(node.logFile, 'utf8')).toContain('"via":"http3"');
    expect(await readFile(node.logFile, 'utf8')).not.toContain('LevelDB could not be loaded');
    await first.expectHeld(2, { index: 0, reason: 'db 1 does not answer' });
    const meanwhile = async (): Promise<void> => {
      await expect.poll(() => node.exec('s3d', 'admin', 'node', 'status')).toContain('node 2 is down');
    };
    await first.expectHeld(3, { index: 5, reason: 'node 2 is down', meanwhile });
    await Promise.all(first.servers.slice(3).map((server) => server.kill('SIGTERM')));
    await Promise.all(first.servers.map((server) => server.kill('SIGTERM')));

    await release(
      'upgrade',
      ...withSecrets,
      'nodes.replicas=4',
      'certificates.names={s3.example.com,192.0.2.1}',
    );
    const { network, containers } = await startPods();
    const added = containers[6]!;
    await expect.poll(() => added.exec('s3d', 'admin', 'node', 'status')).toContain('s3d-node-3');
    await client.expectStored({ network, url: 'https://s3.example.com:8443', address: addressOf(6) });
    await client.expectStored({ network, url: 'https://192.0.2.1:8443', address: addressOf(3) });
  });

  test('refuses upgrades that would endanger data', async () => {
    await release('upgrade', 'nodes.replicas=4');
    await expect(release('upgrade')).rejects.toThrow('s3d admin node remove');
    await expect(release('upgrade', 'nodes.replicas=4', 'databases.replicas=5')).rejects.toThrow(
      'must stay 3',
    );
    await expect(release('upgrade', 'nodes.replicas=4', 'clusterDomain=other')).rejects.toThrow(
      "can't be changed",
    );
    await release('upgrade', 'nodes.allowScaleDown=true');
  });

  test('keeps all keys through an upgrade and a new installation, and renews certificates on request', async () => {
    const before = await secrets();
    await release(
      'upgrade',
      'image.tag=next',
      'nodes.antiAffinity=preferred',
      'extraSecret=keys',
      'podUser=null',
    );
    expect(await secrets()).toEqual(before);
    await api.helm('uninstall', 's3d', '--namespace=store');
    await release('install');
    expect(await secrets()).toEqual(before);
    await release('upgrade', 'certificates.generation=2');
    const [keys, ca, tls] = await secrets();
    expect([keys, ca]).toEqual(before.slice(0, 2));
    expect(tls?.['s3d-node-0.pem']).not.toBe(before[2]?.['s3d-node-0.pem']);
  });

  test('reads Secrets that Helm does not own if it is rendered with --dry-run=server', async () => {
    const render = (...args: string[]): Promise<string> =>
      api.helm(
        'template',
        's3d',
        chart,
        '--namespace=default',
        '--set=image.repository=s3d',
        '--show-only=templates/secrets.yaml',
        ...args,
      );
    const made = await render();
    for (const text of made.split('---\n').filter((one) => one !== ''))
      await api.request('POST', '/api/v1/namespaces/default/secrets', text);
    expect(await render()).not.toBe(made);
    expect(await render('--dry-run=server', '--take-ownership')).toBe(made);
  });

  test("can't replace its keys, and makes none for volumes that exist", async () => {
    const path = `${core}/secrets/s3d-keys`;
    const secret = await api.request<object>('GET', path);
    await expect(api.request('PUT', path, { ...secret, data: {} })).rejects.toThrow('422');
    await api.request('POST', `${core}/persistentvolumeclaims`, {
      metadata: { name: 'data-s3d-node-0' },
      spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } },
    });
    await api.request('DELETE', path);
    await expect(release('upgrade')).rejects.toThrow('restore it from your backup');
  });
});
