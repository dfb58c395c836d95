import { Readable } from 'node:stream';
import { Hono, type Context } from 'hono';
import type { ContentfulStatusCode } from 'hono/utils/http-status';
import { AuthError } from '../auth/errors.ts';
import { checkFraming } from '../auth/framing.ts';
import type { BucketInfo, ObjectHead } from '../backend/backend.ts';
import { BackendError, type BackendErrorCode } from '../backend/errors.ts';
import { RequestHeaders } from '../s3/http/headers.ts';
import { headerValue } from '../s3/request/header_text.ts';
import type { AdminEnv, AdminOptions } from './options.ts';
import { verifiedBody } from './request_body.ts';
import { ownBucket } from './authenticate.ts';

/**
 * Returns the routes of the plain REST API, for scripts that don't speak S3. Content of objects is sent as raw bytes,
 * everything else as JSON.
 */
export function objectRoutes(options: AdminOptions): Hono<AdminEnv> {
  const { backend, region } = options;
  const app = new Hono<AdminEnv>();

  app.get('/buckets', async (c) => {
    const page = await backend.listBuckets({ owner: c.var.owner, maxBuckets: 10_000 });
    return c.json({
      buckets: page.buckets.map((bucket) => ({
        name: bucket.name,
        created: new Date(bucket.createdMs).toISOString(),
      })),
    });
  });

  app.post('/buckets', async (c) => {
    const bucket = c.req.query('name');
    if (bucket === undefined)
      return c.json({ error: 'InvalidArgument', message: 'expected ?name=BUCKET' }, 400);
    c.set('subject', { bucket });
    const info = await backend.createBucket({ bucket, owner: c.var.owner, region });
    return c.json({ name: info.name }, 201);
  });

  app.post('/objects/:bucket/:key{.+}', async (c) => {
    checkFraming(RequestHeaders.fromWeb(c.req.raw.headers).map, c.var.payload);
    const type = c.req.header('content-type');
    const header = c.var.payload.kind === 'chunked' ? 'X-Amz-Decoded-Content-Length' : 'Content-Length';
    const length = c.req.header(header);
    if (length === undefined) {
      return c.json({ error: 'MissingContentLength', message: `expected the header ${header}` }, 411);
    }
    // The signature is verified while the body is read, so a body that doesn't match it never becomes an object.
    const stream = verifiedBody(c);
    const written = await backend.putObject({
      ...target(c),
      owner: c.var.owner,
      metadata: { system: type === undefined ? {} : { contentType: type }, user: {} },
      body: { stream, sizeBytes: Number(length) },
    });
    return c.json({ etag: written.etag, size: written.sizeBytes }, 201);
  });

  app.get('/objects/:bucket/:key{.+}', async (c) => {
    // Hono also calls this handler for HEAD and then drops the body, so the object must not be opened for HEAD.
    if (c.req.method === 'HEAD') {
      return c.body(null, 200, headersOf(await backend.headObject(target(c))));
    }
    const found = await backend.getObject(target(c));
    try {
      return c.body(webStream(found.body), 200, headersOf(found));
    } catch (error) {
      await found.body[Symbol.asyncIterator]().return?.();
      throw error;
    }
  });

  app.delete('/objects/:bucket/:key{.+}', async (c) => {
    await backend.deleteObject(target(c));
    return c.body(null, 204);
  });

  app.onError((error, c) => {
    if (error instanceof AuthError) return c.json({ error: error.code, message: error.message }, 400);
    if (!(error instanceof BackendError)) throw error;
    return c.json({ error: error.code, message: error.message }, statusOf(error.code));
  });
  return app;
}

function headersOf(object: ObjectHead): Record<string, string> {
  return {
    'Content-Length': String(object.sizeBytes),
    'Content-Type': headerValue(object.metadata.system.contentType ?? 'application/octet-stream'),
    ETag: `"${object.etag}"`,
    'Last-Modified': new Date(object.lastModifiedMs).toUTCString(),
    // An object's author must not be able to run code in the browser of an administrator who opens the object.
    'Content-Disposition': 'attachment',
    'Content-Security-Policy': 'sandbox',
    'X-Content-Type-Options': 'nosniff',
  };
}

function webStream(body: AsyncIterable<Uint8Array>): ReadableStream {
  return Readable.toWeb(Readable.from(body, { objectMode: false })) as ReadableStream;
}

function target(c: Context<AdminEnv>): {
  bucket: string;
  key: string;
  authorize: (bucket: BucketInfo) => void;
} {
  const owner = c.var.owner;
  return {
    bucket: c.req.param('bucket') ?? '',
    key: c.req.param('key') ?? '',
    authorize: (bucket) => ownBucket(owner, bucket),
  };
}

function statusOf(code: BackendErrorCode): ContentfulStatusCode {
  switch (code) {
    case 'AccessDenied':
      return 403;
    case 'NoSuchBucket':
    case 'NoSuchKey':
    case 'NoSuchUpload':
    case 'NoSuchVersion':
      return 404;
    case 'BucketAlreadyExists':
    case 'BucketAlreadyOwnedByYou':
    case 'BucketNotEmpty':
    case 'OperationAborted':
    case 'ConditionalRequestConflict':
      return 409;
    case 'PreconditionFailed':
      return 412;
    case 'InternalError':
      return 500;
    case 'NotImplemented':
      return 501;
    case 'ServiceUnavailable':
    case 'SlowDown':
      return 503;
    default:
      return 400;
  }
}
