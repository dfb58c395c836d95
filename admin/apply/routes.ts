import type { Hono } from 'hono';
import type { StoredRateLimits } from '../../backend/rate_limits/rows.ts';
import { claimingClient } from '../../base/http/proxy/claimed_addresses.ts';
import { adminActor } from '../http/actor.ts';
import { Router } from '../http/router.ts';
import { HttpError } from '../http/errors.ts';
import type { AdminEnv, AdminOptions } from '../options.ts';
import { apply } from './api.ts';
import { applyDeclaration } from '../../control/apply/apply.ts';
import { parseDeclaration } from '../../control/apply/declaration.ts';
import { DeclarationError } from '../../base/text/declaration_problems.ts';

const statuses: Readonly<Record<string, 403 | 409>> = {
  AccessDenied: 403,
  AlreadyExists: 409,
  BucketAlreadyExists: 409,
};

export function applyRoutes(options: AdminOptions, rateLimits: StoredRateLimits): Hono<AdminEnv> {
  const { s3, directory, accounts, configuredBuckets = [], logger, signIn } = options;
  const router = new Router(apply);
  if (directory === undefined) return router;

  router.serve('POST /apply', async ({ body: { declaration: content, dry_run: isDryRun, prune } }, c) => {
    const { credential, confirmKey } = c.var;
    const client = claimingClient(c.env.incoming);
    try {
      const declaration = parseDeclaration(content);
      const { account_id: accountId = credential.accountId } = declaration;
      const isNewAccount =
        (await accounts?.byId(accountId)) === undefined && accountId !== credential.accountId;
      const applied = await applyDeclaration(declaration, {
        caller: { s3, credential, client },
        actor: adminActor(c, 'apply'),
        directory,
        rateLimits,
        configured: configuredBuckets,
        signIn: signIn?.(),
        prune,
        isDryRun,
        logger,
        beforeStep: confirmKey,
      });
      const changed = applied.changes.filter(({ done }) => done).length;
      c.set('subject', { accountId, isDryRun, prune, changed, failedAt: applied.failure?.place });
      if (!isNewAccount) return applied;
      const warning = `account_id: nobody else has the account '${accountId}', so its users share no buckets with others`;
      return { ...applied, warnings: [warning, ...applied.warnings] };
    } catch (error) {
      if (!(error instanceof DeclarationError)) throw error;
      throw new HttpError(error.message, { code: error.code, status: statuses[error.code] ?? 400 });
    }
  });
  return router;
}
