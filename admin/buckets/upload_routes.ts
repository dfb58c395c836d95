import type { Hono } from 'hono';
import type { InspectedUpload } from '../../backend/engine/inspector.ts';
import { BackendError } from '../../backend/errors.ts';
import { given } from '../../base/given.ts';
import { Router } from '../http/router.ts';
import type { AdminEnv, AdminOptions } from '../options.ts';
import { usage, type UnfinishedUpload } from './api.ts';
import { readMarker, writeMarker } from './markers.ts';

/** Each upload costs reads of up to 10,000 parts, and its abort a commit. */
const maxUploads = 100;

/** Routes for unfinished multipart uploads. Each request handles one page. */
export function uploadRoutes({ backend, maintenance }: AdminOptions): Hono<AdminEnv> {
  const router = new Router(usage);
  if (maintenance === undefined) return router;

  const readPage = async (
    bucket: string,
    { prefix = '', marker }: { readonly prefix?: string | undefined; readonly marker?: string | undefined },
  ): Promise<{ readonly uploads: readonly InspectedUpload[]; readonly next: string | null }> => {
    const { key: keyMarker, id: uploadIdMarker } = readMarker(marker);
    const page = await maintenance.inspector.uploads({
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

  router.serve('GET /buckets/{bucket}/uploads', async ({ path, query }, c) => {
    c.set('subject', { prefix: query.prefix });
    const { uploads, next } = await readPage(path.bucket, query);
    return { uploads: uploads.map(describeUpload), next_marker: next };
  });

  router.serve('POST /buckets/{bucket}/uploads/clean', async ({ path: { bucket }, body: request }, c) => {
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
    return { uploads: aborted.map(describeUpload), next_marker: next };
  });
  return router;
}

function describeUpload(upload: InspectedUpload): UnfinishedUpload {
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
