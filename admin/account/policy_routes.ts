import type { Hono } from 'hono';
import { Router } from '../http/router.ts';
import type { AdminEnv, AdminOptions } from '../options.ts';
import { policies as api } from './policy_api.ts';
import { policyFindings } from './policy_findings.ts';

/** The check reads nothing from the store, so it needs no rights. */
export function policyRoutes({ signIn }: AdminOptions): Hono<AdminEnv> {
  const router = new Router(api);
  router.serve('POST /account/policies/check', ({ body }) => ({
    findings: policyFindings(body, signIn?.()),
  }));
  return router;
}
