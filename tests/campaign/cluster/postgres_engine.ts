import { PostgresServer } from '../../harness/postgres_server.ts';
import type { TestNetwork } from '../network/test_network.ts';

/** The PostgreSQL servers that have the metadata of a campaign. */
export interface PostgresEngine {
  readonly url: string;
  readonly listeners: readonly { readonly host: number; readonly port: number }[];
  /** Starts what doesn't run, and waits until all servers are in service. */
  start(): Promise<void>;
  /** Sends a signal to all processes of the writable server, and resumes them when `wait` has ended. */
  interrupt(signal: 'SIGKILL' | 'SIGSTOP', wait: () => Promise<void>): Promise<void>;
  /** Kills all processes. */
  kill(): Promise<void>;
  /** Ends all processes and deletes their files. */
  remove(): Promise<void>;
}

/** Starts one server on the first host. */
export async function startSingleServer(network: TestNetwork): Promise<PostgresEngine> {
  const server = await PostgresServer.create({ host: network.address(1), prefix: network.prefix(1) });
  return {
    url: (await server.createDatabase()).url,
    listeners: [{ host: 1, port: server.port }],
    start: () => server.start(),
    interrupt: async (signal, wait) => {
      server.signal(signal);
      await wait();
      server.signal('SIGCONT');
    },
    kill: () => server.kill(),
    remove: () => server.remove(),
  };
}
