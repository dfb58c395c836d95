import type { Hono } from 'hono';
import type { TierStatus } from '../../backend/engine/tiers/tiers.ts';
import { accepted, done, Router } from '../http/router.ts';
import type { AdminEnv, AdminOptions } from '../options.ts';
import { tiers as api, transitionClasses, type DescribedTier } from './api.ts';

export function tierRoutes({ tiers }: AdminOptions): Hono<AdminEnv> {
  const router = new Router(api);
  if (tiers === undefined) return router;

  router.serve('GET /tiers', async () => ({ tiers: (await tiers.list()).map(describeTier) }));
  router.serve('POST /tiers', async ({ body }, c) => {
    c.set('subject', body);
    return describeTier(await tiers.add({ ...body, prefix: body.prefix ?? '' }));
  });
  router.serve('DELETE /tiers/{name}', ({ path }) => done(tiers.remove(path.name)));
  router.serve('POST /tiers/{name}/take-over', ({ path }) => done(tiers.takeOver(path.name)));
  router.serve('POST /tiers/{name}/check', ({ path }) => accepted(tiers.check(path.name)));
  for (const method of ['PUT', 'DELETE'] as const) {
    router.serve(`${method} /tiers/{name}/aliases/{alias}`, ({ path }) =>
      done(tiers.setAlias(path.name, path.alias, method === 'PUT')),
    );
  }
  for (const order of ['recall', 'resume'] as const) {
    router.serve(`POST /tiers/{name}/${order}`, ({ path }) =>
      accepted(tiers.setRecalled(path.name, order === 'recall')),
    );
  }
  return router;
}

/** The route for every valid key. It shows the names of tiers, but not where they are. */
export function storageClassRoutes({ tiers }: AdminOptions): Hono<AdminEnv> {
  const router = new Router(transitionClasses);
  if (tiers === undefined) return router;
  router.serve('GET /account/storage-classes', async (_request, c) => {
    c.header('Cache-Control', 'no-store');
    return { classes: await tiers.classes() };
  });
  return router;
}

function describeTier(tier: TierStatus): DescribedTier {
  const { name, remote, bucket, prefix, versions, bytes, check } = tier;
  const recall = versions === 0 ? 'recalled' : 'recalling';
  const state = tier.isRecalled ? recall : 'active';
  return {
    ...{ name, remote, bucket, prefix, state, versions, bytes },
    aliases: [...(tier.aliases ?? [])],
    created: new Date(tier.createdMs).toISOString(),
    remote_objects: tier.remoteObjects,
    remote_bytes: tier.remoteBytes,
    last_error: state === 'recalling' ? (tier.lastError ?? null) : null,
    ownership: tier.ownership,
    check: {
      state: check.state,
      running: check.isRunning,
      checked: check.checked,
      unreadable: check.unreadable,
      finished: check.finishedMs === undefined ? null : new Date(check.finishedMs).toISOString(),
      error: check.error ?? null,
    },
    problems: [check.problem, tier.ownershipProblem].filter((problem) => problem !== undefined),
  };
}
