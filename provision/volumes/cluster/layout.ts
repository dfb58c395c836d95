/** The layout of `s3d init -hosts`, below the own folder of each disk. */
import { join } from 'node:path';
import { codeText, usablePercent } from '../../../backend/distributed/erasure/codec.ts';
import { counted } from '../../../base/text/counted.ts';
import { UsageError } from '../../../server/errors.ts';
import { nodeCount, type ClusterChoice } from '../../plan/cluster_choice.ts';
import { defaultCode, defaultVoters, toleranceOf } from '../../plan/protection.ts';
import { foldersOnDisk, ownFolder, planCluster } from '../../plan/store_plan.ts';
import { chooseCode } from '../generated_config.ts';
import type { PreparedStore } from '../prepared_store.ts';
import type { VolumeSettings } from '../settings.ts';
import { portsOf, type Host } from './line.ts';
import type { OwnHost } from './own_host.ts';

/** @throws UsageError if the storage class has too little parity for the loss of a host */
export function chooseCluster(hosts: readonly Host[], settings: VolumeSettings): ClusterChoice {
  const hardware = { hosts: hosts.map(({ host }) => host), disks: hosts[0]?.disks ?? [] };
  const usual = defaultCode(hardware);
  const code = chooseCode(settings, { disks: nodeCount(hardware), usual });
  const choice = { ...hardware, code, voters: defaultVoters(hardware) };
  if (settings.parity === undefined || toleranceOf(choice, 'host').reads > 0) return choice;
  throw new UsageError(
    `${settings.parity.name}: with erasure code ${codeText(code)}, the loss of one host would lose objects; raise it, or leave it out to get ${codeText(usual)}`,
  );
}

export function describeCluster(choice: ClusterChoice): string {
  const { hosts, disks, code } = choice;
  const { reads, writes } = toleranceOf(choice, 'host');
  return `${hosts.length} hosts with ${counted(disks.length, 'disk')} each, and erasure code ${codeText(code)}: ${usablePercent(code)}% of the space is usable; reads go on with ${counted(reads, 'host')} down, writes with ${writes === 0 ? 'none' : writes}`;
}

/** Returns the IDs of a host's shard nodes. */
export function positionsOf({ hosts, disks }: ClusterChoice, host: string): number[] {
  return disks.map((_, at) => hosts.indexOf(host) * disks.length + at);
}

interface Known {
  readonly hosts: readonly Host[];
  readonly own: OwnHost;
  /** The own folders of this host's first disks, which may have changed their mount points. */
  readonly foundingFolders: readonly string[];
  readonly settings: VolumeSettings;
}

/** Returns the plan of the cluster as this host sees it, and the keys of the config that only this host has. */
export function layoutOf(
  choice: ClusterChoice,
  { hosts, own, foundingFolders, settings }: Known,
): Pick<PreparedStore, 'plan' | 'hostKeys'> {
  const plan = planCluster(choice, (name) => {
    const other = hosts.find(({ host }) => host === name && host !== own.host);
    const folders = other?.disks.map((path) => join(path, ownFolder)) ?? foundingFolders;
    return {
      ports: portsOf(other ?? own),
      nodePaths: folders.map((folder) => join(folder, foldersOnDisk.node)),
      dbPath: join(folders[0] ?? '', foldersOnDisk.db),
      keys: { require_mark: true, ...(other === undefined && { bind: own.bind }) },
    };
  });
  const { host: listening } = settings.address;
  const hostKeys = {
    // Commands such as `s3d disk replace` tell by `host` which of the hosts this is.
    ...(listening === undefined && { host: own.host }),
    ...(['0.0.0.0', '::', own.bind].includes(listening ?? '') && { host: own.host, bind: listening }),
    admin: { relay_port: portsOf(own).relay },
  };
  return { plan, hostKeys };
}
