/** Multipart uploads. */
import { hash } from 'node:crypto';
import type { Bucket } from './bucket.ts';
import {
  document,
  empty,
  etagOf,
  fields,
  group,
  refuse,
  texts,
  type Call,
  type StandInAnswer,
} from './wire.ts';
import { attributesOf, commit } from './writes.ts';

const minPartBytes = 5 * 1024 ** 2;

export function createUpload(bucket: Bucket, call: Call): StandInAnswer {
  const attributes = attributesOf(bucket, call);
  if (typeof attributes === 'string') return refuse(attributes);
  const id = bucket.newId();
  bucket.uploads.set(id, { key: call.key, startMs: bucket.clock(), attributes, parts: new Map() });
  return document('InitiateMultipartUploadResult', fields({ UploadId: id }));
}

export function listUploads(bucket: Bucket, { query }: Call): StandInAnswer {
  const prefix = query.get('prefix') ?? '';
  const uploads = [...bucket.uploads]
    .filter(([, { key }]) =>
      prefix !== '' && bucket.has('takesPrefixForKey') ? key === prefix : key.startsWith(prefix),
    )
    .map(([id, { key }]) => group('Upload', { Key: key, UploadId: id }));
  return document('ListMultipartUploadsResult', fields({ IsTruncated: false }) + uploads.join(''));
}

export function continueUpload(bucket: Bucket, call: Call): StandInAnswer {
  const id = call.query.get('uploadId') ?? '';
  const upload = bucket.uploads.get(id);
  if (upload?.key !== call.key) return answerUnknown(bucket, call);
  if (call.method === 'PUT') {
    const etag = etagOf(call.body);
    upload.parts.set(Number(call.query.get('partNumber')), { body: Buffer.from(call.body), etag });
    return empty(200, { etag });
  }
  if (call.method === 'DELETE') {
    bucket.uploads.delete(id);
    return empty(204);
  }
  if (call.method !== 'POST') throw new Error("the stand-in doesn't list parts");
  const parts = texts(call.body, 'PartNumber').flatMap((number) => upload.parts.get(Number(number)) ?? []);
  const digests = parts.map(({ etag }) => etag.slice(1, -1)).join('');
  if (digests !== texts(call.body, 'ETag').join('').replaceAll('"', '')) return refuse('400 InvalidPart');
  const partSizes = parts.map(({ body }) => body.length);
  if (!bucket.has('acceptsSmallParts') && partSizes.slice(0, -1).some((size) => size < minPartBytes))
    return refuse('400 EntityTooSmall');
  const etag = `"${hash('md5', Buffer.from(digests, 'hex'))}-${parts.length}"`;
  const body = Buffer.concat(parts.map((part) => part.body));
  const answer = commit(bucket, call, {
    ...upload.attributes,
    body,
    etag,
    partSizes,
    uploadId: id,
    ...(bucket.has('datesUploadsByStart') && { timeMs: upload.startMs }),
  });
  if (answer.status !== 200) return answer;
  bucket.uploads.delete(id);
  return document('CompleteMultipartUploadResult', fields({ ETag: etag }), answer.headers);
}

function answerUnknown(bucket: Bucket, { method, key, query }: Call): StandInAnswer {
  if (method === 'DELETE' && bucket.has('abortsUnknownUploads')) return empty(204);
  const current = bucket.find(key);
  if (method === 'POST' && bucket.has('completesAgain') && current?.uploadId === query.get('uploadId'))
    return document('CompleteMultipartUploadResult', fields({ ETag: current.etag }));
  return refuse('404 NoSuchUpload');
}
