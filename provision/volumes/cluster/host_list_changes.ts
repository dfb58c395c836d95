/** The changes of a host list. Nothing here reads or writes. */
import { dirname } from 'node:path';
import { isReserved, reserveForHost, type MemberSet } from '../../../backend/distributed/members/members.ts';
import { given } from '../../../base/given.ts';
import { listedReplica, type ReplicaList } from '../../../s3db/cluster/replica_list.ts';
import type { Roles } from '../../../server/config/roles.ts';
import { mountPointOf } from '../../../server/disks/directories.ts';
import { portsOf, type Host } from './line.ts';
import { entryOf, withEntry, type HostList, type HostEntry } from './host_list.ts';

/** Gives the disks of a new host IDs that no node has had. A folder that had one reserved keeps it, because it may be marked. */
export function admit(
  host: Host,
  before: { readonly hostList: HostList; readonly members: MemberSet },
): { readonly hostList: HostList; readonly members: MemberSet } {
  const { hostList, members } = before;
  const reserved = entryOf(hostList, host.host)?.disks.filter(({ state }) => state === 'reserved') ?? [];
  const used = [
    ...members.members.map(({ id }) => id),
    ...hostList.hosts.flatMap(({ disks }) => disks.map(({ node }) => node)),
  ];
  let next = Math.max(...used) + 1;
  const disks = host.disks.map((path, at) => ({
    path,
    node: reserved.find((disk) => disk.path === path)?.node ?? next++,
    port: portsOf(host).node + at,
    state: 'reserved' as const,
  }));
  return {
    hostList: withEntry(hostList, { host: host.host, port: host.port, disks, replicas: [] }),
    members: disks.reduce(
      (set, { node, port }) => reserveForHost(set, { id: node, host: host.host, port }),
      members,
    ),
  };
}

interface Facts {
  readonly own: Pick<Host, 'host' | 'port'>;
  readonly roles: Pick<Roles, 'nodes' | 'dbs'>;
  readonly members: MemberSet;
  readonly list: ReplicaList;
}

/** Returns the host list with what this host runs now, and with what the store knows of all nodes and replicas. */
export function withFacts(hostList: HostList, facts: Facts): HostList {
  const { members, list } = facts;
  const stateOf = (node: number): HostEntry['disks'][number]['state'] => {
    const member = members.members.find(({ id }) => id === node);
    if (member === undefined || isReserved(member)) return 'reserved';
    return member.state === 'removed' ? 'removed' : 'member';
  };
  const hosts = withEntry(hostList, ownEntry(hostList, facts)).hosts.map((entry) => ({
    ...entry,
    disks: entry.disks.map((disk) => ({ ...disk, state: stateOf(disk.node) })),
    // After a recovery without a host, another one may have got the ID of its replica.
    replicas: entry.replicas.filter(
      ({ id }) =>
        !list.left.includes(id) &&
        !hostList.hosts.some(({ host }) => host !== entry.host && host === listedReplica(list, id)?.host),
    ),
  }));
  return { ...hostList, hosts };
}

function ownEntry(hostList: HostList, { own, roles, members, list }: Facts): HostEntry {
  const before = entryOf(hostList, own.host);
  const known = before?.replicas.map(({ id }) => id) ?? [];
  const running = roles.nodes.map(({ id, port, path }) => ({
    path: mountPointOf(path),
    node: id,
    port,
    state: 'member' as const,
  }));
  // Disks from an older snapshot don't know of one that was added since.
  const forgotten = (before?.disks ?? []).filter(
    ({ node, path }) =>
      members.members.some(({ id, state }) => id === node && state !== 'removed') &&
      !running.some((disk) => disk.node === node || disk.path === path),
  );
  // A move that is given up before its replica is announced must leave nothing behind.
  const dbs = roles.dbs.filter(({ id }) => known.includes(id) || listedReplica(list, id) !== undefined);
  return {
    host: own.host,
    port: own.port,
    disks: [...running, ...forgotten],
    replicas: dbs.map(({ id, port, raft_port: raftPort, path, beside }) => ({
      id,
      port,
      raftPort,
      node: (roles.nodes.find((node) => dirname(node.path) === dirname(path)) ?? roles.nodes[0])?.id ?? 0,
      ...given({ beside }),
    })),
  };
}
