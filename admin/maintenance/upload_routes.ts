import { Hono } from 'hono';
import { z } from 'zod';
import type { InspectedUpload } from '../../backend/engine/inspector.ts';
import { BackendError } from '../../backend/errors.ts';
import { given } from '../../base/given.ts';
import { readJson } from '../http/request_body.ts';
import type { AdminEnv, AdminOptions } from '../options.ts';
import { checkQuery } from '../http/rest_query.ts';
import { readMarker, writeMarker } from './markers.ts';
import type { Maintenance } from './ports.ts';

/** Each upload costs reads of up to 10,000 parts, and its abort a commit. */
const maxUploads = 100;

const cleaning = z.strictObject({
  older_than_s: z.number().min(1),
  prefix: z.string().optional(),
  marker: z.string().optional(),
  dry_run: z.boolean().default(false),
});

/** Routes for unfinished multipart uploads. Each request handles one page. */
export function uploadRoutes({ backend }: AdminOptions, { inspector }: Maintenance): Hono<AdminEnv> {
  const app = new Hono<AdminEnv>();
  const readPage = async (
    bucket: string,
    { prefix = '', marker }: { readonly prefix?: string | undefined; readonly marker?: string | undefined },
  ): Promise<{ readonly uploads: readonly InspectedUpload[]; readonly next: string | null }> => {
    const { key: keyMarker, id: uploadIdMarker } = readMarker(marker);
    const page = await inspector.uploads({
      bucket,
      prefix,
      maxUploads,
      ...given({ keyMarker, uploadIdMarker }),
    });
    return {
      uploads: page.uploads,
      next: writeMarker({ key: page.nextKeyMarker, id: page.nextUploadIdMarker }),
    };
  };

  app.get('/buckets/:bucket/uploads', async (c) => {
    checkQuery(c, ['prefix', 'marker']);
    c.set('subject', { prefix: c.req.query('prefix') ?? '' });
    const { uploads, next } = await readPage(c.req.param('bucket'), c.req.query());
    return c.json({ uploads: uploads.map(describeUpload), next_marker: next });
  });

  app.post('/buckets/:bucket/uploads/clean', async (c) => {
    const request = cleaning.parse(await readJson(c));
    const bucket = c.req.param('bucket');
    const { uploads, next } = await readPage(bucket, request);
    const aborted: InspectedUpload[] = [];
    const keys: string[] = [];
    // Set first, so that the audit log also has what was aborted before a failure.
    c.set('subject', { ...request, keys });
    for (const upload of uploads.filter(({ idleMs }) => idleMs >= request.older_than_s * 1000)) {
      const { key, uploadId } = upload;
      try {
        if (!request.dry_run)
          await backend.abortMultipartUpload({ bucket, key, uploadId, authorize: () => undefined });
        aborted.push(upload);
        keys.push(key);
      } catch (error) {
        // Its client has completed or aborted it meanwhile.
        if (!(error instanceof BackendError && error.code === 'NoSuchUpload')) throw error;
      }
    }
    return c.json({ uploads: aborted.map(describeUpload), next_marker: next });
  });
  return app;
}

function describeUpload(upload: InspectedUpload): object {
  return {
    key: upload.key,
    upload_id: upload.uploadId,
    initiator: upload.initiator.id,
    started: new Date(upload.initiatedMs).toISOString(),
    last_active: new Date(upload.activeMs).toISOString(),
    idle_s: Math.floor(upload.idleMs / 1000),
    parts: upload.parts,
    bytes: upload.sizeBytes,
  };
}
