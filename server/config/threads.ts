import type { Config } from './config.ts';
import type { Machine } from './machine.ts';
import type { Roles } from './roles.ts';

const mib = 1024 * 1024;
/** Memory of a busy thread, without caches and transfers. The main thread's includes the runtime. */
const threadBytes = { main: 224 * mib, gateway: 130 * mib, storage: 80 * mib };
/** Share of the memory budget that the default threads may take. */
const threadShare = 0.5;
/** Share of the budget above which the threads of `gateways` leave disks and replicas on the main thread. */
const storageThreadsShare = 0.75;
/** All gateway threads use the same database thread, and each has its own connections to all other processes. */
const maxDefaultGateways = 16;
/** Connections that a cluster's default threads may open to one shard node, which accepts about 1,300. */
const maxNodeConnections = 1000;
const postgresConnectionsOfThread = 6;
/** Share of PostgreSQL's connections that the default threads may take. The rest is for operators, backups and new hosts. */
const postgresShare = 0.75;

export interface ThreadPlan {
  /** Most threads that serve S3. With 1, the main thread is the only one. */
  readonly gateways: number;
  /**
   * Threads among which the shard nodes are divided. Without `gateways`, the main thread has their work and memory.
   * With 0, the replicas get no threads either.
   */
  readonly diskThreads: number;
}

export const oneThread: ThreadPlan = { gateways: 1, diskThreads: 0 };

/** Chooses the threads of a process: by `gateways`, or else the most that load may start, by its cores and its memory budget. */
export function threadPlan(config: Config, roles: Roles, machine: Machine): ThreadPlan {
  if (!roles.gateway || config.gateways === 1) return oneThread;
  const fits = (plan: ThreadPlan, share = threadShare): boolean =>
    memoryOfThreads(plan, roles) <= share * memoryBudget(config, roles, machine);
  const withDisks = (gateways: number): ThreadPlan => ({
    gateways,
    diskThreads: Math.min(roles.nodes.length, gateways),
  });
  if (config.gateways !== undefined) {
    const plan = withDisks(config.gateways);
    return fits(plan, storageThreadsShare) ? plan : { ...plan, diskThreads: 0 };
  }
  const cores = Math.floor(machine.cores / processesOnHost(config, roles));
  const servesDirectory = config.buckets.some(({ pathname }) => pathname !== undefined);
  if (!machine.isLinux || cores <= 2 || servesDirectory) return oneThread;
  // The main thread has two connections, one of them for repair.
  const connections = Math.floor(maxNodeConnections / gatewayProcesses(config, roles)) - 2;
  // Disks and metadata need about a quarter of the CPU time.
  for (
    let gateways = Math.min(maxDefaultGateways, connections, Math.floor(cores * 0.75));
    gateways > 1;
    gateways -= 1
  ) {
    if (fits(withDisks(gateways))) return withDisks(gateways);
  }
  return oneThread;
}

/** Returns the bytes that a process may use: `memory`, or else its cgroup's limit or its share of the machine. */
export function memoryBudget(config: Config, roles: Roles, machine: Machine): number {
  if (config.memory > 0) return config.memory;
  return Math.min(machine.limitBytes, Math.floor(machine.memoryBytes / processesOnHost(config, roles)));
}

/** Returns the bytes that the threads need under load, without caches and transfers. */
export function memoryOfThreads({ gateways, diskThreads }: ThreadPlan, roles: Roles): number {
  const storageThreads = diskThreads === 0 ? 0 : diskThreads + roles.dbs.length;
  const gatewayBytes = gateways === 1 ? 0 : gateways * threadBytes.gateway;
  return threadBytes.main + gatewayBytes + storageThreads * threadBytes.storage;
}

/** Returns how many threads of each process can serve S3 with PostgreSQL's `max_connections`. 1 is the main thread. */
export function gatewaysWithin(
  maxConnections: number,
  { config, roles }: { readonly config: Config; readonly roles: Roles },
): number {
  const ofProcess = (postgresShare * maxConnections) / gatewayProcesses(config, roles);
  return Math.max(1, Math.floor(ofProcess / postgresConnectionsOfThread) - 1);
}

/** Counts the gateway processes of the cluster, assuming that the others are started like this one. */
function gatewayProcesses({ nodes }: Config, roles: Roles): number {
  if (roles.isWholeStore || roles.nodes.length === 0) return 1;
  return roles.nodes.length > 1 ? new Set(nodes.map(({ host }) => host)).size : nodes.length;
}

/** Counts this process, and one for each shard node and replica of its host that it doesn't run. */
function processesOnHost(config: Config, roles: Roles): number {
  const own = [...roles.nodes, ...roles.dbs];
  const beside = [...config.nodes, ...config.db].filter(({ host }) => host === own[0]?.host);
  return 1 + Math.max(0, beside.length - own.length);
}
