/** Requests for objects and multipart uploads. */
import { hash } from 'node:crypto';
import { crc32 } from 'node:zlib';
import { encodePath } from '../client.ts';
import type { Draft, Fields, Place, World } from '../step.ts';
import {
  anyBucket,
  anyPlace,
  anyVersion,
  cannedAcls,
  odd,
  oneOf,
  some,
  tagDocument,
  tagSets,
  withMd5,
  xml,
  type Operations,
} from './draw.ts';

const dates = ['Mon, 01 Jan 2001 00:00:00 GMT', 'Thu, 01 Jan 2099 00:00:00 GMT', odd, 'yesterday'];
const ranges = [
  'bytes=0-3',
  'bytes=2-',
  'bytes=-2',
  'bytes=1-999999',
  odd,
  'bytes=999999-',
  'bytes=3-1',
  'bytes=-0',
  'bytes=0-1,3-4',
  'lines=1-2',
];
const lockModes = ['GOVERNANCE', 'GOVERNANCE', 'COMPLIANCE', odd, 'FOREVER'];
const lockDates = ['2090-01-01T00:00:00Z', '2091-01-01T00:00:00.000Z', odd, '2001-01-01T00:00:00Z', 'soon'];
const holds = ['ON', 'OFF', odd, 'MAYBE'];
const bypass = { 'x-amz-bypass-governance-retention': ['true'] };
const metadata = {
  'content-type': ['text/plain', 'image/jpeg', 'text/html; charset=utf-8'],
  'cache-control': ['no-cache'],
  'content-disposition': ['attachment; filename="a b"'],
  'x-amz-meta-color': ['red', 'a, b', Buffer.from('grün').toString('latin1'), odd, 'x'.repeat(2100)],
};

/** Scales the chance of an option that matters only to the subject `objects`. */
function detail({ subject }: World, chance: number): number {
  return subject === 'objects' ? chance : 0;
}

function content({ random }: World): string {
  return `content ${random.below(1000)};`.repeat(
    random.chance(0.02) ? 12_000 : random.pick([0, 1, 1, 1, 2, 50]),
  );
}

function newObjectHeaders(world: World, { bucket }: Place): Fields {
  const isLocked = world.buckets.some(({ name, kind }) => name === bucket && kind === 'locked');
  const lockChance = isLocked ? 0.2 : detail(world, 0.01);
  return {
    ...some(world, 0.15, { 'x-amz-tagging': tagSets, 'x-amz-acl': cannedAcls }),
    ...some(world, detail(world, 0.15), metadata),
    ...some(world, detail(world, 0.05), {
      'content-encoding': ['gzip'],
      'content-language': ['de'],
      expires: dates,
      'x-amz-storage-class': ['STANDARD', 'REDUCED_REDUNDANCY', odd, 'STANDARD_IA', 'GLACIER', 'FAST'],
    }),
    ...some(world, detail(world, 0.01), {
      'x-amz-grant-read': ['uri="http://acs.amazonaws.com/groups/global/AllUsers"'],
      'x-amz-website-redirect-location': ['/other'],
      'x-amz-server-side-encryption': ['AES256'],
    }),
    ...some(world, lockChance / 2, { 'x-amz-object-lock-legal-hold': holds }),
    ...(world.random.chance(lockChance) &&
      some(world, 0.97, {
        'x-amz-object-lock-mode': lockModes,
        'x-amz-object-lock-retain-until-date': lockDates,
      })),
  };
}

function digests(world: World, body: string): Fields {
  const headers = some(world, 1 - detail(world, 0.7), { 'content-md5': [hash('md5', body, 'base64')] });
  if (!world.random.chance(detail(world, 0.2))) return headers;
  const summed = oneOf(world, [body, odd, 'other']);
  const crc = Buffer.alloc(4);
  crc.writeUInt32BE(crc32(summed));
  return world.random.pick<Fields>([
    { 'content-md5': hash('md5', summed, 'base64') },
    { 'x-amz-checksum-crc32': crc.toString('base64') },
    { 'x-amz-checksum-sha256': hash('sha256', summed, 'base64') },
  ]);
}

function etags({ versions }: World, { bucket, key }: Place): string[] {
  const etag =
    versions.findLast((version) => version.bucket === bucket && version.key === key && version.etag !== '')
      ?.etag ?? '"0"';
  return [etag, etag, '"1"', '*', odd, etag.replaceAll('"', ''), `"1", ${etag}`];
}

