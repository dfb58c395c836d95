/** What format version 3 added: replicas, a queue of replication and a tier. The store is its own remote. */
import { sleep } from '../../base/time/clock.ts';
import { nameOf, sha256, text, Writer } from './contents.ts';
import { owner, type StoreClient } from './store.ts';

export const pendingObject = { bucket: 'replicated', key: 'pending' };

/** Returns the fields of a remote that leads to the store itself. Its port and its CA change with each test. */
export function ownRemote({ endpoint, ca }: StoreClient): object {
  return { endpoint, ca, access_key_id: owner.accessKeyId, secret_access_key: owner.secretAccessKey };
}

export async function fillRemotes(store: StoreClient, contents: Map<string, string>): Promise<void> {
  const writer = new Writer(store, contents);
  await store.admin('POST', '/remotes', { name: 'self', ...ownRemote(store) });
  await store.admin('POST', '/jobs/replication/pause');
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
    `<ReplicationConfiguration><Role>arn:s3d:remote:::self</Role><Rule>${rule}</Rule></ReplicationConfiguration>`,
  );
  await writer.put(pendingObject, 'waits for replication');
  await writer.put({ bucket: 'replicas', key: 'document' }, 'the newest');
  for (const identity of ['id=a-foreign-id', 'id=same.time', 'id=later&sequence=1&etag=foreign-2']) {
    const headers = { 'x-amz-s3d-replica': `${identity}&time=1600000000000` };
    await writer.put({ bucket: 'replicas', key: 'document', headers }, identity);
  }
  await fillTier(store, contents);
}

async function fillTier(store: StoreClient, contents: Map<string, string>): Promise<void> {
  const writer = new Writer(store, contents);
  for (const bucket of ['tier', 'tiered']) await writer.bucket(bucket);
  await store.admin('POST', '/tiers', { name: 'COLD', remote: 'self', bucket: 'tier' });
  const object = { bucket: 'tiered', key: 'cold' };
  await writer.put(object, text('cold', 5000));
  const rule =
    '<Status>Enabled</Status><Filter><ObjectSizeGreaterThan>1</ObjectSizeGreaterThan></Filter><Transition><Date>2020-01-01T00:00:00Z</Date><StorageClass>COLD</StorageClass></Transition>';
  await writer.setting(
    'tiered',
    'lifecycle',
    `<LifecycleConfiguration><Rule>${rule}</Rule></LifecycleConfiguration>`,
  );
  await store.admin('POST', '/jobs/lifecycle/run');
  const signal = AbortSignal.timeout(120_000);
  while ((await store.send({ method: 'HEAD', ...object })).headers['x-amz-storage-class'] !== 'COLD') {
    signal.throwIfAborted();
    await sleep(100);
  }
  const listed = await store.send({ method: 'GET', bucket: 'tier' });
  const stored = { bucket: 'tier', key: /<Key>([^<]+)/.exec(String(listed.body))?.[1] ?? '', versionId: '' };
  contents.set(nameOf(stored), sha256((await store.send({ method: 'GET', ...stored })).body));
}
