import type { Hono } from 'hono';
import type { Authorize } from '../../backend/backend.ts';
import { prefixesOf } from '../../backend/lifecycle/due.ts';
import { decodeLifecycle } from '../../backend/lifecycle/rules.ts';
import { readLifecycleConfiguration } from '../../s3/lifecycle/read_configuration.ts';
import { lifecycle, takesMinioRules } from '../../s3/settings/lifecycle.ts';
import { readDocument } from '../../s3/xml/documents.ts';
import { Router } from '../http/router.ts';
import type { AdminEnv, AdminOptions } from '../options.ts';
import { CallerRights } from './caller_rights.ts';
import { lifecyclePreview } from './lifecycle_api.ts';
import { dialects } from '../../base/dialect/dialect.ts';

/** The route that tells what lifecycle rules would delete, to callers who could work it out from listings and tags. */
export function lifecycleRoutes(options: AdminOptions): Hono<AdminEnv> {
  const router = new Router(lifecyclePreview);
  router.serve('POST /account/buckets/{bucket}/lifecycle-preview', async ({ path, body }, c) => {
    const rights = new CallerRights(c, options);
    const document = readDocument(Buffer.from(body.configuration), lifecycle.document);
    // The rights depend on the rules, and are checked below.
    const found = await options.backend.headBucket({ bucket: path.bucket, authorize: () => undefined });
    const isMinio = takesMinioRules(found, c.var.dialect ?? dialects.aws);
    const rules = decodeLifecycle(readLifecycleConfiguration(document, { isMinio }));
    const checks = [
      ...prefixesOf(rules).map((prefix) => rights.authorize('s3:ListBucketVersions', { prefix })),
      ...prefixesOf(rules.filter((rule) => rule.abortDays !== undefined)).map((prefix) =>
        rights.authorize('s3:ListBucketMultipartUploads', { prefix }),
      ),
    ];
    // Rules that are all disabled read nothing, but must not get an answer without any right.
    if (checks.length === 0)
      checks.push(rights.authorize('s3:ListBucketVersions', { prefix: rules[0]?.filter.prefix ?? '' }));
    const authorizeTags =
      (version: { readonly key: string; readonly versionId: string }): Authorize =>
      (bucket, object) => {
        const check = bucket.settings.has('versioning')
          ? rights.authorize('s3:GetObjectVersionTagging', version)
          : rights.authorize('s3:GetObjectTagging', { key: version.key });
        check(bucket, object);
      };
    const { examined, effects, next } = await options.backend.previewLifecycle({
      ...{ bucket: path.bucket, rules, marker: body.marker, authorizeTags },
      authorize: (bucket) => checks.forEach((check) => check(bucket)),
    });
    return { examined, ...effects, next_marker: next ?? null };
  });
  return router;
}
