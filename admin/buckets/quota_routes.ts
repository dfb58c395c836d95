import { given } from '../../base/given.ts';
import { Hono, type Context } from 'hono';
import { z } from 'zod';
import { quotaOf, quotaText } from '../../backend/quotas/quota.ts';
import type { AdminEnv, AdminOptions } from '../options.ts';
import { readJson } from '../http/request_body.ts';
import { answerRestError } from '../http/rest_errors.ts';

const amount = z.int().min(0);
const quota = z
  .strictObject({ max_bytes: amount.optional(), max_objects: amount.optional() })
  .refine((body) => body.max_bytes !== undefined || body.max_objects !== undefined, {
    error: 'expected max_bytes, max_objects or both',
  });

/**
 * `GET`, `PUT` and `DELETE /buckets/:bucket/quota`: the limits of a bucket and how much it stores. The routes work for
 * buckets of all accounts, because quotas are set by the operator and not by the bucket's owner.
 */
export function quotaRoutes(options: AdminOptions): Hono<AdminEnv> {
  const { backend } = options;
  const app = new Hono<AdminEnv>();
  const authorize = (): void => undefined;

  app.get('/buckets/:bucket/quota', async (c) => {
    const bucket = await backend.headBucket({ bucket: nameOf(c), authorize });
    const setting = bucket.settings.get('quota');
    const { maxBytes, maxObjects } = setting === undefined ? {} : quotaOf(setting);
    const used = (await options.usages()).find((usage) => usage.bucket === bucket.name);
    return c.json({
      bucket: bucket.name,
      max_bytes: maxBytes ?? null,
      max_objects: maxObjects ?? null,
      used_bytes: used?.bytes ?? 0,
      used_objects: used?.versions ?? 0,
    });
  });

  app.put('/buckets/:bucket/quota', async (c) => {
    const { max_bytes: maxBytes, max_objects: maxObjects } = quota.parse(await readJson(c));
    const text = quotaText({
      ...given({ maxBytes, maxObjects }),
    });
    await backend.updateBucketSettings({ bucket: nameOf(c), authorize, change: () => ({ quota: text }) });
    return c.json({ status: 'ok' });
  });

  app.delete('/buckets/:bucket/quota', async (c) => {
    await backend.updateBucketSettings({
      bucket: nameOf(c),
      authorize,
      change: () => ({ quota: undefined }),
    });
    return c.json({ status: 'ok' });
  });

  app.onError(answerRestError);
  return app;
}

function nameOf(c: Context<AdminEnv>): string {
  return c.req.param('bucket') ?? '';
}
