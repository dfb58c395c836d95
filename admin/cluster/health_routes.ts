import type { Context, Hono, MiddlewareHandler } from 'hono';
import { BackendError } from '../../backend/errors.ts';
import { Router } from '../http/router.ts';
import { health, type FindingList, type Health, type Readiness } from './api.ts';
import { diskNameOf } from './capacity.ts';
import type { ClusterView } from './cluster_view.ts';
import { describeDisk, describeNode, describeRepair, describeRisks } from './descriptions.ts';
import { diskToleranceLines } from './disk_tolerance.ts';
import { bySeverity, findingsOf, isWhole } from './findings.ts';
import { knownRepair } from './known_repair.ts';
import { protectionLines } from './protection.ts';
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
    const [ready, details] = await Promise.all([
      readiness(view, view.obstacles()),
      isAdministrator(c, login).then((isAllowed) => (isAllowed ? describeHealth(view) : {})),
    ]);
    return answer(c, { ...ready, ...details });
  });
  return router;
}

/** Returns a function that tells whether `/health/ready` or `/health/write` would answer 200. */
export function healthOf(view: ClusterView): (check: 'ready' | 'write') => Promise<boolean> {
  return async (check) => (await (check === 'ready' ? view.obstacles() : writeObstacles(view))).length === 0;
}

/** Returns the answer to `GET /findings`. */
export async function describeFindings(view: ClusterView): Promise<FindingList> {
  const [ready, details, directories = []] = await Promise.all([
    readiness(view, view.obstacles()),
    describeHealth(view),
    view.directories?.(),
  ]);
  return {
    findings: findingsOf({ ...ready, ...details }).sort(bySeverity),
    whole: ready.status === 'ok' && isWhole(details),
    may_fail: [...diskToleranceLines(details, directories), ...protectionLines(details.protection)],
  };
}

function answer(c: Context, body: Health): Health {
  if (body.status !== 'ok') c.status(503);
  return body;
}

async function readiness(view: ClusterView, found: Promise<readonly string[]>): Promise<Readiness> {
  const obstacles = await found;
  if (obstacles.length > 0) return { status: 'unavailable', obstacles };
  const warnings = (await view.warnings?.()) ?? [];
  return { status: 'ok', warnings: warnings.length === 0 ? undefined : warnings };
}

async function writeObstacles(view: ClusterView): Promise<readonly string[]> {
  return (await Promise.all([view.obstacles(), view.writeObstacles()])).flat();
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

async function describeHealth(view: ClusterView): Promise<Omit<Health, keyof Readiness>> {
  const [obstacles, disks, databases, nodes, repair, risks, directories = []] = await Promise.all([
    writeObstacles(view),
    view.disks(),
    view.databases(),
    view.nodes(),
    knownRepair(view),
    describeRisks(view),
    view.directories?.(),
  ]);
  const sizes = new Map(directories.map((one) => [diskNameOf(one), one.sizeBytes]));
  const leader = databases.find(({ role }) => role === 'leader')?.progress;
  return {
    writable: obstacles.length === 0,
    write_obstacles: obstacles,
    disks: disks.map((disk) => ({ ...describeDisk(disk), size_bytes: sizes.get(disk.name) })),
    replication: databases.map(({ id, role, up, progress }) => ({
      id,
      role,
      up,
      lag_entries:
        leader === undefined || progress === undefined
          ? null
          : Math.max(0, leader.commitIndex - progress.appliedIndex),
    })),
    nodes: nodes.map(describeNode),
    repair: repair === undefined ? null : describeRepair(repair),
    ...risks,
  };
}
