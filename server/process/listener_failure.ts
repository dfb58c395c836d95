import { ListenError, listenAny, requireFreePort } from '../../transport/listen_any.ts';
import type { Config } from '../config/config.ts';

/** Listener of this process with its settings in the config. */
interface ConfiguredListener {
  /** Name of the listener, such as `shard node 3`. */
  readonly name: string;
  readonly host: string;
  /** Address to listen on instead of `host`. */
  readonly bind?: string | undefined;
  readonly port: number;
  /** Key of the config that sets the port, such as `port` or `raft_port of [[db]] id 1`. */
  readonly key: string;
  /** Whether the flag `-port` also changes the port. */
  readonly flag: boolean;
}

/** This process can't listen on a port or address. The message names the setting to change. */
class ListenerFailedError extends Error {
  override readonly name = 'ListenerFailedError';
}

/** Returns the listener for S3. */
export function s3Listener({ host, bind, port }: Config): ConfiguredListener {
  return { name: 'S3', host, bind, port, key: 'port', flag: true };
}

/**
 * Runs a function that opens listeners. If several ports are in use, the error names the first one in `listeners`. So
 * the setting that users should change must come first.
 * @throws ListenerFailedError that names the port and the key of the config
 */
export async function openListeners<T>(
  config: Config,
  listeners: readonly ConfiguredListener[],
  open: () => Promise<T>,
): Promise<T> {
  try {
    return await open();
  } catch (error) {
    if (!(error instanceof ListenError)) throw error;
    throw await explain(config, listeners, error);
  }
}

async function explain(
  { file }: Config,
  listeners: readonly ConfiguredListener[],
  error: ListenError,
): Promise<Error> {
  for (const listener of listeners) {
    const { name, port, key, flag } = listener;
    const isFailed = port === error.port;
    if (isFailed && error.code !== 'EADDRINUSE') {
      const setBy = `${listener.bind === undefined ? 'host' : 'bind (or -bind)'} and ${key} in ${file} set the address`;
      const mayBeTranslated = listener.bind === undefined && error.code !== 'EACCES';
      const advice = mayBeTranslated ? '; behind NAT or in a container, add -bind 0.0.0.0' : '';
      return new ListenerFailedError(`${name}: ${error.message}; ${setBy}${advice}`);
    }
    if (!isFailed && !(await isTaken(listener))) continue;
    return new ListenerFailedError(
      `port ${port} (${name}) is in use by another process; ${key} in ${file}${flag ? ', or -port,' : ''} sets it`,
    );
  }
  return error;
}

export async function isTaken({
  host,
  bind,
  port,
}: Pick<ConfiguredListener, 'host' | 'bind' | 'port'>): Promise<boolean> {
  try {
    await listenAny({ host, bind, port, resolveMs: 1000 }, (address) => requireFreePort(port, address));
    return false;
  } catch (error) {
    return error instanceof ListenError && error.code === 'EADDRINUSE';
  }
}
