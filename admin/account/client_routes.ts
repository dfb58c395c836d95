import type { Hono } from 'hono';
import { ownLimits, type Limit, type NamedPolicy } from '../../auth/credentials.ts';
import { PolicyError } from '../../auth/errors.ts';
import { prefixPolicy } from '../../auth/policy/prefix_policy.ts';
import { invalid } from '../../control/refused_error.ts';
import { Router } from '../http/router.ts';
import type { AdminEnv, AdminOptions } from '../options.ts';
import { clients as api, type HeldPolicy, type OwnRights } from './client_api.ts';

export function clientRoutes({ clientTrust }: AdminOptions): Hono<AdminEnv> {
  const router = new Router(api);
  router.serve('GET /account/prefix-policy', ({ query }) => {
    try {
      return { document: prefixPolicy(query) };
    } catch (error) {
      throw error instanceof PolicyError ? invalid(error.message) : error;
    }
  });
  router.serve('GET /account/trust', async ({ query }) => {
    const { authority, namesHost = true } = (await clientTrust?.(query.host)) ?? {};
    return { authority, names_host: namesHost };
  });
  router.serve('GET /account/rights', (_, c) => {
    const { policy, policies = [], limits = [] } = c.var.credential;
    const own = ownLimits(c.var.credential);
    if (own.length > 0) return { limits: own.map(describeLimit) };
    const grants = policy.length === 0 ? [] : [{ source: 'grants', rights: policy }];
    return {
      policies: [...grants, ...policies].map(describePolicy),
      limits: limits.map(describeLimit),
    };
  });
  return router;
}

function describeLimit({ kind, policies }: Limit): OwnRights['limits'][number] {
  return { kind, policies: policies.map(describePolicy) };
}

function describePolicy({ source, rights }: NamedPolicy): HeldPolicy {
  return typeof rights === 'string' ? { source, document: rights } : { source, policy: rights };
}
