import type { Content } from '../http/model.ts';
import {
  answer,
  between,
  described,
  integer,
  json,
  list,
  nullable,
  object,
  ref,
  text,
  time,
  type Subject,
} from '../http/notation.ts';

const bytes: Content = { '*/*': { schema: { type: 'string', format: 'binary' } } };
const marker = described(text, 'Name after which the page starts: next_marker of the previous page.');
const nextMarker = described(nullable(text), 'Marker of the next page; null on the last one.');

const readHeaders = {
  'Range?': described(text, 'One range, such as bytes=0-99, bytes=100- or bytes=-100.'),
  'If-Range?': described(text, 'ETag or date. If the object has changed, the range is ignored.'),
  'If-Match?': text,
  'If-None-Match?': text,
  'If-Modified-Since?': text,
  'If-Unmodified-Since?': text,
};
const validators = { ETag: { schema: text }, 'Last-Modified': { schema: text } };
const whole = {
  description: 'The whole object.',
  headers: { ...validators, 'Content-Length': { schema: integer } },
};
const part = { description: 'The range.', headers: { ...whole.headers, 'Content-Range': { schema: text } } };
const unchanged = { description: 'The object has not changed.', headers: validators };

/** Buckets, their quotas and their objects. */
export const objects: Subject = {
  schemas: {
    Bucket: object({
      name: text,
      created: time,
      owner: described(text, 'ID of the account.'),
      owner_name: text,
    }),
    BucketPage: object({ buckets: list(ref('Bucket')), next_marker: nextMarker }),
    Quota: object({
      bucket: text,
      max_bytes: nullable(integer),
      max_objects: nullable(integer),
      used_bytes: integer,
      used_objects: integer,
    }),
    ObjectSummary: object({ key: text, size: integer, etag: text, modified: time, storage_class: text }),
    ObjectPage: object({
      objects: list(ref('ObjectSummary')),
      prefixes: list(text),
      next_marker: nextMarker,
    }),
    StoredObject: object({ etag: text, size: integer }),
  },
  routes: {
    'GET /buckets': {
      id: 'listBuckets',
      summary: 'Lists the buckets of all accounts, or of one.',
      query: {
        'owner?': described(text, 'ID of an account.'),
        'prefix?': text,
        'marker?': marker,
        'max_buckets?': between(1, 10_000),
      },
      answers: { 200: answer('BucketPage') },
    },
    'POST /buckets': {
      id: 'createBucket',
      summary: 'Creates a bucket.',
      query: {
        name: text,
        'owner?': described(text, "ID or email address of an account. Default: the caller's."),
      },
      answers: { 201: answer('Bucket') },
    },
    'GET /buckets/{bucket}/quota': {
      id: 'getQuota',
      summary: 'Returns the limits of a bucket and how much it stores.',
      answers: { 200: answer('Quota') },
    },
    'PUT /buckets/{bucket}/quota': {
      id: 'setQuota',
      summary: 'Replaces the limits of a bucket. At least one is needed.',
      body: json(object({ 'max_bytes?': integer, 'max_objects?': integer })),
      answers: { 200: answer('Outcome') },
    },
    'DELETE /buckets/{bucket}/quota': {
      id: 'deleteQuota',
      summary: 'Removes the limits of a bucket.',
      answers: { 200: answer('Outcome') },
    },
    'POST /buckets/{bucket}/tag-index/reset': {
      id: 'resetTagIndex',
      summary: "Makes the next listing by tag rebuild the bucket's tag index.",
      answers: { 200: answer('Outcome') },
    },
    'GET /objects/{bucket}': {
      id: 'listObjects',
      summary: 'Lists one page of objects in a bucket.',
      query: {
        'prefix?': text,
        'delimiter?': described(text, 'Groups the keys that contain it after the prefix.'),
        'marker?': marker,
        'max_keys?': between(1, 1000),
        'tag?': described(
          text,
          'Only objects with this tag, as KEY=VALUE. Put a backslash before an = in the key.',
        ),
      },
      answers: { 200: answer('ObjectPage') },
    },
    'POST /objects/{bucket}/{key}': {
      id: 'putObject',
      summary: 'Stores an object.',
      query: { 'tag?': described(list(text), 'Up to ten tags, each as KEY=VALUE.') },
      headers: { 'If-Match?': text, 'If-None-Match?': text, 'Content-MD5?': text },
      body: bytes,
      answers: { 201: answer('StoredObject') },
    },
    'GET /objects/{bucket}/{key}': {
      id: 'getObject',
      summary: 'Reads an object or a range of it.',
      headers: readHeaders,
      answers: { 200: { ...whole, content: bytes }, 206: { ...part, content: bytes }, 304: unchanged },
    },
    'HEAD /objects/{bucket}/{key}': {
      id: 'headObject',
      summary: 'Returns the headers of an object.',
      headers: readHeaders,
      answers: { 200: whole, 206: part, 304: unchanged },
    },
    'DELETE /objects/{bucket}/{key}': {
      id: 'deleteObject',
      summary: 'Deletes an object, or adds a delete marker in a bucket with versioning.',
      headers: { 'If-Match?': text },
      answers: { 204: { description: 'The object is deleted or did not exist.' } },
    },
  },
};
