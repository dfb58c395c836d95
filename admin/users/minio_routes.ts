import type { Hono } from 'hono';
import { importMinio } from '../../iam/minio/import.ts';
import { adminActor } from '../http/actor.ts';
import { Router } from '../http/router.ts';
import type { AdminEnv, AdminOptions } from '../options.ts';
import { minioUsers } from './minio_api.ts';

/** Differences that don't depend on the export. */
const generalWarnings = [
  'imported policies never allow setting ACLs, websites, access logs, object ownership or the public access block, even for s3:*',
  'unlike in MinIO, listing the buckets needs s3:ListAllMyBuckets, and uploading an object with tags needs s3:PutObjectTagging',
];

export function minioUserRoutes(options: AdminOptions, hasMinioApi = false): Hono<AdminEnv> {
  const { directory, accounts, signIn } = options;
  const router = new Router(minioUsers);
  if (directory === undefined) return router;

  router.serve('POST /users/import/minio', async ({ body }, c) => {
    const { credential } = c.var;
    const { account_id: accountId = credential.accountId, overwrite, dry_run: isDryRun } = body;
    c.set('subject', { accountId, overwrite, isDryRun });
    const warnings = [...generalWarnings];
    if (accounts !== undefined && (await accounts.byId(accountId)) === undefined)
      warnings.push(
        `nobody else has the account '${accountId}', so these users reach none of the buckets that exist`,
      );
    const actor = adminActor(c, 'user import');
    const outcome = await importMinio(Buffer.from(body.zip, 'base64'), {
      ...{ directory, actor, accountId, overwrite, isDryRun },
      signIn: signIn?.(),
      rootUser: body.root_user,
      withAdmin: hasMinioApi,
      allowsExampleKeys: options.allowsExampleKeys,
    });
    return {
      ...outcome.user,
      account_id: accountId,
      groups: outcome.group,
      policies: outcome.policy,
      skipped_keys: outcome.skippedKeys,
      differences: outcome.differences,
      dry_run: isDryRun,
      widened: outcome.widened,
      kept: outcome.kept,
      warnings: [...warnings, ...outcome.warnings],
    };
  });
  return router;
}
