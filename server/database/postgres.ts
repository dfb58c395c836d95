import type { Registry } from 'prom-client';
import type { Suggestion } from '../../admin/cluster/api.ts';
import type { DatabaseView } from '../../admin/cluster/cluster_view.ts';
import { unread, type Problem } from '../../admin/cluster/verdict.ts';
import { reusedFor } from '../../base/async/reused_for.ts';
import { withTimeout } from '../../base/async/waiting.ts';
import { isPassing, PostgresSetupError } from '../../s3db/postgres/failures.ts';
import { PostgresDatabase } from '../../s3db/postgres/postgres_database.ts';
import { serverStatuses, type ServerStatus } from '../../s3db/postgres/status.ts';
import { postgresLogin } from '../config/postgres.ts';
import { UsageError } from '../errors.ts';
import type { ProcessContext } from '../process/context.ts';
import type { ConnectedDatabase } from './databases.ts';
import { thisMachine } from '../config/machine.ts';
import { memoryPlan } from '../config/memory.ts';
import { gatewaysWithin, threadPlan } from '../config/threads.ts';

/** Time for which the state of the servers is reused. Each reading costs them a new process. */
const statusMs = 5000;
/** Readiness probes ask for warnings. So these are reused for long, and wait only briefly for a server. */
const warningTimes = { reusedMs: 60_000, waitMs: 300 };
/** PostgreSQL's default, which is assumed if no server tells its own. */
const usualMaxConnections = 100;

/**
 * Connects to the metadata in PostgreSQL.
 * @throws UsageError with the reason why the database can't be used
 */
export async function connectPostgres(
  context: ProcessContext,
  registry: Registry,
): Promise<ConnectedDatabase> {
  const { config, identity, logger } = context;
  const login = postgresLogin(config);
  const database = await PostgresDatabase.open({
    ...login,
    clusterId: identity.clusterId,
    logger,
    registry,
  }).catch((error: unknown) => {
    if (!(error instanceof PostgresSetupError)) throw error;
    const kind = isPassing(error.cause) ? 'unavailable' : 'config';
    throw new UsageError(`${config.file}: metadata.url: ${error.message}`, { kind });
  });
  const statuses = reusedFor(statusMs, () => serverStatuses(login));
  for (const status of await statuses()) {
    if (status.role !== 'down')
      for (const risk of status.risks) logger.warn({ server: status.address }, risk);
  }
  fitGatewayThreads(context, await statuses());
  const read = async (): Promise<DatabaseView[]> =>
    (await statuses()).map((status, at) => ({ id: at + 1, ...viewOf(status, database.isDiskFull) }));
  // Each server is asked by itself, so that a silent standby doesn't hide the answer of the primary.
  const answers = reusedFor(warningTimes.reusedMs, () =>
    login.url.hosts.map((host) => serverStatuses({ ...login, url: { ...login.url, hosts: [host] } })),
  );
  const warnings = async (): Promise<Problem[]> => {
    const limit = { ms: warningTimes.waitMs, late: () => [] };
    const hasPrimary = (all: readonly ServerStatus[]): boolean => all.some(({ role }) => role === 'primary');
    const kept = (await Promise.all(answers().map((answer) => withTimeout(answer, limit)))).flat();
    // An answer from the time of an outage must not count for long.
    const found = hasPrimary(kept) ? kept : await withTimeout(statuses(), limit);
    if (!hasPrimary(found)) return [unread("the state of PostgreSQL's primary")];
    return found.flatMap((status) => (status.role === 'down' ? [] : (status.oldSnapshots ?? [])));
  };
  const suggestions = async (): Promise<Suggestion[]> => (await statuses()).flatMap(riskNotes);
  return Object.assign(database, { status: { read }, warnings, suggestions, replicas: () => [] });
}

/** These are no warnings, because an operator may have chosen such a setting, and the store works with it. */
function riskNotes(status: ServerStatus): Suggestion[] {
  if (status.role === 'down') return [];
  return status.risks.map((risk) => ({
    problem: `PostgreSQL at ${status.address}: ${risk}`,
    remedy: "correct this in PostgreSQL, and check it with 's3d admin db status'",
  }));
}

/** Lowers the default number of gateway threads, so that all processes of the cluster find connections. */
function fitGatewayThreads(context: ProcessContext, statuses: readonly ServerStatus[]): void {
  const { config, roles, threads, memory, logger } = context;
  if (threads === undefined || config.gateways !== undefined) return;
  const limits = statuses.flatMap((status) => (status.role === 'down' ? [] : (status.maxConnections ?? [])));
  const maxConnections = limits.length === 0 ? usualMaxConnections : Math.min(...limits);
  const gateways = gatewaysWithin(maxConnections, context);
  if (gateways >= threads.gateways) return;
  threads.gateways = gateways;
  const machine = thisMachine();
  const fewer = { ...threadPlan(config, roles, machine), gateways };
  if (memory !== undefined) memory.ofThread = memoryPlan(config, { roles, machine, threads: fewer }).ofThread;
  logger.info(
    { gateways, maxConnections },
    "fewer threads serve S3 than the cores allow; raise PostgreSQL's max_connections for more",
  );
}

function viewOf({ role }: ServerStatus, isFull: boolean): Omit<DatabaseView, 'id'> {
  if (role === 'down') return { role: 'unknown', up: false };
  return role === 'standby'
    ? { role: 'follower', up: true }
    : { role: 'leader', up: true, disk: { freeBytes: undefined, isFull } };
}
