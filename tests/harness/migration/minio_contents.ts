/** Fills a MinIO with every kind of object that it stores in another way. */
import { createCipheriv, hash } from 'node:crypto';
import type { MinioOnDisks } from './minio_on_disks.ts';

const mebibyte = 1024 ** 2;

export const minioKmsKey = `old-key:${Buffer.alloc(32, 7).toString('base64')}`;

/** Makes MinIO compress keys that end in `.txt`. */
export const compressingEnv = {
  MINIO_COMPRESSION_ENABLE: 'on',
  MINIO_COMPRESSION_ALLOW_ENCRYPTION: 'on',
  MINIO_COMPRESSION_EXTENSIONS: '.txt',
  MINIO_COMPRESSION_MIME_TYPES: 'text/compress-me',
};

const oddKeys = [
  ...[
    'a b+c%20d',
    'ünï/çödé/😀',
    'ünï/çödé/\uff5e',
    'q"<&>\'',
    'tab\tbed',
    '.dot/..more',
    'dir/',
    'dir/in',
    'dir-x',
    'dir.x/y',
  ],
  ...[
    'only/slash/',
    'named/xl.meta/x',
    'named/part.1',
    'named/0b1c2d3e-0000-4000-8000-123456789abc',
    'x'.repeat(255),
  ],
];

/** Returns bytes that don't compress, the same for each size. */
export function noise(sizeBytes: number): Buffer {
  const key = hash('sha256', String(sizeBytes), 'buffer');
  return createCipheriv('aes-256-ctr', key, Buffer.alloc(16)).update(Buffer.alloc(sizeBytes));
}

/** Returns bytes with short and long repetitions, and with a stretch that has none. */
function prose(sizeBytes: number): Buffer {
  const lines = Array.from(
    { length: 9000 },
    (_, at) => `line ${(at * at) % 1013} ${'ab'.repeat(at % 97 === 0 ? at : at % 7)}\n`,
  );
  const bytes = Buffer.alloc(
    sizeBytes,
    Buffer.concat([Buffer.from(lines.join('')), noise(70_001), Buffer.alloc(90_000)]),
  );
  if (sizeBytes > 4 * mebibyte) noise(2 * mebibyte).copy(bytes, mebibyte);
  return bytes;
}

/**
 * Creates the buckets `plain`, `versioned` and `locked`. With `isEncrypted`, which needs `MINIO_KMS_SECRET_KEY`, also `secret`.
 * MinIO's listing may hide the key `plain/large/hidden`.
 */
