import type { Hono } from 'hono';
import { Router } from '../http/router.ts';
import type { AdminEnv } from '../options.ts';
import { sites as api } from './api.ts';
import type { Sites } from '../../control/sites/sites.ts';
import { readPairStatus } from '../../control/sites/status.ts';

export function siteRoutes(sites: Sites): Hono<AdminEnv> {
  const router = new Router(api);

  router.serve('GET /site', async (_, c) => ({ pair: await readPairStatus(sites.own, c.req.raw.signal) }));
  router.serve('POST /site/pair', async ({ body }, c) => {
    const { accountId, notes } = await sites.pair(body, c.req.raw.signal);
    // Only now, because an endpoint that is refused may contain a password.
    c.set('subject', { site: body.name, endpoint: body.endpoint });
    const own = c.var.owner.id;
    const note = `the administrator of ${body.name} has the account ${accountId}, and yours has ${own}; keys of the config aren't replicated, so neither owns the other's buckets`;
    return { notes: accountId === own ? notes : [note, ...notes] };
  });
  router.serve('POST /site/confirm', async () => ({ was_needed: await sites.confirm() }));
  for (const [line, method] of [
    ['POST /site/failover', 'failOver'],
    ['POST /site/failback', 'failBack'],
    ['POST /site/unpair', 'unpair'],
  ] as const) {
    router.serve(line, async ({ body }, c) => {
      const how = {
        force: body.force === true,
        ...('accept' in body && body.accept === true && { accept: true }),
      };
      c.set('subject', how);
      await sites[method]({ ...how, signal: c.req.raw.signal });
      return { status: 'accepted' } as const;
    });
  }
  return router;
}
