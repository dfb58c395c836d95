import type { Config } from './config.ts';
import type { Machine } from './machine.ts';
import type { Roles } from './roles.ts';
import { memoryBudget, memoryOfThreads, type ThreadPlan } from './threads.ts';

const kib = 1024;
const mib = 1024 * kib;
/** Shares of the memory that threads and caches leave. The rest is for connections, waiting requests and garbage. */
const shares = { transfers: 0.35, writes: 0.08, readAhead: 0.08, runs: 0.12 };
/** Share of the budget that is divided like that even if the config's threads and caches leave less. */
const leastSpareShare = 1 / 8;
/** Memory of the thread that keeps the Level databases of a disk apart from those of the others. */
const diskBytes = 10 * mib;

/** The memory budget of a process, and how it is divided. */
export interface MemoryPlan {
  readonly budgetBytes: number;
  /** What threads and caches need. */
  readonly fixedBytes: number;
  /** Limit of the buffer pool, which all threads share. */
  readonly poolBytes: number;
  /** Size of the filesystem backend's reads and writes. Smaller ones cost CPU time, but a slow client holds less. */
  readonly fileRunBytes: number;
  /** Whether large content gets the blocks of smaller content, which halves what its upload holds. */
  readonly avoidsBigBlocks: boolean;
  /** Memory in which a shard node on a hard disk gathers the blocks of simultaneous uploads. */
  readonly runBytesPerDisk: number;
  /**
   * Limits of each thread that serves requests. Connections are spread evenly, so the threads need no common counts.
   * Whoever lowers the number of threads replaces them, before the backend is opened.
   */
  ofThread: {
    readonly transferBytes: number;
    readonly writeBytes: number;
    readonly readAheadBytes: number;
    readonly maxConnections: number;
    readonly bodyBufferBytes: number;
  };
}

export function memoryPlan(
  config: Config,
  {
    roles,
    threads,
    machine,
  }: { readonly roles: Roles; readonly threads: ThreadPlan; readonly machine: Machine },
): MemoryPlan {
  const budgetBytes = memoryBudget(config, roles, machine);
  // The main thread keeps a share for the console and the background jobs.
  const serving = threads.gateways === 1 ? 1 : threads.gateways + 1;
  const { cache, metadata } = config;
  const databases = config.backend === 'filesystem' ? 1 : roles.dbs.length;
  const fixedBytes =
    memoryOfThreads(threads, roles) +
    diskBytes * roles.nodes.filter((node) => node.require_mark === true).length +
    databases * (metadata.block_cache + metadata.row_cache) +
    (roles.gateway ? cache.size + serving * cache.location_size : 0);
  const spareBytes = Math.max(budgetBytes - fixedBytes, leastSpareShare * budgetBytes);
  const isSmall = budgetBytes <= 1024 * mib;
  const part = (share: number): number => Math.floor((share * spareBytes) / serving);
  return {
    budgetBytes,
    fixedBytes,
    poolBytes: Math.floor(spareBytes * (shares.transfers + shares.writes + shares.readAhead)),
    fileRunBytes: isSmall ? 256 * kib : mib,
    avoidsBigBlocks: isSmall,
    runBytesPerDisk: Math.min(
      64 * mib,
      Math.floor((shares.runs * spareBytes) / Math.max(roles.nodes.length, 1)),
    ),
    ofThread: {
      transferBytes: part(shares.transfers),
      writeBytes: Math.min(512 * mib, part(shares.writes)),
      readAheadBytes: Math.min(256 * mib, part(shares.readAhead)),
      maxConnections: Math.min(4096, Math.floor(budgetBytes / (320 * kib) / threads.gateways)),
      bodyBufferBytes: isSmall ? 64 * kib : 256 * kib,
    },
  };
}
