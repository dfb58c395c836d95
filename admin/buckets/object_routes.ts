import type { Context, Hono } from 'hono';
import type { ObjectSummary } from '../../backend/backend.ts';
import { BackendError } from '../../backend/errors.ts';
import { S3Error } from '../../s3/errors.ts';
import type { Call } from '../../s3/exchange.ts';
import type { Reply } from '../../s3/http/reply.ts';
import { deleteObject } from '../../s3/operations/objects/delete_object.ts';
import { getObject } from '../../s3/operations/objects/get_object.ts';
import { headObject } from '../../s3/operations/objects/head_object.ts';
import { askedPage, listObjectsV2 } from '../../s3/operations/objects/list_objects_v2.ts';
import { putObject, storeObject } from '../../s3/operations/objects/put_object.ts';
import { defaultContentType } from '../../s3/request/metadata.ts';
import { objectBody } from '../../s3/request/object_body.ts';
import { tagFilterHeaders } from '../../s3/request/tag_filter.ts';
import { checkedTags, maxObjectTags } from '../../s3/request/tags.ts';
import { isSubresource } from '../../s3/routes.ts';
import type { AdminEnv, AdminOptions } from '../options.ts';
import { Router } from '../http/router.ts';
import { answerByS3, jsonReply } from '../http/s3_entrance.ts';
import { invalidParameter } from '../http/validation.ts';
import { objects as api, type ObjectPage, type StoredObject } from './api.ts';

/** Headers of S3's answer to a read that are passed on. Others would let a cache keep the content, or a client decode it. */
const passedHeader = /^(?:x-amz-|(?:accept-ranges|content-(?:length|range|type)|etag|last-modified)$)/;

/**
 * Returns the routes of the plain REST API, for scripts that don't speak S3. Content of objects is sent as raw bytes,
 * everything else as JSON. Each route runs an operation of S3, and only changes the format of its request and answer.
 */
export function objectRoutes(options: AdminOptions): Hono<AdminEnv> {
  const router = new Router(api);

  router.serveRaw(
    'GET /objects/{bucket}',
    ({ path, query: { prefix, delimiter, marker, max_keys: maxKeys } }, c) => {
      return answerByS3(c, options, {
        method: 'GET',
        ...path,
        query: {
          'list-type': '2',
          prefix,
          delimiter,
          'start-after': marker,
          'max-keys': maxKeys?.toString(),
        },
        headers: tagsAsHeader(c, 'x-s3d-tag-filter'),
        operation: { name: listObjectsV2.name, handle: list },
      });
    },
  );

  router.serveRaw('POST /objects/{bucket}/{key}', (_, c) =>
    answerByS3(c, options, {
      method: 'PUT',
      ...objectOf(c),
      headers: tagsAsHeader(c, 'x-amz-tagging'),
      operation: { name: putObject.name, handle: store },
    }),
  );

  router.serveRaw('GET /objects/{bucket}/{key}', (_, c) => {
    // Hono also calls this handler for HEAD.
    const { method } = c.req;
    const { name, handle } = method === 'HEAD' ? headObject : getObject;
    const operation = { name, handle: async (call: Call) => asDownload(await handle(call)) };
    return answerByS3(c, options, { method, ...objectOf(c), operation });
  });

  router.serveRaw('DELETE /objects/{bucket}/{key}', (_, c) =>
    answerByS3(c, options, { method: 'DELETE', ...objectOf(c), operation: deleteObject }),
  );
  return router;
}

async function list(call: Call): Promise<Reply> {
  const { objects, prefixes, next = null } = await askedPage(call);
  const page: ObjectPage = { objects: objects.map(describeObject), prefixes, next_marker: next };
  return jsonReply(200, page, tagFilterHeaders(call));
}

async function store(call: Call): Promise<Reply> {
  // Ignoring it would replace the object with the empty body of a copy.
  if (call.headers.has('x-amz-copy-source')) {
    throw new S3Error('NotImplemented', 'objects can be copied only through S3');
  }
  const body = objectBody(call);
  const { etag, headers } = await storeObject(call, () => body);
  return jsonReply(201, { etag, size: body.sizeBytes } satisfies StoredObject, headers);
}

function describeObject(object: ObjectSummary): ObjectPage['objects'][number] {
  return {
    key: object.key,
    size: object.sizeBytes,
    etag: object.etag,
    modified: new Date(object.lastModifiedMs).toISOString(),
    storage_class: object.storageClass,
  };
}

function asDownload(reply: Reply): Reply {
  const headers = Object.fromEntries(
    Object.entries(reply.headers).filter(([name]) => passedHeader.test(name)),
  );
  if (headers['content-type'] === defaultContentType) headers['content-type'] = 'application/octet-stream';
  // An object's author must not be able to run code in the browser of an administrator who opens the object.
  headers['content-disposition'] = 'attachment';
  headers['content-security-policy'] = 'sandbox';
  headers['x-content-type-options'] = 'nosniff';
  return { ...reply, headers };
}

/**
 * Converts the parameters `tag=KEY=VALUE` into the header in which S3 expects them. An `=` in the key is written `\=`; tags
 * can't contain backslashes.
 */
function tagsAsHeader(c: Context<AdminEnv>, header: string): Record<string, string> {
  const pairs = c.req.queries('tag')?.map((text): [string, string] => {
    const at = text.search(/(?<!\\)=/);
    if (at < 0) throw invalidParameter('tag', 'expected KEY=VALUE');
    return [text.slice(0, at).replaceAll('\\=', '='), text.slice(at + 1)];
  });
  if (pairs === undefined) return {};
  const tags = checkedTags(pairs, maxObjectTags);
  if (c.req.header(header) !== undefined) throw invalidParameter('tag', `expected either this or ${header}`);
  return { [header]: [...tags].map((tag) => tag.map(encodeURIComponent).join('=')).join('&') };
}

function objectOf(c: Context<AdminEnv>): { readonly bucket: string; readonly key: string } {
  // If it were ignored, a request for a version or for the tags would read, replace or delete the object.
  const subresource = Object.keys(c.req.query()).find(isSubresource);
  if (subresource !== undefined) {
    const what = /^version/i.test(subresource) ? 'versions' : `'${subresource.slice(0, 64)}'`;
    throw new BackendError('NotImplemented', `${what} can be reached only through S3`);
  }
  return { bucket: c.req.param('bucket') ?? '', key: c.req.param('key') ?? '' };
}
