/** One store goes through all that its operator does to it. Each test begins where the one before it has ended. */
import { beforeAll, expect, test } from 'vitest';
import type { NodeList } from '../../../../../admin/cluster/api.ts';
import { readReleases, revisionOf } from '../../../../upgrade/releases.ts';
import type { Cluster } from './cluster.ts';
import { Installation } from './installation.ts';

const token = 'the-token-of-the-metrics';
const fourNodes = [
  ...['nodes.replicas=4', 'rs.data=2', 'rs.parity=2', 'extraSecret=extra'],
  'config=[objects]\ninline = "4KiB"\n[encryption]\nat_rest = true\nkey_file = "/etc/s3d/extra/key"\n' +
    '[admin]\nmetrics_token_file = "/etc/s3d/extra/token"',
];
const fiveNodes = [...fourNodes, 'nodes.replicas=5', 'certificates.names={s3.example.com,192.0.2.1}'];
const patience = { timeout: 400_000, interval: 3000 };

export function lifeOfAStore(cluster: () => Cluster): void {
  let store: Installation;

  const secret = async (name: string) =>
    (await store.get<{ data: Record<string, string> }>('secret', `s3d-${name}`)).data;
  const secrets = () => Promise.all(['keys', 'ca', 'tls'].map(secret));
  const shardCounts = async () =>
    (JSON.parse(await store.admin('node', 'status', '-json')) as NodeList).nodes.map(({ shards }) => shards);
  const stoppingPods = async () =>
    (await store.pods()).flatMap(({ metadata }) => (metadata.deletionTimestamp ? [metadata.name] : []));

  /** Does some work while Kubernetes can't replace the pods that are deleted. */
  async function withoutNewPods(work: () => Promise<void>): Promise<void> {
    await store.kubectl('create', 'quota', 'no-pods', '--hard=pods=0');
    await store.kubectl('wait', 'quota/no-pods', '--for=jsonpath={.status.hard.pods}=0', '--timeout=300s');
    await work();
    await store.kubectl('delete', 'quota', 'no-pods');
    // A change makes the controller try again at once.
    await store.kubectl('annotate', 'statefulsets', '--all', '--overwrite', `resumed=${Date.now()}`);
  }

  /** Expects that no container has crashed or exceeded its memory limit, and that all objects are whole. */
  async function expectIntact(): Promise<void> {
    await store.verify();
    for (const { metadata, status } of await store.pods())
      expect(status.containerStatuses?.[0].restartCount, `restarts of ${metadata.name}`).toBe(0);
  }

  beforeAll(async () => {
    store = await Installation.create(cluster(), 'life');
    return () => store.remove();
  });

  test('the previous release is installed, and stores objects through its Service', async () => {
    const files = [`--from-literal=key=${'a7'.repeat(32)}`, `--from-literal=token=${token}`];
    await store.kubectl('create', 'secret', 'generic', 'extra', ...files);
    await store.helm('install', { values: fourNodes, isPrevious: true });
    await store.settle();
    await store.connect();
    await store.fill();
    await expectIntact();
  });

  test('no request fails while it is upgraded, and its keys stay', async () => {
    const before = await secrets();
    // This builds the image, so that the load doesn't run meanwhile.
    await store.helm('template', { values: fourNodes });
    const upgrade = async (): Promise<void> => {
      await store.helm('upgrade', { flags: ['--reuse-values'] });
      await store.settle();
    };
    // When 0.13.0 stops, it closes kept connections without notice. A request that is sent at that moment is lost.
    await store.underLoad(upgrade, { keepsConnections: revisionOf('') !== revisionOf('0.13.0') });
    await expectIntact();
    const { version } = readReleases()[0]!;
    expect((await store.pods()).map(({ spec }) => spec.containers[0].image.split(':')[1])).toEqual(
      Array.from({ length: 7 }, () => version),
    );
    expect(await secrets()).toEqual(before);
  });

  test('each pod has tini, its memory limit, the metrics token, and no key of another pod', async () => {
    for (const [role, { port, limit, extra }] of Object.entries({
      db: { port: 6660, limit: 2 ** 30, extra: 'token\n' },
      node: { port: 9443, limit: 2 ** 31, extra: 'key\ntoken\n' },
    })) {
      const shell = (script: string) => store.exec(`s3d-${role}-0`, 'sh', '-c', script);
      expect(Number(await shell('cat /sys/fs/cgroup/memory/memory.limit_in_bytes'))).toBe(limit);
      expect(await shell('cat /proc/1/comm')).toBe('tini\n');
      expect(await shell('ls /etc/s3d/extra')).toBe(extra);
      expect(await shell('find /data /etc /run -type f | xargs grep -l "PRIVATE KEY"')).toBe(
        '/etc/s3d/tls/host.key\n',
      );
      const url = `https://s3d-${role}-0.s3d-${role}.life.svc.cluster.local:${port}/metrics`;
      expect(await store.curl('--fail', '--oauth2-bearer', token, url)).toContain('s3d_');
    }
    const log = await store.kubectl('logs', 's3d-node-3');
    expect(log).toContain('"via":"http3"');
    expect(log).not.toContain('LevelDB could not be loaded');
  });

  test('no request fails when a node and the leader are deleted, and the next pods wait for their return', async () => {
    const leader = Number(/^(\d) +leader/m.exec(await store.admin('db', 'status'))?.[1]) - 1;
    const other = (leader + 1) % 3;
    const held = [`s3d-db-${other}`, 's3d-node-1'];
    await store.underLoad(async () => {
      await withoutNewPods(async () => {
        await store.kubectl('delete', 'pods', 's3d-node-3', `s3d-db-${leader}`);
        await store.kubectl('delete', 'pods', ...held, '--wait=false');
        await expect(store.admin('node', 'ok-to-stop', '1')).rejects.toThrow('exit code 1');
        await expect(store.admin('db', 'ok-to-stop', String(other + 1))).rejects.toThrow('exit code 1');
        await store.fill();
        await store.verify();
        expect(await stoppingPods()).toEqual(held);
      });
      await expect.poll(stoppingPods, patience).toEqual([]);
      await store.settle();
    });
    await expectIntact();
  });

  test('after the loss of two volumes, the store is healthy only when they are filled again', async () => {
    const claims = ['data-s3d-node-2', 'data-s3d-db-1'];
    const volumes = async () =>
      (await store.kubectl('get', 'pvc', ...claims, '--output=jsonpath={..volumeName}')).split(' ');
    const lost = await volumes();
    await withoutNewPods(async () => {
      await store.kubectl('delete', 'pvc', ...claims, '--wait=false');
      await store.kubectl('delete', 'pods', 's3d-node-2', 's3d-db-1');
      await expect(store.admin('health')).rejects.toThrow('exit code 1');
      await store.verify();
    });
    await expect.poll(() => store.admin('health'), { ...patience, interval: 500 }).toContain('4 of 4 disks');
    // Now every read needs both new volumes.
    await withoutNewPods(async () => {
      await store.kubectl('delete', 'pods', 's3d-node-1', 's3d-node-3', 's3d-db-2', '--grace-period=1');
      await expect.poll(() => store.admin('bucket', 'info', 'first'), patience).toContain('first');
      await store.kubectl('wait', '--for=condition=Ready', 'pods/s3d-node-0', '--timeout=300s');
      await store.verify();
    });
    await store.settle();
    await expectIntact();
    expect(new Set([...lost, ...(await volumes())]).size).toBe(4);
  });

  test('no request fails while all pods are replaced for a fifth node and new certificates', async () => {
    await store.underLoad(async () => {
      await store.helm('upgrade', { values: fiveNodes });
      await store.settle();
    });
    await expectIntact();
    expect((await shardCounts())[4]).toBeGreaterThan(0);
    for (const name of ['s3.example.com', '192.0.2.1'])
      expect(await store.curl('--connect-to', '::s3d.life.svc:', `https://${name}:8443`)).toContain(
        '<Error>',
      );
  });

  test.each([
    ['nodes.replicas=4', 's3d admin node remove'],
    ['databases.replicas=5', 'must stay 3'],
    ['clusterDomain=other', "can't be changed"],
  ])('an upgrade to %s is refused', async (value, message) => {
    await expect(store.helm('upgrade', { values: [...fiveNodes, value] })).rejects.toThrow(message);
  });

  test('Helm would remove a node if that is allowed, and renews only the certificates of the pods', async () => {
    const values = [...fourNodes, 'nodes.allowScaleDown=true', 'podUser=null'];
    expect(await store.helm('upgrade', { values, flags: ['--dry-run=server'] })).toContain('replicas: 4');
    const [keys, ca, tls] = await secrets();
    const renewed = await store.helm('upgrade', {
      values: [...fiveNodes, 'certificates.generation=2'],
      flags: ['--dry-run=server'],
    });
    for (const kept of [keys!['cluster.secret'], ca!['ca.key']]) expect(renewed).toContain(kept);
    expect(renewed).not.toContain(tls!['s3d-node-0.pem']);
  });

  test('it is uninstalled, and a new installation finds its keys and objects', async () => {
    const before = await secrets();
    await store.cluster.run('helm', 'uninstall', 's3d', '--namespace=life');
    await expect.poll(() => store.pods(), patience).toEqual([]);
    await store.helm('install', { values: fiveNodes });
    await store.settle();
    expect(await secrets()).toEqual(before);
    await store.fill();
    await expectIntact();
  });

  test("its keys can't be replaced, and Helm makes no new ones for its volumes", async () => {
    await expect(store.kubectl('patch', 'secret', 's3d-keys', '--patch={"data":null}')).rejects.toThrow(
      'immutable',
    );
    await store.kubectl('delete', 'secret', 's3d-keys');
    await expect(store.helm('upgrade', { values: fiveNodes })).rejects.toThrow('restore it from your backup');
  });

  test('Secrets that Helm does not own are read with --dry-run=server', async () => {
    const other = await Installation.create(cluster(), 'rendered');
    const render = (...flags: string[]) =>
      other.helm('template', { flags: ['--show-only=templates/secrets.yaml', ...flags] });
    const made = await render();
    await other.cluster.run('sh', '-c', 'printf %s "$0" | kubectl create --filename -', made);
    expect(await render()).not.toBe(made);
    expect(await render('--dry-run=server', '--take-ownership')).toBe(made);
    await other.remove();
  });
}
