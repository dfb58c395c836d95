import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { loadClusterSecret } from '../../server/certificates/cluster_secret.ts';
import { certificateName } from '../../transport/peer_name.ts';
import { BaseCluster } from '../harness/base_cluster.ts';
import type { TestNetwork } from './network/test_network.ts';
import { SlowDisk } from './slow_disk.ts';
import { withSmallMemory } from './small_memory.ts';
import { SteppedClock } from './stepped_clock.ts';

export const dbKeys = { accessKeyId: 'campaign-db-key', secretAccessKey: 'campaign-db-secret-key' };
export const region = 'campaign-1';

export interface CampaignOptions {
  readonly network: TestNetwork;
  /** Directory for config, certificates and data. */
  readonly directory: string;
  readonly logDirectory: string;
  /** Value of `[transport] driver`. Default: `auto`. */
  readonly transport?: string;
  /** Program of an earlier release, which some of the processes run. */
  readonly earlierProgram?: string | undefined;
}

/** Replica of s3db. `host` is the number of its host in the network. */
export interface Replica {
  readonly id: number;
  readonly host: number;
  readonly zone?: string | undefined;
  readonly port: number;
}

/** Cluster on the hosts of a test network, whose processes have clocks and disks that a fault can change. */
export abstract class CampaignCluster extends BaseCluster {
  protected readonly options: CampaignOptions;
  #identity: { readonly id: string; readonly secret: Uint8Array } = { id: '', secret: new Uint8Array() };

  protected constructor(options: CampaignOptions) {
    super({ basePath: join(options.directory, 'data'), logDirectory: options.logDirectory });
    this.options = options;
  }

  get cluster(): { readonly id: string; readonly secret: Uint8Array } {
    return this.#identity;
  }

  get transport(): string {
    return this.options.transport ?? 'auto';
  }

  /** Returns the clock of a process. It stays the same after a restart. */
  clockOf(name: string): SteppedClock {
    return new SteppedClock(join(this.options.directory, `clock-${name}`));
  }

  /** Returns the disk of a process. It stays the same after a restart. */
  diskOf(name: string): SlowDisk {
    return new SlowDisk(join(this.options.directory, `slow-disk-${name}`));
  }

  /** Returns the variables with which a process follows `clockOf` and `diskOf`. */
  protected async tamperedEnvironment(name: string): Promise<Record<string, string>> {
    return withSmallMemory({ ...(await this.clockOf(name).environment()), ...this.diskOf(name).environment });
  }

  /** Writes a config, and creates the secret and the certificates for all its processes in `basePath`. */
  protected async makeCertificates(name: string, config: string): Promise<void> {
    await writeFile(this.configFile(name), config);
    await this.prepare(this.configFile(name));
    const { clusterId, secret } = await loadClusterSecret(join(this.basePath, 'cluster.secret'));
    this.#identity = { id: clusterId, secret };
  }

  protected configFile(name: string): string {
    return join(this.options.directory, `${name}.toml`);
  }

  /** Returns the table of a replica in the config. Its Raft port is the default, 1000 above its port. */
  protected replicaTable({ id, host, port }: Replica, path: string): string {
    return `[[db]]
id = ${id}
host = "${this.options.network.address(host)}"
port = ${port}
path = "${path}"
access_key_id = "${dbKeys.accessKeyId}"
secret_access_key = "${dbKeys.secretAccessKey}"`;
  }

  /** Returns where a client reaches a replica, and the name in its certificate. */
  protected endpointOf({ id, host, port }: Replica): { host: string; port: number; servername: string } {
    const servername = certificateName(`db-${id}`, this.cluster.id);
    return { host: this.options.network.address(host), port, servername };
  }
}
