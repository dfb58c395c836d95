/** What the chart does beyond running the pods: PostgreSQL, declared users, and the renewal of certificates. */
import { X509Certificate } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { beforeAll, describe, expect, test } from 'vitest';
import { createAuthority, issueCertificate } from '../../../../../server/certificates/authority.ts';
import { postgresPassword, postgresPrograms, PostgresServer } from '../../../../harness/postgres_server.ts';
import { installDebian } from '../../../programs.ts';
import { machineAddress, type Cluster } from './cluster.ts';
import { Installation } from './installation.ts';

export function features(cluster: () => Cluster): void {
  describe('with PostgreSQL', () => withPostgres(cluster));
  describe('with s3db', () => withS3db(cluster));
}

function withPostgres(cluster: () => Cluster): void {
  const small = ['nodes.replicas=3', 'rs.data=1', 'rs.parity=1'];
  let store: Installation;
  let values: string[];

  beforeAll(async () => {
    if (postgresPrograms() === undefined) await installDebian(['postgresql']);
    const authority = await createAuthority({ clusterId: 'postgres', nowMs: Date.now() });
    const pair = await issueCertificate(authority, { names: [machineAddress], nowMs: Date.now() });
    // The server enters only the machine's network, so that the test can reach its files and signal its processes.
    const [target] = /--target=\d+/.exec(await readFile(cluster().enter, 'utf8'))!;
    const postgres = await PostgresServer.create({
      host: machineAddress,
      prefix: ['nsenter', target, '--net', '--'],
      settings: ['ssl = on'],
      files: { 'server.crt': pair.certificatePem, 'server.key': pair.privateKeyPem },
    });
    const place = `${machineAddress}:${postgres.port}/${(await postgres.createDatabase()).name}`;
    store = await Installation.create(cluster(), 'postgres');
    const stringData = {
      password: postgresPassword,
      uri: `postgresql://s3d:${postgresPassword}@${place}?sslmode=verify-full\n`,
      'ca.crt': authority.certificatePem,
    };
    const metadata = { name: 'login', namespace: store.namespace };
    await cluster().apply({ apiVersion: 'v1', kind: 'Secret', metadata, stringData });
    values = [
      ...small,
      'postgres.secret=login',
      'postgres.caSecret=login',
      `postgres.url=postgres://s3d@${place}`,
    ];
    return () => store.remove().finally(() => postgres.remove());
  });

  test('a store has no database pods, and no request fails when a pod is deleted', async () => {
    await store.helm('install', { values });
    await store.settle();
    await store.connect();
    await store.fill();
    expect(await store.pods()).toHaveLength(3);
    await store.underLoad(async () => {
      await store.kubectl('delete', 'pod', 's3d-node-1');
      await store.settle();
    });
    await store.verify();
  });

  test('Helm refuses another engine, and so does a pod, also on a volume of an earlier chart', async () => {
    await expect(store.helm('upgrade', { values: small })).rejects.toThrow('metadata in postgres');
    const startAfter = (change: string) =>
      store.exec('s3d-node-0', 'sh', '-c', `${change}; sh /etc/s3d/chart/metadata.sh`);
    await expect(startAfter('echo s3db > /data/metadata-engine')).rejects.toThrow('is in s3db');
    await expect(startAfter('rm /data/metadata-engine')).rejects.toThrow('is in s3db');
    expect(await startAfter('echo postgres > /data/metadata-engine')).toContain('password_file');
  });

  test('a new installation refuses another engine, and finds the objects with the URL in a Secret', async () => {
    await store.cluster.run('helm', 'uninstall', 's3d', `--namespace=${store.namespace}`);
    await expect.poll(() => store.pods()).toEqual([]);
    await expect(store.helm('install', { values: small })).rejects.toThrow('metadata in postgres');
    await store.helm('install', { values: [...values, 'postgres.url=', 'postgres.secretKey=uri'] });
    await store.settle();
    await store.verify();
  });
}

