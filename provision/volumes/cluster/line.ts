import assert from 'node:assert/strict';
import { formatAddress, isLoopback, parseAddress, type HostPort } from '../../../base/http/address.ts';
import { movePort } from '../../../server/config/port_shift.ts';
import { checkDistinct, refusal } from '../../plan/lists.ts';
import { clusterPorts, parseHost } from '../../plan/cluster_choice.ts';
import type { HostVolume } from '../volumes.ts';

/** A host of the cluster, with its port for clients and the absolute paths of its disks. */
export interface Host extends HostPort {
  readonly disks: readonly string[];
}

/**
 * Returns the hosts in the order of the URLs, which gives the shard nodes and replicas of a new cluster their IDs.
 * @param defaultPort port of the URLs that have none
 * @throws UsageError
 */
export function hostsOfLine(volumes: readonly HostVolume[], defaultPort: number): Host[] {
  if (new Set(volumes.map(({ scheme }) => scheme)).size > 1)
    throw refusal('the URLs mix http:// and https://; use one of them');
  const disks = volumes.map(({ host, port = defaultPort, path }) => ({
    host: parseHost(host, 'server'),
    port,
    path,
  }));
  const hosts = Array.from(
    Map.groupBy(disks, ({ host }) => host),
    ([host, own]): Host => {
      const [port = defaultPort, other] = new Set(own.map((disk) => disk.port));
      if (other !== undefined) {
        throw refusal(
          `'${host}' is given with the ports ${port} and ${other}, but a host runs one process; give each process a name or address of its own`,
        );
      }
      const paths = own.map(({ path }) => path);
      checkDistinct(paths, host);
      return { host, port, disks: paths };
    },
  );
  if (hosts.length !== 1) checkHosts(hosts);
  return hosts;
}

function checkHosts(hosts: readonly Host[]): void {
  if (hosts.length < 3) {
    throw refusal(
      `a cluster needs at least 3 hosts to survive the loss of one, got ${hosts.length}; for one machine, give its folders without http://HOST`,
    );
  }
  const loopback = hosts.find(({ host }) => isLoopback(host));
  if (loopback !== undefined && !hosts.every(({ host }) => isLoopback(host)))
    throw refusal(`the other hosts can't reach '${loopback.host}'; give its address in their network`);
}

/** Returns one text for all spellings of a line. The scheme is left out, because it concerns only clients. */
export function lineText(hosts: readonly Host[]): string {
  return hosts.map((host) => `${formatAddress(host)}${host.disks.join(',')}`).join(' ');
}

/** The inverse of `lineText`. Paths may have spaces and commas, so only what looks like the next item ends one. */
export function parseLineText(text: string): Host[] {
  return text.split(/ (?=(?:[\w.-]+|\[[\da-f:.]+\]):\d+\/)/).map((item) => {
    const at = item.indexOf('/');
    const address = parseAddress(item.slice(0, at));
    assert(address !== undefined, `'${item}' is no host of a line`);
    return { host: address.host, port: address.port, disks: item.slice(at).split(/,(?=\/)/) };
  });
}

/**
 * Returns the ports at which the other hosts reach a host. They move with its port for clients. Each further disk takes
 * the next port after `node`; from 9990 on, as in `s3d init`, the eleventh would take that of the admin listener.
 */
export function portsOf({ port }: HostPort): Record<'exchange' | 'relay' | 'db' | 'raft' | 'node', number> {
  const moved = (usual: number): number => movePort(usual, port - 9000);
  return {
    exchange: moved(6650),
    relay: moved(6651),
    db: moved(clusterPorts.db),
    raft: moved(clusterPorts.raft),
    node: moved(7700),
  };
}
