import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { describe, expect, it } from 'vitest';
import { BucketClient } from '../../s3/client/bucket_client.ts';
import { listVersions, type ListedVersion } from './versions.ts';

/** Lists a bucket of a server that answers with these pages. Also returns the `key-marker` of each request. */
async function list(...pages: string[]): Promise<{ versions: ListedVersion[]; markers: (string | null)[] }> {
  const markers: (string | null)[] = [];
  await using server = createServer((request, response) => {
    markers.push(new URLSearchParams(request.url?.split('?')[1]).get('key-marker'));
    const page = pages.shift() ?? '';
    response.end(
      `<ListVersionsResult><IsTruncated>${pages.length > 0}</IsTruncated>${page}</ListVersionsResult>`,
    );
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const urls = [`http://127.0.0.1:${(server.address() as AddressInfo).port}`];
  const access = { urls, ca: undefined, region: 'us-east-1', accessKeyId: 'key', secretAccessKey: 'secret' };
  const versions: ListedVersion[] = [];
  for await (const version of listVersions(new BucketClient(access, 'bucket'))) versions.push(version);
  return { versions, markers };
}

function entry(element: 'Version' | 'DeleteMarker', key: string, etag = '"1"'): string {
  const fields = `<Key>${key}</Key><VersionId>1</VersionId><LastModified>2026-01-01T00:00:00Z</LastModified>`;
  return `<${element}>${fields}<ETag>${etag}</ETag><Size>0</Size></${element}>`;
}

describe('listVersions', () => {
  it.each([
    { store: 'encodes them', encoding: '<EncodingType>url</EncodingType>', listed: 'a%2Bb+%2541' },
    { store: 'ignores encoding-type, as SeaweedFS does', encoding: '', listed: 'a+b %41' },
  ])('reads the keys of a store that $store', async ({ encoding, listed }) => {
    const first = `${encoding}${entry('Version', listed)}<NextKeyMarker>${listed}</NextKeyMarker>`;
    const { versions, markers } = await list(first, encoding);
    expect(versions.map(({ key }) => key)).toEqual(['a+b %41']);
    expect(markers).toEqual([null, 'a+b %41']);
  });

  it('recognizes a delete marker that has a size and an empty ETag, as those of MinIO do', async () => {
    const { versions } = await list(entry('DeleteMarker', 'a', '') + entry('Version', 'a'));
    expect(versions).toMatchObject([
      { isDeleteMarker: true, etag: undefined },
      { isDeleteMarker: false, etag: '"1"' },
    ]);
  });
});
