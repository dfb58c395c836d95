import { isIP } from 'node:net';
import { formatAddress, type HostPort } from '../../../base/http/address.ts';
import { isLocalAddress } from '../../../server/config/roles.ts';
import { UsageError } from '../../../server/errors.ts';
import { resolveHost, type Resolve } from '../../../transport/resolve.ts';
import type { Host } from './line.ts';
import { waitFor, type Patience } from './waiting.ts';

/** The host of the line that this process is. */
export interface OwnHost extends Host {
  /** IP address on which it listens for the other hosts. */
  readonly bind: string;
}

interface Options extends Patience {
  /** Value of `--address`. */
  readonly address: HostPort;
  readonly resolve?: Resolve;
}

const lookupMs = 3000;

/**
 * Finds the host that has the port of `--address` and a name that resolves to this machine. The names of the others need
 * not resolve: a container that is down has none.
 * @throws UsageError if none or several fit
 */
export async function findOwnHost(hosts: readonly Host[], options: Options): Promise<OwnHost> {
  const { address, resolve } = options;
  const candidates = hosts.filter(({ port }) => port === address.port);
  if (candidates.length === 0) {
    throw new UsageError(
      `no URL has the port ${address.port} of --address, so none of them is this host; give --address :PORT with the port of its URL`,
    );
  }
  return waitFor(async () => {
    const looked = await Promise.all(
      candidates.map(async (host) => {
        // A name that fails is shown below.
        const addresses = await resolveHost(host.host, { resolve, timeoutMs: lookupMs }).catch(() => []);
        return { host, addresses, local: addresses.filter(isLocalAddress) };
      }),
    );
    const local = looked.filter((one) => one.local.length > 0);
    const named = local.filter((one) => [one.host.host, ...one.local].includes(address.host));
    const [found, other] = named.length > 0 ? named : local;
    if (found === undefined) {
      const states = looked.map(
        ({ host, addresses: [first] }) =>
          `${host.host} ${first === undefined ? 'has no address' : `is ${first}`}`,
      );
      return `a name of the URLs to resolve to this machine: ${states.join(', ')}`;
    }
    if (other !== undefined) {
      throw new UsageError(
        `both ${found.host.host} and ${other.host.host} are this machine; say which one this process is, as in --address ${formatAddress(found.host)}`,
      );
    }
    return { ...found.host, bind: bindAddress(found.local, named.length > 0 ? address.host : undefined) };
  }, options);
}

/** Without a chosen address it is a wildcard, because a host's own name often resolves to loopback only on that host. */
function bindAddress(local: readonly string[], chosen: string | undefined): string {
  if (chosen !== undefined) return isIP(chosen) === 0 ? (local[0] ?? chosen) : chosen;
  return local.some((address) => isIP(address) === 6 && address !== '::1') ? '::' : '0.0.0.0';
}