function readConditions(world: World, { prefix = '', ...place }: Place & { prefix?: string }): Fields {
  return some(world, detail(world, 0.07), {
    [`${prefix}if-match`]: etags(world, place),
    [`${prefix}if-none-match`]: etags(world, place),
    [`${prefix}if-modified-since`]: dates,
    [`${prefix}if-unmodified-since`]: dates,
  });
}

function writeConditions(world: World, place: Place): Fields {
  const isWritten = world.versions.some(({ bucket, key }) => bucket === place.bucket && key === place.key);
  return some(world, detail(world, isWritten ? 0.06 : 0.005), {
    'if-match': etags(world, place),
    'if-none-match': ['*', odd, '"1"'],
  });
}

function read(world: World, method: string): Draft {
  const { query, ...place } = anyVersion(world);
  const options = {
    partNumber: ['1', odd, '2', '0', 'x'],
    'response-content-type': ['text/csv'],
    'response-content-disposition': ['inline'],
  };
  return {
    method,
    ...place,
    query: { ...query, ...some(world, detail(world, 0.05), options) },
    headers: {
      ...readConditions(world, place),
      ...some(world, detail(world, 0.2), { range: ranges, 'x-amz-checksum-mode': ['ENABLED'] }),
    },
  };
}

function copySource(world: World): Fields {
  const {
    query: { versionId },
    ...place
  } = anyVersion(world);
  const path = encodePath(`${oneOf(world, ['', '/'])}${place.bucket}/${place.key}`);
  return {
    'x-amz-copy-source': versionId === undefined ? path : `${path}?versionId=${versionId}`,
    ...readConditions(world, { ...place, prefix: 'x-amz-copy-source-' }),
  };
}

function subresource(
  method: string,
  name: string,
  rest?: (world: World) => Partial<Draft>,
): (world: World) => Draft {
  return (world) => {
    const { query, ...place } = anyVersion(world);
    return { method, ...place, query: { ...query, [name]: '' }, ...rest?.(world) };
  };
}

function ofUpload(
  draw: (world: World, upload: World['uploads'][number]) => Draft,
): (world: World) => Draft | undefined {
  return (world) => {
    if (world.uploads.length === 0) return undefined;
    const upload = world.random.pick(world.uploads.slice(-2));
    const draft = draw(world, upload);
    const uploadId = world.random.chance(0.03) ? 'bm9uZQ' : upload.id;
    return { ...draft, bucket: upload.bucket, key: upload.key, query: { ...draft.query, uploadId } };
  };
}

export function putObject(world: World): Draft {
  const place = anyPlace(world);
  const body = place.key.endsWith('/') && world.random.chance(0.8) ? '' : content(world);
  return {
    method: 'PUT',
    ...place,
    body,
    headers: { ...newObjectHeaders(world, place), ...digests(world, body), ...writeConditions(world, place) },
  };
}

const partNumbers = { partNumber: ['1', '1', '1', '2', odd, '0', '10000', '10001'] };

