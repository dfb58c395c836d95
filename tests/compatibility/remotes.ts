/** What format versions 3, 5 and 6 added: replicas, a queue of replication and a tier with an alias. The store is its own remote. */
import type { DescribedTier } from '../../admin/tiers/api.ts';
import { sleep } from '../../base/time/clock.ts';
import { nameOf, sha256, text, Writer } from './contents.ts';
import { owner, type StoreClient } from './store.ts';

export const pendingObject = { bucket: 'replicated', key: 'pending' };
export const expiredObject = { bucket: 'replicas', key: 'expired' };

/** Returns the fields of a remote that leads to the store itself. Its port and its CA change with each test. */
export function ownRemote({ endpoint, ca }: StoreClient): object {
  return { endpoint, ca, access_key_id: owner.accessKeyId, secret_access_key: owner.secretAccessKey };
}

export async function fillRemotes(store: StoreClient, contents: Map<string, string>): Promise<void> {
  const writer = new Writer(store, contents);
  await store.admin('POST', '/remotes', { name: 'self', ...ownRemote(store) });
  for (const bucket of ['replicated', 'replicas']) {
    await writer.bucket(bucket);
    await writer.setting(
      bucket,
      'versioning',
      '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>',
    );
  }
  const rule =
    '<Status>Enabled</Status><Prefix></Prefix><Destination><Bucket>arn:aws:s3:::replicas</Bucket></Destination>';
  await writer.setting(
    'replicated',
    'replication',
    `<ReplicationConfiguration><Role>arn:aws:remote:::self</Role><Rule>${rule}</Rule></ReplicationConfiguration>`,
  );
  // The first copy makes the route record what its destination is recognized by.
  const sent = { bucket: 'replicated', key: 'sent' };
  const versionId = await writer.put(sent, 'has arrived');
  contents.set(nameOf({ ...sent, bucket: 'replicas', versionId }), sha256(Buffer.from('has arrived')));
  await until(
    async () =>
      (await store.send({ method: 'HEAD', ...sent })).headers['x-amz-replication-status'] === 'COMPLETED',
  );
  await store.admin('POST', '/jobs/replication/pause');
  // The route's sender ends with the job's next turn.
  await sleep(3000);
  await writer.put(pendingObject, 'waits for replication');
  await writer.put({ bucket: 'replicas', key: 'document' }, 'the newest');
  for (const identity of ['id=a-foreign-id', 'id=same.time', 'id=later&sequence=1&etag=foreign-2']) {
    const headers = { 'x-amz-s3d-replica': `${identity}&time=1600000000000` };
    await writer.put({ bucket: 'replicas', key: 'document', headers }, identity);
  }
  // An overtaken replica gets a marker that names it, like that of a lifecycle rule.
  const headers = { 'x-amz-s3d-replica': 'id=overtaken&time=1600000000000&standing=overtaken' };
  await writer.put({ ...expiredObject, headers }, 'hidden');
  await fillTier(store, contents);
}

async function fillTier(store: StoreClient, contents: Map<string, string>): Promise<void> {
  const writer = new Writer(store, contents);
  for (const bucket of ['tier', 'tiered']) await writer.bucket(bucket);
  await store.admin('POST', '/tiers', { name: 'COLD', remote: 'self', bucket: 'tier' });
  await store.admin('PUT', '/tiers/COLD/aliases/GLACIER');
  const object = { bucket: 'tiered', key: 'cold' };
  await writer.put(object, text('cold', 5000));
  const rule =
    '<Status>Enabled</Status><Filter><ObjectSizeGreaterThan>1</ObjectSizeGreaterThan></Filter><Transition><Date>2020-01-01T00:00:00Z</Date><StorageClass>GLACIER</StorageClass></Transition>';
  await writer.setting(
    'tiered',
    'lifecycle',
    `<LifecycleConfiguration><Rule>${rule}</Rule></LifecycleConfiguration>`,
  );
  await store.admin('POST', '/jobs/lifecycle/run');
  await until(
    async () => (await store.send({ method: 'HEAD', ...object })).headers['x-amz-storage-class'] === 'COLD',
  );
  await store.admin('POST', '/tiers/COLD/check');
  await until(async () => {
    const { tiers } = (await store.admin('GET', '/tiers')) as { tiers: DescribedTier[] };
    return tiers.every(({ ownership, check }) => ownership === 'own' && check.checked > 0 && !check.running);
  });
  const listed = await store.send({ method: 'GET', bucket: 'tier' });
  const stored = { bucket: 'tier', key: /<Key>([^<]+)/.exec(String(listed.body))?.[1] ?? '', versionId: '' };
  contents.set(nameOf(stored), sha256((await store.send({ method: 'GET', ...stored })).body));
}

async function until(isDone: () => Promise<boolean>): Promise<void> {
  const signal = AbortSignal.timeout(120_000);
  while (!(await isDone())) {
    signal.throwIfAborted();
    await sleep(100);
  }
}
