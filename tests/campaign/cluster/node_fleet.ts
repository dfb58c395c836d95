import { execFile } from 'node:child_process';
import { mkdir, readdir, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { quietLogger } from '../../../base/testing/quiet_logger.ts';
import type { Database } from '../../../s3db/database.ts';
import { PostgresDatabase } from '../../../s3db/postgres/postgres_database.ts';
import { parsePostgresUrl } from '../../../s3db/postgres/url.ts';
import { canMountDisks, Disk } from '../../harness/disks.ts';
import { postgresTable } from '../../harness/postgres_server.ts';
import type { CampaignOptions, Replica } from '../campaign_cluster.ts';
import { Fleet, type Address } from './fleet.ts';
import { Patroni } from './patroni.ts';
import { startSingleServer, type PostgresEngine } from './postgres_engine.ts';
import type { Place, Tolerance } from './protection.ts';

const run = promisify(execFile);
const databasePort = 6660;
const firstNodes = 5;
/** Number of nodes that may be added, one after another. They all run on the last host. */
const laterNodes = 12;
export const databaseIds: readonly number[] = [1, 2, 3];
/** The node whose directory is a small file system, if mounts are allowed. */
export const nodeOnSmallDisk = 4;

/** Number of hosts: one for each database, one for each of the first nodes, and one for all later nodes. */
export const hostsOfNodeFleet = databaseIds.length + firstNodes + 1;

/**
 * Three databases and initially five shard nodes with gateways. Each process has its own host, and a gateway has the ID
 * of its node. Each has its own ports too, because without network namespaces all hosts have the same address.
 */
export class NodeFleet extends Fleet {
  readonly code = { data: 3, parity: 2 };
  /** A pause normally takes one or two seconds; the rest is for machines on which all processes share two cores. */
  readonly writeProbe = { betweenMs: 100, maxPauseMs: 10_000 };
  /** The node that was added last, while it is a member. */
  extraNode: number | undefined;
  /** Ports of nodes that were replaced at another address. */
  readonly #moved = new Map<number, number>();
  #nextNode = firstNodes;
  #postgres: PostgresEngine | undefined;
  #smallDisk: Disk | undefined;

  /** @param engine what takes the place of the three databases: with `postgres` one server, with `patroni` three */
  static async start(options: CampaignOptions, engine: 's3db' | 'postgres' | 'patroni'): Promise<NodeFleet> {
    const fleet = new NodeFleet(options);
    if (engine === 'postgres') fleet.#postgres = await startSingleServer(options.network);
    if (engine === 'patroni') fleet.#postgres = await Patroni.create(options, databaseIds);
    if (canMountDisks) fleet.#smallDisk = await Disk.mount(fleet.directoryOf(nodeOnSmallDisk));
    await writeFile(fleet.configFile('all'), fleet.#config());
    // Creates the certificates for later nodes too.
    await fleet.makeCertificates('certificates', fleet.#config(firstNodes + laterNodes - 1, true));
    await fleet.startDatabases();
    await Promise.all(Array.from({ length: firstNodes }, (_, id) => fleet.startNode(id)));
    return fleet;
  }

  get postgres(): PostgresEngine | undefined {
    return this.#postgres;
  }

  get smallDisk(): Disk | undefined {
    return this.#smallDisk;
  }

  get replicas(): readonly Replica[] {
    return this.#postgres === undefined
      ? databaseIds.map((id) => ({ id, host: id, port: databasePort + id }))
      : [];
  }

  /** The code allows for two hosts, but the quorum of three databases for one. On loopback there is only one host. */
  get allowed(): Tolerance {
    if (!this.options.network.canCut) return { nodes: 2, hosts: 0 };
    return { nodes: 2, hosts: this.#postgres === undefined ? 1 : 2 };
  }

  /** The nodes that are members now. */
  get gateways(): readonly number[] {
    const first = Array.from({ length: firstNodes }, (_, id) => id);
    return this.extraNode === undefined ? first : [...first, this.extraNode];
  }

  nameOf(node: number): string {
    return `node-${node}`;
  }

  hostOf(node: number): number {
    return databaseIds.length + 1 + Math.min(node, firstNodes);
  }

  placeOf(node: number): Place {
    return { host: this.addressOf(node).host };
  }

  async heal(): Promise<void> {
    await this.#smallDisk?.empty();
    for (const { id } of this.replicas) await this.healProcess(`db-${id}`);
    await this.startDatabases();
    for (const id of this.gateways) {
      await this.healProcess(`node-${id}`);
      if (this.process(`node-${id}`)?.running !== true) await this.startNode(id);
    }
  }

  /** Returns the id of a node that never existed before, or undefined if there is none left. */
  takeNewNode(): number | undefined {
    if (this.#nextNode >= firstNodes + laterNodes) return undefined;
    this.#nextNode += 1;
    return this.#nextNode - 1;
  }

  /** Starts the databases that don't run. A single one would wait for the others, so all are started together. */
  async startDatabases(): Promise<void> {
    await this.postgres?.start();
    const stopped = this.replicas.filter(({ id }) => this.process(`db-${id}`)?.running !== true);
    await Promise.all(stopped.map(({ id }) => this.#startDatabase(id)));
  }

  async #startDatabase(id: number): Promise<void> {
    await this.startOnHost(`db-${id}`, {
      host: id,
      args: ['-db', '-config', this.configFile('all'), '-db-node', String(id)],
    });
  }

  async startNode(id: number): Promise<void> {
    // A later or moved node has its own config. The others learn its address only from the cluster's members.
    const config = id < firstNodes && !this.#moved.has(id) ? 'all' : `node-${id}`;
    await writeFile(this.configFile(config), this.#config(id));
    const gateway = ['-host', this.gatewayOf(id).host, '-port', String(this.gatewayOf(id).port)];
    await this.startOnHost(`node-${id}`, {
      host: this.hostOf(id),
      args: ['-config', this.configFile(config), '-node', String(id), ...gateway],
    });
  }

  directoryOf(node: number): string {
    return join(this.basePath, 'shards', `node-${node}`);
  }

  async wipe(node: number): Promise<void> {
    // Removes only the content, because the directory may be a mount point.
    await rm(join(this.directoryOf(node), 'log'), { recursive: true, force: true });
    await rm(join(this.directoryOf(node), 'index'), { recursive: true, force: true });
    await rm(join(this.directoryOf(node), 'stamp.json'), { force: true });
    await rm(join(this.directoryOf(node), 'scrub.json'), { force: true });
  }

  /**
   * Copies the disk of a stopped node.
   * @returns the copy's directory
   */
  async copyDisk(node: number): Promise<string> {
    const copy = join(this.options.directory, `copy-of-node-${node}`);
    await rm(copy, { recursive: true, force: true });
    await mkdir(copy);
    // Segments have their full size from the start and consist mostly of holes.
    await run('cp', ['-a', '--sparse=always', `${this.directoryOf(node)}/.`, copy]);
    return copy;
  }

  /** Restores the disk of a stopped node from a copy. */
  async restoreDisk(node: number, copy: string): Promise<void> {
    const directory = this.directoryOf(node);
    for (const name of await readdir(directory)) await rm(join(directory, name), { recursive: true });
    await run('cp', ['-a', '--sparse=always', `${copy}/.`, directory]);
    await rm(copy, { recursive: true });
  }

  /** Changes the node's port from its next start on, as if another machine had replaced it. */
  moveNode(id: number): void {
    this.#moved.set(id, (this.#moved.get(id) ?? 9990 + id) + 40);
  }

  /** Addresses at which the processes listen for each other. */
  get listeners(): { readonly host: number; readonly port: number }[] {
    return [
      ...(this.postgres?.listeners ?? []),
      ...this.replicas.flatMap(({ host, port }) => [
        { host, port },
        { host, port: port + 1000 },
      ]),
      ...this.gateways.map((id) => ({ host: this.hostOf(id), port: this.addressOf(id).port })),
    ];
  }

  gatewayOf(id: number): Address {
    return {
      host: this.options.network.address(this.hostOf(id)),
      port: 8443 + 10 * id,
    };
  }

  addressOf(id: number): Address {
    return {
      host: this.options.network.address(this.hostOf(id)),
      port: this.#moved.get(id) ?? 9990 + id,
    };
  }

  override async database(): Promise<Database> {
    if (this.#postgres === undefined) return super.database();
    return PostgresDatabase.open({
      url: parsePostgresUrl(this.#postgres.url),
      clusterId: this.cluster.id,
      logger: quietLogger,
    });
  }

  override async close(): Promise<void> {
    await super.close();
    await this.postgres?.remove();
    await this.#smallDisk?.close();
  }

  #config(own?: number, all = false): string {
    const databases = this.replicas.map((replica) => this.replicaTable(replica, `db/node-${replica.id}/`));
    const ids = Array.from({ length: all ? firstNodes + laterNodes : firstNodes }, (_, id) => id);
    const nodes = [...new Set([...ids, ...(own === undefined ? [] : [own])])].map((id) => {
      const { host, port } = this.addressOf(id);
      // By its capacity, the node on the small disk would get hardly any shards.
      return `[[nodes]]\nid = ${id}\nhost = "${host}"\nport = ${port}\npath = "shards/node-${id}/"\nweight = 1`;
    });
    return this.configText({ host: this.hostOf(0), basePath: this.basePath }, [
      ...(this.#postgres === undefined ? databases : [postgresTable(this.#postgres)]),
      ...nodes,
      // The class has as many shards as STANDARD and more parity, so the same faults are allowed.
      `[[storage_classes]]\nname = "STANDARD_IA"\ndata = ${this.code.data - 1}\nparity = ${this.code.parity + 1}`,
    ]);
  }
}
