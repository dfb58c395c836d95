import { fileURLToPath } from 'node:url';
import { ServerProcess } from '../harness/server_process.ts';

const program = fileURLToPath(new URL('bare_server.ts', import.meta.url));

/** Paths of a certificate for 127.0.0.1, its key, and the log file. */
export interface BareFiles {
  readonly cert: string;
  readonly key: string;
  readonly log: string;
  /** JSON file with `StoreOptions`. Without it, the server stores nothing. */
  readonly store?: string;
}

/** Starts `bare_server.ts` in its own process. */
export function startBareServer({ cert, key, log, store }: BareFiles): Promise<ServerProcess> {
  return ServerProcess.start({
    name: 'the bare server',
    command: process.execPath,
    // The option is that of bin/s3d.
    args: [
      '--external-memory-accounted-in-global-limit',
      program,
      cert,
      key,
      ...(store === undefined ? [] : [store]),
    ],
    logFile: log,
  });
}