function withS3db(cluster: () => Cluster): void {
  const size = ['nodes.replicas=4', 'rs.data=2', 'rs.parity=2'];
  const shop = (prefix: string): string[] => [
    `users.shop.policy.bucket=photos,users.shop.policy.prefix=${prefix},users.shop.policy.access=write`,
    'users.shop.namespaces={shop}',
  ];
  let store: Installation;
  let application: Installation;
  const release = (verb: 'install' | 'upgrade', ...values: string[]) =>
    store.helm(verb, { values: [...size, ...values], flags: ['--wait', '--wait-for-jobs', '--timeout=9m'] });

  /** Sends a request from the application's pod, which has nothing but the user's Secret. Returns the status. */
  function send(method: string, path: string): Promise<string> {
    const curl = `curl -sS -o /dev/null -w '%{http_code}' --cacert /s3d/ca.pem --aws-sigv4 "aws:amz:$AWS_REGION:s3" \
      -u "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' \
      -H 'content-length: 0' -X "$0" "$AWS_ENDPOINT_URL$1"`;
    return application.exec('client', 'sh', '-c', curl, method, path);
  }

  async function startApplication(): Promise<void> {
    const container = {
      name: 'client',
      image: (await store.pods())[0]!.spec.containers[0].image,
      command: ['sleep', '100000'],
      envFrom: [{ secretRef: { name: 's3d-user-shop' } }],
      volumeMounts: [{ name: 'ca', mountPath: '/s3d' }],
      securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: ['ALL'] } },
    };
    const spec = {
      containers: [container],
      volumes: [
        { name: 'ca', secret: { secretName: 's3d-user-shop', items: [{ key: 'ca.pem', path: 'ca.pem' }] } },
      ],
      securityContext: { runAsNonRoot: true, seccompProfile: { type: 'RuntimeDefault' } },
    };
    await cluster().apply({
      apiVersion: 'v1',
      kind: 'Pod',
      metadata: { name: 'client', namespace: 'shop' },
      spec,
    });
    await application.kubectl('wait', '--for=condition=Ready', 'pod/client', '--timeout=300s');
  }

  /** Returns the serial numbers of the certificates that S3 and the databases present. They must be valid. */
  async function servedSerials(): Promise<string[]> {
    const serials: string[] = [];
    for (const {
      metadata: { name },
    } of await store.pods()) {
      const service = name.replace(/-\d+$/, '');
      const host = `${name}.${service}.${store.namespace}.svc.cluster.local`;
      const shown = await store.cluster.run(
        ...['sh', '-c', 'openssl s_client -verify_return_error -x509_strict "$@" < /dev/null', 'sh'],
        ...['-CAfile', `${store.folder}/ca.pem`, '-verify_hostname', host],
        ...['-connect', `${host}:${service === 's3d-db' ? 6660 : 8443}`],
      );
      serials.push(new X509Certificate(shown).serialNumber);
    }
    return serials;
  }

  beforeAll(async () => {
    store = await Installation.create(cluster(), 'features');
    application = await Installation.create(cluster(), 'shop');
    return async () => {
      await Promise.all([store.remove(), application.remove()]);
    };
  });

  test("an application in another namespace gets a user's key by envFrom, and the policy limits it", async () => {
    await release('install', 'buckets.photos.versioning=Enabled', ...shop('a/'));
    await startApplication();
    expect(await send('PUT', '/photos/a/1')).toBe('200');
    expect(await send('PUT', '/photos/b/1')).toBe('403');
  });

  test('the key outlasts an upgrade that changes the policy and drops the bucket', async () => {
    await release('upgrade', ...shop('b/'));
    await expect.poll(() => send('GET', '/photos/a/1')).toBe('403');
    await expect.poll(() => send('PUT', '/photos/b/1')).toBe('200');
  });

  test('a user that is removed loses access, and a rollback brings it back to its objects', async () => {
    const flags = ['--reuse-values', '--wait', '--wait-for-jobs'];
    await store.helm('upgrade', { values: ['users.shop=false'], flags });
    await expect.poll(() => send('GET', '/photos/b/1')).toBe('403');
    await expect.poll(() => store.admin('user', 'list')).not.toContain('shop');
    expect(await application.kubectl('get', 'secrets', '--output=name')).toBe('');
    await store.cluster.run('helm', 'rollback', 's3d', `--namespace=${store.namespace}`);
    await expect.poll(() => send('GET', '/photos/b/1')).toBe('200');
  });

  test('certificates are renewed without a restart or a failed request, and Helm brings no old one back', async () => {
    await store.settle();
    await store.connect();
    await store.fill();
    const lives = async () =>
      (await store.pods()).map(({ metadata, status }) => [
        metadata.uid,
        status.containerStatuses?.[0].restartCount,
      ]);
    const renewed = async () => (await store.get<{ data?: object }>('configmap', 's3d-renewed')).data ?? {};
    const [livesBefore, old] = [await lives(), await servedSerials()];
    await store.underLoad(async () => {
      await store.helm('upgrade', { values: [...size, 'renewal.daysBefore=730'] });
      await store.kubectl('create', 'job', 'now', '--from=cronjob/s3d-renew');
      await store.kubectl('wait', '--for=condition=Complete', 'job/now', '--timeout=300s');
      // A change of a pod makes the kubelet update its volumes now, and not in a minute.
      await store.kubectl('annotate', 'pods', '--all', 'test=renewed');
      const stillOld = async () => (await servedSerials()).filter((serial) => old.includes(serial));
      await expect.poll(stillOld, { timeout: 300_000, interval: 5000 }).toEqual([]);
      // The listeners between the nodes follow in their turns.
      for (const id of [0, 1, 2, 3])
        await expect
          .poll(() => store.kubectl('logs', `s3d-node-${id}`), { interval: 3000 })
          .toContain('certificates reloaded');
    });
    expect(await lives()).toEqual(livesBefore);

    const [certificates, serials] = [await renewed(), await servedSerials()];
    await store.cluster.run('helm', 'rollback', 's3d', '1', `--namespace=${store.namespace}`);
    await store.helm('upgrade', { values: size });
    expect(await renewed()).toEqual(certificates);
    await store.kubectl('delete', 'pod', 's3d-node-3');
    await store.settle();
    await expect.poll(servedSerials).toEqual(serials);
    await store.verify();
  });
}