export const objectOperations: Operations = {
  PutObject: [12, putObject],
  GetObject: [14, (world) => read(world, 'GET')],
  HeadObject: [6, (world) => read(world, 'HEAD')],
  PostObject: [
    2,
    (world) => ({
      method: 'POST',
      signing: 'form',
      ...anyPlace(world),
      body: content(world),
      headers: some(world, 0.15, { ...metadata, acl: cannedAcls, success_action_status: ['200', '201'] }),
    }),
  ],
  CopyObject: [
    5,
    (world) => {
      const source = copySource(world);
      const drawn = anyPlace(world);
      // A copy onto itself ends the episode, so it is rare.
      const place = source['x-amz-copy-source']?.includes(`${drawn.bucket}/${drawn.key}`)
        ? anyPlace(world)
        : drawn;
      const directives = ['COPY', 'REPLACE', 'REPLACE', odd, 'MERGE'];
      const chosen = some(world, 0.25, {
        'x-amz-metadata-directive': directives,
        'x-amz-tagging-directive': directives,
      });
      return {
        method: 'PUT',
        ...place,
        headers: { ...source, ...newObjectHeaders(world, place), ...chosen },
      };
    },
  ],
  DeleteObject: [
    5,
    (world) => ({
      method: 'DELETE',
      ...anyVersion(world),
      headers: { ...some(world, 0.2, bypass), ...some(world, 0.02, { 'x-minio-force-delete': ['true'] }) },
    }),
  ],
  DeleteObjects: [
    2,
    (world) => {
      const bucket = anyBucket(world);
      const drawn = Array.from({ length: 1 + world.random.below(3) }, () => anyVersion(world));
      const distinct = new Map(drawn.map((version) => [version.key.replace(/^\/+/, ''), version]));
      const objects = [...distinct.values()].map(({ key, query: { versionId } }) =>
        xml(
          'Object',
          xml('Key', key.replaceAll('&', '&amp;').replaceAll('<', '&lt;')),
          versionId === undefined ? '' : xml('VersionId', versionId),
        ),
      );
      // A quiet answer doesn't tell the IDs of new markers, so they couldn't be paired.
      const isQuiet =
        world.buckets.some(({ name, kind }) => name === bucket && kind === 'plain') &&
        world.random.chance(detail(world, 0.5));
      const body = xml('Delete', isQuiet ? xml('Quiet', 'true') : '', ...objects);
      return { method: 'POST', bucket, query: { delete: '' }, ...withMd5(body, some(world, 0.2, bypass)) };
    },
  ],
  Preflight: [
    1,
    (world) => ({
      method: 'OPTIONS',
      ...anyPlace(world),
      headers: { origin: 'https://app.example', 'access-control-request-method': 'PUT' },
    }),
  ],
  GetObjectAttributes: [
    1,
    subresource('GET', 'attributes', (world) => ({
      headers: some(world, 1, {
        'x-amz-object-attributes': ['ETag,ObjectSize', 'StorageClass,Checksum', 'ObjectParts', odd, 'Color'],
      }),
    })),
  ],
  GetObjectTagging: [2, subresource('GET', 'tagging')],
  PutObjectTagging: [2, subresource('PUT', 'tagging', (world) => withMd5(tagDocument(world)))],
  DeleteObjectTagging: [1, subresource('DELETE', 'tagging')],
  GetObjectAcl: [1, subresource('GET', 'acl')],
  PutObjectAcl: [
    1,
    subresource('PUT', 'acl', (world) => ({ headers: some(world, 1, { 'x-amz-acl': cannedAcls }) })),
  ],
  GetObjectRetention: [1, subresource('GET', 'retention')],
  PutObjectRetention: [
    2,
    subresource('PUT', 'retention', (world) =>
      withMd5(
        xml(
          'Retention',
          xml('Mode', oneOf(world, lockModes)),
          xml('RetainUntilDate', oneOf(world, lockDates)),
        ),
        some(world, 0.3, bypass),
      ),
    ),
  ],
  GetObjectLegalHold: [1, subresource('GET', 'legal-hold')],
  PutObjectLegalHold: [
    1,
    subresource('PUT', 'legal-hold', (world) =>
      withMd5(xml('LegalHold', xml('Status', oneOf(world, holds)))),
    ),
  ],
};

export const uploadOperations: Operations = {
  CreateMultipartUpload: [
    3,
    (world) => {
      const place = anyPlace(world);
      return { method: 'POST', ...place, query: { uploads: '' }, headers: newObjectHeaders(world, place) };
    },
  ],
  UploadPart: [
    7,
    ofUpload((world) => {
      const body = world.random.chance(detail(world, 0.02)) ? 'large'.repeat(2 ** 20) : content(world);
      return { method: 'PUT', query: some(world, 1, partNumbers), body, headers: digests(world, body) };
    }),
  ],
  UploadPartCopy: [
    2,
    ofUpload((world) => ({
      method: 'PUT',
      query: some(world, 1, partNumbers),
      headers: {
        ...copySource(world),
        ...some(world, detail(world, 0.3), { 'x-amz-copy-source-range': ranges }),
      },
    })),
  ],
  ListParts: [
    2,
    ofUpload((world, { parts }) => {
      // MinIO crashes if the marker is the last part: see the row `partMarkers`.
      const marker = parts.size === 1 && parts.has('1') ? '0' : '1';
      return {
        method: 'GET',
        query: some(world, detail(world, 0.2), {
          'max-parts': ['1', '5', odd, '-1'],
          'part-number-marker': ['0', marker, odd, 'x'],
        }),
      };
    }),
  ],
  CompleteMultipartUpload: [
    4,
    ofUpload((world, upload) => {
      const parts = [...upload.parts].sort(([a], [b]) => Number(a) - Number(b));
      if (world.random.chance(0.05)) parts.unshift(['3', '"0"']);
      const list = parts.map(([number, etag]) => xml('Part', xml('PartNumber', number), xml('ETag', etag)));
      return {
        method: 'POST',
        body: xml('CompleteMultipartUpload', ...list),
        headers: writeConditions(world, upload),
      };
    }),
  ],
  AbortMultipartUpload: [1, ofUpload(() => ({ method: 'DELETE' }))],
};
