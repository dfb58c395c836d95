import { Hono } from 'hono';
import { needsGrant } from '../http/key_rights.ts';
import type { AdminEnv, AdminOptions } from '../options.ts';
import { answerRestError } from '../http/rest_errors.ts';
import { backgroundRoutes } from './background_routes.ts';
import { describeStore } from './info.ts';
import { inspectRoutes } from './inspect_routes.ts';
import { uploadRoutes } from './upload_routes.ts';
import { usageRoutes } from './usage_routes.ts';

/**
 * Routes for the maintenance of a store; `openapi/maintenance.ts` lists them. They cover the buckets of all accounts, and
 * show names and sizes but no content. Those that show object keys set a subject, which puts them into the audit log.
 * They are bound by the policy of the caller's key, but not by that of a bucket: its owner can't lock the operator out.
 */
export function maintenanceRoutes(options: AdminOptions): Hono<AdminEnv> {
  const app = new Hono<AdminEnv>();
  const { maintenance } = options;
  if (maintenance === undefined) return app;

  app.get('/info', async (c) => c.json(await describeStore(options, maintenance)));
  app.get('/buckets/:bucket/usage', needsGrant('s3:ListBucket'));
  app.get('/buckets/:bucket/inspect', needsGrant('s3:ListBucket'));
  app.get('/buckets/:bucket/uploads', needsGrant('s3:ListBucketMultipartUploads'));
  app.post(
    '/buckets/:bucket/uploads/clean',
    needsGrant('s3:ListBucketMultipartUploads'),
    needsGrant('s3:AbortMultipartUpload'),
  );
  app.route('/', backgroundRoutes(options.view, maintenance));
  app.route('/', usageRoutes(options, maintenance));
  app.route('/', uploadRoutes(options, maintenance));
  app.route('/', inspectRoutes(options.view, maintenance));

  app.onError(answerRestError);
  return app;
}
