import { createHash } from 'node:crypto';
import { beforeEach, expect, test } from 'vitest';
import type { Credential } from '../../auth/credentials.ts';
import type { Backend } from '../../backend/backend.ts';
import { openFixture } from '../../backend/engine/testing/fixture.ts';
import { RemoteError } from '../../backend/remotes/remote.ts';
import type { ReplicationReports } from '../../backend/replication_configuration.ts';
import { alice, bob, createHarness, region, textOf, type Harness } from '../testing/harness.ts';
import { TestRemotes } from '../testing/remotes.ts';
import { dialects } from '../../base/dialect/dialect.ts';

const on = '<Status>Enabled</Status>';
const off = '<Status>Disabled</Status>';
const route = { bucket: 'from', remote: 'far', destination: 'copy' };
const reports: ReplicationReports = {
  status: async () => [
    { ...route, backlog: 0, backlogBytes: 0, failed: 0, isBackfilling: true, isUnconfirmed: false },
  ],
  check: () => Promise.reject(new RemoteError('at 10.1.2.3', { code: 'NoAnswer', isTransient: true })),
};

let apps: Record<'on' | 'off', Harness<Backend>>;
beforeEach(async () => {
  const remotes = new TestRemotes({});
  const fixture = await openFixture({ region, remotes: () => remotes });
  const options = { backend: fixture.engine, adminAccounts: [alice.accountId] };
  const minioAdmin = (): Promise<never> => Promise.reject(new Error('not called'));
  apps = {
    off: createHarness(options),
    on: createHarness({ ...options, minioAdmin, minioReplication: reports }),
  };
  remotes.stores.set('far', apps.off);
  await send('PUT ');
  await send('PUT ?versioning', { body: `<VersioningConfiguration>${on}</VersioningConfiguration>` });
  return () => fixture.close();
});

/** Returns the status, and the error code or else the body. */
async function send(
  line: string,
  options: { body?: string; api?: 'on' | 'off'; agent?: string; as?: Credential } = {},
): Promise<string> {
  const { body = '', api = 'on', agent = 'MinIO (linux; amd64) minio-go/v7.0.90', as = alice } = options;
  const [method = '', query = ''] = line.split(' ');
  const headers = { 'content-md5': createHash('md5').update(body).digest('base64'), 'user-agent': agent };
  const response = await apps[api].send({ method, target: `/from${query}`, body, headers, as });
  const text = await response.text();
  return `${response.status} ${textOf(text, 'Code') ?? text}`.trim();
}

function rule({ priority = 1, remote = 'far', more = '', destination = '' } = {}): string {
  return (
    `<Rule><ID>r${priority}</ID>${on}<Priority>${priority}</Priority>${more}` +
    `<DeleteMarkerReplication>${off}</DeleteMarkerReplication>` +
    '<Filter><Prefix></Prefix><And><Prefix>a&amp;&lt;</Prefix></And><Tag></Tag></Filter>' +
    `<Destination><Bucket>arn:minio:replication::${remote}:copy</Bucket>${destination}</Destination></Rule>`
  );
}

function put(rules: string, api: 'on' | 'off' = 'on'): Promise<string> {
  const body = `<ReplicationConfiguration>${rules}<Role></Role></ReplicationConfiguration>`;
  return send('PUT ?replication', { body, api });
}

test('each kind of client reads the same rules in its own form', async () => {
  expect(await put(rule())).toBe('200');
  expect(await send('GET ?replication')).toMatch(
    /a&amp;&lt;.*arn:minio:replication::far:copy.*<Role>?(?:<|\/>)/,
  );
  const agent = 'aws-cli/2';
  expect(await send('GET ?replication', { agent })).toMatch(
    /arn:s3d:remote:::far.*a&amp;&lt;.*arn:aws:s3:::copy/,
  );
  expect([await send('DELETE ?replication'), await send('DELETE ?replication', { agent })]).toEqual([
    '200',
    '204',
  ]);
});

test("nothing changes while MinIO's API is off", async () => {
  const api = 'off';
  expect(await put(rule(), api)).toBe('400 InvalidArgument');
  await put(rule());
  expect(await send('GET ?replication', { api })).toContain('arn:s3d:remote:::far');
  expect(await send('GET ?replication-metrics=2', { api })).toBe('501 NotImplemented');
  expect(await send('GET ?replication-check', { api })).toBe('501 NotImplemented');
  expect(await send('DELETE ?replication', { api })).toBe('204');
  const transition = '<Transition><StorageClass>STANDARD_IA</StorageClass></Transition>';
  const body = `<LifecycleConfiguration><Rule>${on}<Filter/>${transition}</Rule></LifecycleConfiguration>`;
  expect(await send('PUT ?lifecycle', { body, api })).toBe('400 MalformedXML');
});

test.each([
  [rule() + rule({ priority: 2, remote: 'other' }), '501 NotImplemented'],
  [rule({ remote: 'missing' }), '400 InvalidArgument'],
  [rule({ remote: '' }), '400 InvalidArgument'],
  [rule().replace('<Prefix></Prefix>', '<Prefix>b</Prefix>'), '400 MalformedXML'],
])('refuses rules that it would not follow: %#', async (rules, answer) => {
  expect(await put(rules)).toBe(answer);
});

test("deletions of versions replicate if a rule asks for them, but not by mc's defaults", async () => {
  const deletes = `<DeleteReplication>${on}</DeleteReplication>`;
  const others =
    `<ExistingObjectReplication>${on}</ExistingObjectReplication>` +
    `<SourceSelectionCriteria><ReplicaModifications>${on}</ReplicaModifications></SourceSelectionCriteria>`;
  const defaults = rule({ priority: 2, more: deletes + others }).replace(off, on);
  const deleting = async (): Promise<number> => (await send('GET ?replication')).split(deletes).length - 1;
  await put(rule({ more: deletes }) + defaults);
  expect(await deleting()).toBe(1);
  await put(rule({ more: deletes }) + defaults);
  expect(await deleting()).toBe(2);
  expect(await send('GET ?replication', { agent: 'aws-cli/2' })).toContain(deletes);
});

test('a rule keeps its KMS key when mc writes it back', async () => {
  const more = `<SourceSelectionCriteria><SseKmsEncryptedObjects>${on}</SseKmsEncryptedObjects></SourceSelectionCriteria>`;
  const destination =
    '<EncryptionConfiguration><ReplicaKmsKeyID>k</ReplicaKmsKeyID></EncryptionConfiguration>';
  expect([await put(rule({ more, destination })), await put(rule())]).toEqual(['200', '200']);
  expect(await send('GET ?replication')).toContain(destination);
});

test('reports need the right to read the rules, hide addresses, and show no empty queue during a backfill', async () => {
  await put(rule());
  for (const report of ['GET ?replication-metrics=2', 'GET ?replication-check'])
    expect(await send(report, { as: bob })).toBe('403 AccessDenied');
  expect(await send('GET ?replication-metrics=2')).toContain('"queued":{"curr":{"count":1,');
  const answer = await (await apps.on.send({ target: '/from?replication-check' })).text();
  expect(textOf(answer, 'Message')).toMatch(/take replicas: NoAnswer\.$/);
});

test("in the dialect minio, every client gets MinIO's form", async () => {
  apps.on = createHarness({
    backend: apps.on.backend,
    adminAccounts: [alice.accountId],
    dialect: () => dialects.minio,
  });
  expect(await put(rule())).toBe('200');
  expect(await send('GET ?replication', { agent: 'aws-cli/2' })).toContain('arn:minio:replication::far:copy');
});
