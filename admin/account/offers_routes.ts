import type { Hono } from 'hono';
import { Router } from '../http/router.ts';
import type { AdminEnv, AdminOptions } from '../options.ts';
import { CallerRights } from './caller_rights.ts';
import { offers } from './offers_api.ts';

export function offerRoutes(options: AdminOptions): Hono<AdminEnv> {
  const { backend, eventTargets = () => [], website } = options;
  const router = new Router(offers);

  router.serve('GET /account/buckets/{bucket}/event-targets', async ({ path }, c) => {
    await backend.headBucket({
      ...path,
      authorize: new CallerRights(c, options).authorize('s3:GetBucketNotification'),
    });
    return {
      targets: eventTargets().map(({ name, type }) => ({ name, type, arn: `arn:s3d:sqs::${name}:${type}` })),
    };
  });

  router.serve('GET /account/buckets/{bucket}/website-host', async ({ path }, c) => {
    const { name } = await backend.headBucket({
      ...path,
      authorize: new CallerRights(c, options).authorize('s3:GetBucketWebsite'),
    });
    const { domain = '', hosts = [] } = website ?? {};
    if (hosts.some((host) => host.toLowerCase() === name)) return { host: name };
    return { host: domain === '' ? null : `${name}.${domain}` };
  });
  return router;
}
