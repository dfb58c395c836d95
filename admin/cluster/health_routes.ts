import type { Context, Hono, MiddlewareHandler } from 'hono';
import { BackendError } from '../../backend/errors.ts';
import { Router } from '../http/router.ts';
import { health, type Health, type Readiness } from './api.ts';
import type { ClusterView } from './cluster_view.ts';
import { examine } from './examination.ts';
import { problemText, type Problem } from './verdict.ts';
import type { AdminEnv } from '../options.ts';

/**
 * Health checks, which need no credentials. `/health/live` only shows that the process answers. `/health/ready` shows
 * whether it can serve reads, and `/health/write` whether it can also store new objects. `/health` has the status of
 * `/health/ready`, and details if `login` lets the caller pass.
 */
export function healthRoutes(view: ClusterView, login: MiddlewareHandler<AdminEnv>): Hono<AdminEnv> {
  const router = new Router(health);
  router.serve('GET /health/live', () => ({ status: 'ok' }));
  router.serve('GET /health/ready', async (_, c) => answer(c, await readiness(view, view.obstacles())));
  router.serve('GET /health/write', async (_, c) => answer(c, await readiness(view, writeObstacles(view))));
  router.serve('GET /health', async (_, c) => {
    // Both may wait for a database that is away, so they wait together.
    const ready = readiness(view, view.obstacles());
    void Promise.allSettled([ready]);
    return answer(c, (await isAdministrator(c, login)) ? (await examine(view)).health : await ready);
  });
  return router;
}

/** Returns a function that tells whether `/health/ready` or `/health/write` would answer 200. */
export function healthOf(view: ClusterView): (check: 'ready' | 'write') => Promise<boolean> {
  return async (check) => (await (check === 'ready' ? view.obstacles() : writeObstacles(view))).length === 0;
}

function answer(c: Context, body: Health): Health {
  if (body.status !== 'ok') c.status(503);
  return body;
}

async function readiness(view: ClusterView, found: Promise<readonly Problem[]>): Promise<Readiness> {
  const obstacles = (await found).map(problemText);
  if (obstacles.length > 0) return { status: 'unavailable', obstacles };
  // Readiness is no verdict on the store, so it leaves out what could not be checked.
  const warnings = ((await view.warnings?.()) ?? []).filter((one) => typeof one === 'string');
  return { status: 'ok', warnings: warnings.length === 0 ? undefined : warnings };
}

async function writeObstacles(view: ClusterView): Promise<readonly Problem[]> {
  return (await Promise.all([view.obstacles(), view.writeObstacles(), view.diversions?.() ?? []])).flat();
}

/** Wrong credentials are logged and slowed down as elsewhere, but must not make a load balancer drop the gateway. */
async function isAdministrator(
  c: Context<AdminEnv, string>,
  login: MiddlewareHandler<AdminEnv>,
): Promise<boolean> {
  if (c.req.header('authorization') === undefined) return false;
  let hasPassed = false;
  try {
    await login(c, async () => {
      hasPassed = true;
    });
  } catch (error) {
    // The obstacles in the answer say why keys can't be looked up.
    if (!(error instanceof BackendError && error.code === 'ServiceUnavailable')) throw error;
  }
  return hasPassed;
}
