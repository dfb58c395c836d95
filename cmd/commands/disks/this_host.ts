import type { Config } from '../../../server/config/config.ts';
import { loadConfig } from '../../../server/config/load.ts';
import { isLocalAddress } from '../../../server/config/roles.ts';
import { UsageError } from '../../../server/errors.ts';
import type { Call } from '../../cli/call.ts';
import { accessConfig } from '../client/store_access.ts';
import { runningConfig } from '../../../provision/volumes/running.ts';

/** Reads the config by which the command also reaches the store. */
export async function loadHostConfig(call: Call): Promise<Config> {
  const file = (await accessConfig(call)) ?? runningConfig(call.env);
  if (file === undefined) throw call.mistake("run this on the disk's host, and name its config with -config");
  return loadConfig(file, { basePath: call.text('base-path') });
}

/**
 * Returns which of the hosts this machine is. The hosts of a cluster often have the same mount points.
 * @param choice.what what the config has on these hosts, for the message
 * @throws UsageError if that isn't clear
 */
export function thisHost(
  candidates: readonly { readonly host: string }[],
  choice: { readonly config: Config; readonly host: string | undefined; readonly what: string },
): string {
  const { config, host, what } = choice;
  const hosts = [...new Set(candidates.map((one) => one.host))];
  const guesses = [
    hosts.filter((one) => one === (config.node_host ?? config.host)),
    hosts.filter(isLocalAddress),
    hosts,
  ];
  const [chosen] =
    (host === undefined ? guesses : [hosts.filter((one) => one === host)]).find(
      ({ length }) => length === 1,
    ) ?? [];
  if (chosen !== undefined) return chosen;
  throw new UsageError(
    `say with -node-host which host this is; ${config.file} has ${what} on ${hosts.join(', ')}`,
  );
}
