/** The layout of `s3d init -hosts`, below the own folder of each disk. */
import { join } from 'node:path';
import { counted } from '../../../base/text/counted.ts';
import { UsageError } from '../../../server/errors.ts';
import type { Tables } from '../../plan/config_text.ts';
import { foldersOnDisk } from '../../plan/local_disks.ts';
import { databasePlaces } from '../../plan/places.ts';
import { codeText, nodeCount, usablePercent, type Code, type Hardware } from '../../plan/plan.ts';
import { defaultCode, defaultVoters, toleranceOf } from '../../plan/protection.ts';
import { chooseCode } from '../generated_config.ts';
import { distributedTables } from '../machine.ts';
import { databaseKey, type Secrets } from '../secrets.ts';
import type { VolumeSettings } from '../settings.ts';
import type { PlacedDisk } from '../store.ts';
import { ownFolder } from '../volumes.ts';
import { portsOf, type Host } from './line.ts';
import type { OwnHost } from './own_host.ts';

export interface ClusterPlan extends Hardware {
  readonly code: Code;
  readonly voters: number;
}

/** @throws UsageError if the storage class has too little parity for the loss of a host */
export function planCluster(hosts: readonly Host[], settings: VolumeSettings): ClusterPlan {
  const hardware = { hosts: hosts.map(({ host }) => host), disks: hosts[0]?.disks ?? [] };
  const usual = defaultCode(hardware);
  const code = chooseCode(settings, { disks: nodeCount(hardware), usual });
  const plan = { ...hardware, code, voters: defaultVoters(hardware) };
  if (settings.parity === undefined || toleranceOf(plan, 'host').reads > 0) return plan;
  throw new UsageError(
    `${settings.parity.name}: with erasure code ${codeText(code)}, the loss of one host would lose objects; raise it, or leave it out to get ${codeText(usual)}`,
  );
}

export function describePlan(plan: ClusterPlan): string {
  const { hosts, disks, code } = plan;
  const { reads, writes } = toleranceOf(plan, 'host');
  return `${hosts.length} hosts with ${counted(disks.length, 'disk')} each, and erasure code ${codeText(code)}: ${usablePercent(code)}% of the space is usable; reads go on with ${counted(reads, 'host')} down, writes with ${writes === 0 ? 'none' : writes}`;
}

/** Returns the IDs of a host's shard nodes. */
export function positionsOf({ hosts, disks }: ClusterPlan, host: string): number[] {
  return disks.map((_, at) => hosts.indexOf(host) * disks.length + at);
}

interface Known {
  readonly hosts: readonly Host[];
  readonly own: OwnHost;
  /** The disks of this host, which may have changed their mount points. */
  readonly disks: readonly PlacedDisk[];
  readonly secrets: Secrets;
  readonly settings: VolumeSettings;
}

/** Returns the keys of this host's config that describe the cluster. */
export function layoutOf(plan: ClusterPlan, { hosts, own, disks, secrets, settings }: Known): Tables {
  const voters = databasePlaces(plan, plan.voters).map(({ host }) => host);
  const places = hosts.map((one) => {
    const isOwn = one.host === own.host;
    return {
      ports: portsOf(one),
      folders: isOwn ? disks.map(({ folder }) => folder) : one.disks.map((path) => join(path, ownFolder)),
      member: { host: one.host, require_mark: true, ...(isOwn && { bind: own.bind }) },
    };
  });
  const { host: listening } = settings.address;
  return {
    ...distributedTables,
    // Commands such as `s3d disk replace` tell by `host` which of the hosts this is.
    ...(listening === undefined && { host: own.host }),
    ...(['0.0.0.0', '::', own.bind].includes(listening ?? '') && { host: own.host, bind: listening }),
    admin: { relay_port: portsOf(own).relay },
    rs: plan.code,
    db: places
      .filter(({ member }) => voters.includes(member.host))
      .map(({ ports, folders: [folder = ''], member }, at) => ({
        id: at + 1,
        ...member,
        port: ports.db,
        raft_port: ports.raft,
        path: join(folder, foldersOnDisk.db),
        ...databaseKey(secrets.files),
      })),
    nodes: places
      .flatMap(({ ports, folders, member }) =>
        folders.map((folder, at) => ({
          ...member,
          port: ports.node + at,
          path: join(folder, foldersOnDisk.node),
        })),
      )
      .map((node, id) => ({ id, ...node })),
  };
}
