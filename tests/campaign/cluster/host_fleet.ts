import { cp, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { parseFlags } from '../../../server/config/flags.ts';
import { loadConfig } from '../../../server/config/load.ts';
import { markNode, markReplica } from '../../../server/disks/marks.ts';
import { canMountDisks, Disk } from '../../harness/disks.ts';
import type { CampaignOptions, Replica } from '../campaign_cluster.ts';
import { Fleet, type Address } from './fleet.ts';
import type { Layout } from './layouts.ts';
import type { Place, Tolerance } from './protection.ts';

const diskBytes = 4 * 1024 ** 3;
const openNodesPreload = new URL('./open_nodes_preload.ts', import.meta.url).href;

/** A disk of a host, with the shard node in its folder `shards` and perhaps a replica in `db`. */
export interface Bay {
  readonly disk: Disk;
  readonly host: number;
  readonly zone: string | undefined;
  readonly node: number;
  readonly replica: Replica | undefined;
}

/** One process on each host, with real disks that must have marks. A gateway has the number of its host. */
export class HostFleet extends Fleet {
  readonly code: Layout['code'];
  readonly allowed: Tolerance;
  /** A process has to notice that one of its disks has failed, and several campaigns may share the machine. */
  readonly writeProbe = { betweenMs: 500, maxPauseMs: 30_000 };
  readonly gateways: readonly number[];
  readonly replicas: readonly Replica[];
  readonly bays: readonly Bay[];

  private constructor(options: CampaignOptions, layout: Layout, bays: readonly Bay[]) {
    super(options);
    this.code = layout.code;
    this.allowed = layout.allowed;
    this.gateways = layout.hosts.map((_, at) => at + 1);
    this.replicas = bays.flatMap(({ replica }) => replica ?? []);
    this.bays = bays;
  }

  static async start(options: CampaignOptions, layout: Layout): Promise<HostFleet> {
    if (!canMountDisks || !options.network.canCut) {
      throw new Error('this layout needs root, loop devices and network namespaces');
    }
    const fleet = new HostFleet(options, layout, await mountBays(options.directory, layout));
    await fleet.makeCertificates('certificates', fleet.#config(1, fleet.basePath));
    await fleet.#markAll();
    for (const host of fleet.gateways) await fleet.install(host);
    await fleet.heal();
    return fleet;
  }

  nameOf(host: number): string {
    return `host-${host}`;
  }

  hostOf(host: number): number {
    return host;
  }

  gatewayOf(host: number): Address {
    return { host: this.options.network.address(host), port: 8443 };
  }

  placeOf(node: number): Place {
    const bay = this.bays[node];
    if (bay === undefined) throw new RangeError(`there is no node ${node}`);
    return { host: this.gatewayOf(bay.host).host, zone: bay.zone };
  }

  baysOf(host: number): Bay[] {
    return this.bays.filter((bay) => bay.host === host);
  }

  /** Gives a host a new system disk, which has only the config, the secret and the certificates. */
  async install(host: number): Promise<void> {
    const basePath = join(this.options.directory, this.nameOf(host), 'system');
    await rm(basePath, { recursive: true, force: true });
    await cp(this.basePath, basePath, { recursive: true });
    await writeFile(this.configFile(this.nameOf(host)), this.#config(host, basePath));
  }

  async startHost(host: number): Promise<void> {
    const name = this.nameOf(host);
    const isAlone = this.gateways.length === 1;
    await this.startOnHost(name, {
      host,
      args: ['-config', this.configFile(name), ...(isAlone ? [] : ['-node-host', this.gatewayOf(host).host])],
      preload: isAlone ? openNodesPreload : undefined,
    });
  }

  /** Kills a host's process, and loses what its disks haven't synced. */
  async cutPower(host: number): Promise<void> {
    await this.kill(this.nameOf(host));
    for (const { disk } of this.baysOf(host)) await disk.cutPower();
  }

  /** Takes an empty disk into use, as an operator does. */
  async markReplaced({ host, disk }: Bay): Promise<void> {
    await this.runCommand(host, [
      'disk',
      'replace',
      disk.path,
      '-config',
      this.configFile(this.nameOf(host)),
    ]);
  }

  async heal(): Promise<void> {
    for (const { disk } of this.bays) {
      await disk.restore();
      await disk.empty();
    }
    for (const host of this.gateways) await this.healProcess(this.nameOf(host));
    // The hosts start together, because a replica isn't ready without a majority.
    const stopped = this.gateways.filter((host) => !this.runningGateways.includes(host));
    await Promise.all(stopped.map((host) => this.startHost(host)));
  }

  override async close(): Promise<void> {
    // A process that waits for a hanging disk can't end.
    for (const { disk } of this.bays) await disk.resume();
    await super.close();
    for (const { disk } of this.bays) await disk.close();
  }

  /** Marks the disks as `s3d init -disks` does. */
  async #markAll(): Promise<void> {
    const config = await loadConfig(this.configFile('certificates'), parseFlags([], {}));
    for (const node of config.nodes) await markNode(node, { config, clusterId: this.cluster.id });
    for (const db of config.db) await markReplica(db, { mayFound: true });
  }

  #config(own: number, basePath: string): string {
    const replicas = this.bays.flatMap(({ replica, disk }) =>
      replica === undefined
        ? []
        : `${this.replicaTable(replica, join(disk.path, 'db'))}\nrequire_mark = true`,
    );
    const nodes = this.bays.map(
      ({ node, host, zone, disk }) => `[[nodes]]
id = ${node}
host = "${this.gatewayOf(host).host}"
port = ${9990 + node}
path = "${join(disk.path, 'shards')}"
require_mark = true
${zone === undefined ? '' : `zone = "${zone}"`}`,
    );
    return this.configText({ host: own, basePath }, [...replicas, ...nodes]);
  }
}

async function mountBays(directory: string, layout: Layout): Promise<Bay[]> {
  const bays: Bay[] = [];
  for (const [at, { disks, replicas, zone }] of layout.hosts.entries()) {
    const host = at + 1;
    for (let slot = 0; slot < disks; slot++) {
      const id = bays.filter(({ replica }) => replica !== undefined).length + 1;
      bays.push({
        disk: await Disk.mount(join(directory, `host-${host}`, `disk-${slot + 1}`), diskBytes),
        host,
        zone,
        node: bays.length,
        replica: slot < replicas ? { id, host, zone, port: 6660 + slot } : undefined,
      });
    }
  }
  return bays;
}