export async function fillMinio(
  minio: Pick<MinioOnDisks, 'client' | 'upload'>,
  { isEncrypted = false } = {},
): Promise<void> {
  const { client } = minio;
  const put = (
    path: string,
    body: Buffer | string,
    headers: Record<string, string> = {},
  ): ReturnType<typeof client.ok> => {
    const [bucket = '', ...key] = path.split('/');
    return client.ok('PUT', { bucket, key: key.join('/'), body, headers });
  };
  const configure = (bucket: string, subresource: string, body: string): Promise<unknown> =>
    client.ok('PUT', { bucket, query: { [subresource]: '' }, body });
  const versioning = (status: string): Promise<unknown> =>
    configure(
      'versioned',
      'versioning',
      `<VersioningConfiguration><Status>${status}</Status></VersioningConfiguration>`,
    );

  await client.ok('PUT', { bucket: 'plain' });
  for (const size of [0, 1, 17, 31, 32, 50, 9000, 100_003, mebibyte])
    await put(`plain/size/${size}`, noise(size));
  await put('plain/large', noise(2 * mebibyte + 12_345));
  await put('plain/large/hidden', 'below an object');
  for (const key of oddKeys) await put(`plain/${key}`, key.endsWith('/') ? '' : key);
  await put('plain/described', 'described', {
    ...{ 'content-type': 'text/x-test', 'cache-control': 'max-age=5', 'content-language': 'de' },
    ...{ 'content-disposition': 'inline', expires: 'Wed, 21 Oct 2037 07:28:00 GMT' },
    ...{ 'x-amz-meta-colour': 'deep blue', 'x-amz-tagging': 'a=1&b%20c=d%2Be' },
    ...{
      'x-amz-storage-class': 'REDUCED_REDUNDANCY',
      'x-amz-checksum-sha256': hash('sha256', 'described', 'base64'),
    },
  });
  await put('plain/small.txt', prose(20_000));
  await put('plain/indexed.txt', prose(9 * mebibyte));
  await minio.upload({ bucket: 'plain', key: 'parts' }, [noise(5 * mebibyte + 1), noise(777)]);
  await minio.upload({ bucket: 'plain', key: 'parts.txt' }, [prose(5 * mebibyte + 1), prose(70_000)]);
  await configure(
    'plain',
    'tagging',
    '<Tagging><TagSet><Tag><Key>team</Key><Value>red</Value></Tag></TagSet></Tagging>',
  );
  const rule =
    '<ID>old</ID><Status>Enabled</Status><Filter><Prefix>tmp/</Prefix></Filter><Expiration><Days>9</Days></Expiration>';
  await configure(
    'plain',
    'lifecycle',
    `<LifecycleConfiguration><Rule>${rule}</Rule></LifecycleConfiguration>`,
  );
  const statement = {
    Effect: 'Allow',
    Principal: { AWS: ['*'] },
    Action: ['s3:GetObject'],
    Resource: ['arn:aws:s3:::plain/dir/*'],
  };
  await configure('plain', 'policy', JSON.stringify({ Version: '2012-10-17', Statement: [statement] }));

  await client.ok('PUT', { bucket: 'versioned' });
  await put('versioned/history', 'before versioning');
  await put('versioned/suspended', 'replaced');
  await versioning('Enabled');
  for (const size of [5, 12_000, 300_000, 13_000]) await put('versioned/history', noise(size));
  await client.ok('DELETE', { bucket: 'versioned', key: 'history' });
  await put('versioned/history', 'back again');
  await put('versioned/suspended', 'kept');
  await put('versioned/gone/deleted', 'deleted');
  await client.ok('DELETE', { bucket: 'versioned', key: 'gone/deleted' });
  await versioning('Suspended');
  await put('versioned/suspended', 'the newest is null');
  await versioning('Enabled');

  await client.ok('PUT', { bucket: 'locked', headers: { 'x-amz-bucket-object-lock-enabled': 'true' } });
  await put('locked/held', 'held', { 'x-amz-object-lock-legal-hold': 'ON' });
  await put('locked/retained', 'retained', {
    'x-amz-object-lock-mode': 'COMPLIANCE',
    'x-amz-object-lock-retain-until-date': '2090-01-02T03:04:05Z',
  });

  if (!isEncrypted) return;
  await client.ok('PUT', { bucket: 'secret' });
  const sse = { 'x-amz-server-side-encryption': 'AES256' };
  const kms = {
    'x-amz-server-side-encryption': 'aws:kms',
    'x-amz-server-side-encryption-aws-kms-key-id': 'old-key',
    'x-amz-server-side-encryption-context': Buffer.from('{"z":"1","a":"<2>"}').toString('base64'),
  };
  for (const size of [0, 5, 65_536, mebibyte + 9]) await put(`secret/size/${size}`, noise(size), sse);
  for (const key of ['q"<&>\'\t\u2028é', 'dir/']) await put(`secret/${key}`, '', sse);
  await put('secret/kms', 'kms', { ...kms, 'x-amz-checksum-sha1': hash('sha1', 'kms', 'base64') });
  await put('secret/indexed.txt', prose(9 * mebibyte), sse);
  await minio.upload({ bucket: 'secret', key: 'parts', headers: kms }, [noise(5 * mebibyte + 1), noise(777)]);
}
