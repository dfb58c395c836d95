/** Objects under a client's key (SSE-C) between real stores, each of which has its own master key. */
import { hash, randomBytes } from 'node:crypto';
import * as aws from '@aws-sdk/client-s3';
import { expect, test } from 'vitest';
import { createVersioned, Site } from '../harness/replication/site.ts';

const Bucket = 'photos';
const filesystem = { nodes: 0, databases: 0 };
const cluster = { nodes: 3, databases: 1, rs: { data: 2, parity: 1 } };
const compressing = { extra: '[compression]\nalgorithm = "zstd"' };
const secret = { SSECustomerAlgorithm: 'AES256', SSECustomerKey: randomBytes(32).toString('base64') };
const keyed = { Bucket, ...secret, SSECustomerKeyMD5: md5Of(secret.SSECustomerKey) };
const text = (sizeBytes: number): Buffer => Buffer.alloc(sizeBytes, 'a line of text\n');
const bodies = {
  empty: text(0),
  small: text(100),
  random: randomBytes(1_500_000),
  long: text(9 * 1024 ** 2),
};

function md5Of(key: string): string {
  return hash('md5', Buffer.from(key, 'base64'), 'base64');
}

async function fill({ s3 }: Site): Promise<void> {
  for (const [Key, Body] of Object.entries(bodies))
    await s3.send(new aws.PutObjectCommand({ ...keyed, Key, Body, ContentType: 'text/plain' }));
  const source = {
    CopySource: `${Bucket}/long`,
    CopySourceSSECustomerAlgorithm: 'AES256',
    CopySourceSSECustomerKey: keyed.SSECustomerKey,
    CopySourceSSECustomerKeyMD5: keyed.SSECustomerKeyMD5,
  };
  await s3.send(new aws.CopyObjectCommand({ ...keyed, ...source, Key: 'copy' }));
  const object = { ...keyed, Key: 'parts', ChecksumAlgorithm: 'SHA256' } as const;
  const { UploadId } = await s3.send(new aws.CreateMultipartUploadCommand(object));
  const upload = { ...object, UploadId };
  const first = await s3.send(new aws.UploadPartCopyCommand({ ...upload, ...source, PartNumber: 1 }));
  const second = await s3.send(new aws.UploadPartCommand({ ...upload, PartNumber: 2, Body: bodies.random }));
  const Parts = [first.CopyPartResult!, second].map(({ ETag, ChecksumSHA256 }, at) => ({
    PartNumber: at + 1,
    ETag,
    ChecksumSHA256,
  }));
  await s3.send(new aws.CompleteMultipartUploadCommand({ ...upload, MultipartUpload: { Parts } }));
}

/** Returns all that the key shows of the objects. Any other key must show nothing. */
async function seen({ s3 }: Site): Promise<unknown[]> {
  const other = randomBytes(32).toString('base64');
  const wrong = { ...keyed, SSECustomerKey: other, SSECustomerKeyMD5: md5Of(other) };
  const { Versions = [] } = await s3.send(new aws.ListObjectVersionsCommand({ Bucket }));
  const ranges = [{ PartNumber: 2 }, { Range: `bytes=${bodies.long.length - 9}-${bodies.long.length + 9}` }];
  const found: unknown[] = [];
  for (const { Key, VersionId } of Versions) {
    for (const keys of [wrong, { Bucket }])
      await expect(s3.send(new aws.GetObjectCommand({ ...keys, Key }))).rejects.toThrow(/parameters/);
    for (const more of [{}, ...(Key === 'parts' ? ranges : [])]) {
      const request = { ...keyed, Key, VersionId, ChecksumMode: 'ENABLED', ...more } as const;
      const {
        Body,
        $metadata: _,
        ReplicationStatus: _status,
        ...head
      } = await s3.send(new aws.GetObjectCommand(request));
      found.push({ Key, ...head, content: hash('sha256', await Body!.transformToByteArray()) });
    }
  }
  return found;
}

async function expectEqualBytes(site: Site, versions: number): Promise<void> {
  expect(await site.admin('replication', 'compare', Bucket, '-sample', '100%')).toContain(
    `${versions} versions compared, ${versions} of them by their bytes: 0 differences`,
  );
}

test('a pair fails over without force, and refills an empty site', async () => {
  await using east = await Site.open({ ...filesystem, ...compressing });
  await using west = await Site.open({ ...cluster, top: 'gateways = 2' });
  await east.s3.send(new aws.CreateBucketCommand({ Bucket }));
  await east.s3.send(new aws.PutObjectCommand({ ...keyed, Key: 'from before the pairing', Body: 'old' }));
  await east.pair('east west', { there: west });
  await fill(east);
  const written = await seen(east);
  expect(written).toHaveLength(9);
  expect(await west.admin('site', 'failover')).toContain('this site has taken over');
  expect(await seen(west)).toEqual(written);
  await expectEqualBytes(east, 7);

  await east.kill();
  await west.kill();
  await west.start();
  await using rebuilt = await Site.open(filesystem);
  await west.pair('west east', { there: rebuilt });
  expect(await west.admin('site', 'failback')).toContain('both sites take writes');
  expect(await seen(rebuilt)).toEqual(written);
  await expectEqualBytes(west, 7);
});

test("a rule with the manual's key replicates them, and mends a lost copy", async () => {
  await using east = await Site.open({ ...cluster, databases: 'postgres' });
  await using west = await Site.open({ ...cluster, ...compressing, top: 'initial_dialect = "minio"' });
  for (const { s3 } of [east, west]) await createVersioned(s3, Bucket);
  await east.remote('add', { name: 'west', ...west.endpoint, keys: await west.replicationKey() });
  await east.replicate(Bucket, 'west');
  await fill(east);
  await east.admin('replication', 'status', Bucket, '-wait');
  const { VersionId } = await west.s3.send(new aws.HeadObjectCommand({ ...keyed, Key: 'parts' }));
  await west.s3.send(new aws.DeleteObjectCommand({ Bucket, Key: 'parts', VersionId }));
  await east.admin('replication', 'compare', Bucket, '-mend');
  await east.admin('replication', 'status', Bucket, '-wait');
  await west.admin('dialect', 'set', 'aws', '-yes');
  expect(await seen(west)).toEqual(await seen(east));
  await expectEqualBytes(east, 6);
});
