/**
 * `make bench BESIDE=../other-checkout [MINUTES=10] [ONLY='load']`: compares PUT, GET, HEAD and listings of this
 * checkout's program and of another one's, in turns on the same machine. Half of the time is for one process each, half
 * for clusters of four processes. The time includes starting and warming up the servers. Writes up to 10 GB to the
 * directory for temporary files.
 */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { Cluster } from '../../harness/cluster.ts';
import { ServerProcess } from '../../harness/server_process.ts';
import { writeTestConfig, type TestConfig } from '../../harness/test_config.ts';
import { drive, type Load } from '../load.ts';
import { besideOptions } from './options.ts';
import { compareInTurns, type Contender } from './turns.ts';

const MiB = 1 << 20;
const largeObjects = 20;
/** Number of objects on one page of a listing. */
const smallObjects = 1000;
/** Time limit for writing the objects that are read later. A busy machine needs long. */
const prepareMs = 120_000;
const prepareAttempts = 5;

type NamedLoad = Omit<Load, 'durationMs'> & { readonly name: string };

const large = { inFlight: 8, maxRequests: 200 };
const small = { inFlight: 32, maxRequests: Infinity };
const loads: readonly NamedLoad[] = [
  {
    name: 'PUT 4 MiB x 8',
    method: 'PUT',
    path: (i) => `/bench/written/large/${i}`,
    bodyBytes: 4 * MiB,
    ...large,
  },
  { name: 'GET 4 MiB x 8', method: 'GET', path: (i) => `/bench/large/${i % largeObjects}`, ...large },
  {
    name: 'PUT 4 KiB x 32',
    method: 'PUT',
    path: (i) => `/bench/written/small/${i}`,
    bodyBytes: 4096,
    ...small,
  },
  { name: 'GET 4 KiB x 32', method: 'GET', path: (i) => `/bench/small/${i % smallObjects}`, ...small },
  { name: 'HEAD x 32', method: 'HEAD', path: (i) => `/bench/small/${i % smallObjects}`, ...small },
  {
    name: 'list 1,000 x 8',
    method: 'GET',
    path: () => '/bench?list-type=2&prefix=small/',
    inFlight: 8,
    maxRequests: Infinity,
  },
];

/** Running servers of one program, and what a load needs to reach them. */
interface Servers {
  readonly processes: readonly ServerProcess[];
  readonly urls: readonly string[];
  readonly config: TestConfig;
  readonly stop: () => Promise<unknown>;
}

/** Starts a small cluster, because both programs' processes share the machine. */
async function startProcesses(program: string): Promise<Servers> {
  const config = await writeTestConfig({ nodes: 3, databases: 1, rs: { data: 2, parity: 1 } });
  const cluster = await Cluster.start(config.file, { program });
  const nodes = [...cluster.nodes.values()];
  return {
    processes: [...nodes, ...cluster.databases.values()],
    urls: nodes.map((node) => node.url),
    config,
    stop: () => cluster.stop('SIGTERM'),
  };
}

async function startOneProcess(program: string): Promise<Servers> {
  const config = await writeTestConfig({ nodes: 5, databases: 1 });
  const server = await ServerProcess.start({
    name: 'one process',
    args: ['-backend', 'distributed', '-config', config.file],
    command: program,
    logFile: join(config.directory, 'server.log'),
  });
  return { processes: [server], urls: [server.url], config, stop: () => server.kill('SIGTERM') };
}

/** Writes the objects that the loads read. */
async function prepare({ processes, urls, config }: Servers): Promise<Contender<NamedLoad>> {
  const target = { urls, ca: await readFile(join(config.basePath, 'certs', 'ca.pem')) };
  for (const [path, bodyBytes, inFlight, count] of [
    [(): string => '/bench', 0, 1, 1],
    [(i: number): string => `/bench/large/${i}`, 4 * MiB, 8, largeObjects],
    [(i: number): string => `/bench/small/${i}`, 4096, 32, smallObjects],
  ] as const) {
    const load = { method: 'PUT', path, bodyBytes, inFlight, maxRequests: count } as const;
    // A busy machine may answer SlowDown. Clients retry then.
    for (let attempt = 1; ; attempt++) {
      const { requests, failed } = await drive(target, { ...load, durationMs: prepareMs });
      if (requests === count && failed === 0) break;
      if (attempt === prepareAttempts)
        throw new Error(
          `${path(0)}: of ${count} requests ${requests} were answered, ${failed} with an error`,
        );
    }
  }
  return {
    pids: processes.map(({ pid }) => pid),
    run: async (load, durationMs) => {
      const { requests, failed, seconds } = await drive(target, { ...load, durationMs });
      return { requests: requests - failed, failed, seconds };
    },
  };
}

const { here, other, minutes, print, select } = await besideOptions();
const chosen = select(loads);
const startedMs = performance.now();
const shapes = [
  ['Everything in one process, RS(3,2)', startOneProcess],
  ['Three shard processes and a database process, QUIC, RS(2,1)', startProcesses],
] as const;
for (const [at, [title, start]] of shapes.entries()) {
  print(`\n${title}`);
  const running: Servers[] = [];
  const open = async (program: string): Promise<Contender<NamedLoad>> => {
    const servers = await start(program);
    running.push(servers);
    return prepare(servers);
  };
  try {
    const pair = { here: await open(here), other: await open(other) };
    const endMs = startedMs + ((at + 1) / shapes.length) * minutes * 60_000;
    await compareInTurns(pair, { loads: chosen, endMs, print });
  } finally {
    for (const servers of running) {
      await servers.stop();
      await servers.config.remove();
    }
  }
}
