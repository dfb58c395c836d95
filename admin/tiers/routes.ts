import type { Hono } from 'hono';
import type { TierStatus } from '../../backend/engine/tiers/tiers.ts';
import { Router } from '../http/router.ts';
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
  router.serve('DELETE /tiers/{name}', async ({ path }) => {
    await tiers.remove(path.name);
    return { status: 'done' } as const;
  });
  router.serve('POST /tiers/{name}/take-over', async ({ path }) => {
    await tiers.takeOver(path.name);
    return { status: 'done' } as const;
  });
  router.serve('POST /tiers/{name}/check', async ({ path }) => {
    await tiers.check(path.name);
    return { status: 'accepted' } as const;
  });
  for (const method of ['PUT', 'DELETE'] as const) {
    router.serve(`${method} /tiers/{name}/aliases/{alias}`, async ({ path }) => {
      await tiers.setAlias(path.name, path.alias, method === 'PUT');
      return { status: 'done' } as const;
    });
  }
  for (const order of ['recall', 'resume'] as const) {
    router.serve(`POST /tiers/{name}/${order}`, async ({ path }) => {
      await tiers.setRecalled(path.name, order === 'recall');
      return { status: 'accepted' } as const;
    });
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
