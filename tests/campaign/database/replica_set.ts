import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { DatabaseClient } from '../../../s3db/client/client.ts';
import { ClientEndpoint, type Answer, type Call } from '../../../s3db/client/client_endpoint.ts';
import type { Database } from '../../../s3db/database.ts';
import { RestLocks } from '../../../s3db/locks/rest_locks.ts';
import { LaneLink } from '../../../s3db/client/lane_link.ts';
import { StateMachine } from '../../../s3db/state/state_machine.ts';
import { dialPeer } from '../../../transport/peer.ts';
import { CampaignCluster, dbKeys, region, type CampaignOptions, type Replica } from '../campaign_cluster.ts';

const restPort = 6660;
const statusMs = 3000;

export interface ReplicaSetOptions extends CampaignOptions {
  readonly size: number;
  readonly driver: 'auto' | 'http3' | 'http2';
  /** Whether the clocks and disks of the processes can be manipulated; default: false. */
  readonly tampering?: boolean;
}

/** The fields of `/status` that campaigns need. */
export interface ReplicaStatus {
  readonly id: number;
  readonly role: string;
  readonly term: number;
  readonly leader_id: number | null;
  readonly commit_index: number;
  readonly applied_index: number;
  readonly last_index: number;
  readonly voters: readonly (number | string)[];
  readonly learners: readonly (number | string)[];
  readonly log?: { readonly syncs?: number };
}

/** The replicas of one database. Each is a process on its own host. */
export class ReplicaSet extends CampaignCluster {
  readonly ids: readonly number[];
  readonly #options: ReplicaSetOptions;
  readonly #endpoints = new Map<number, ClientEndpoint>();
  readonly #clients: Database[] = [];
  #closed = false;

  private constructor(options: ReplicaSetOptions) {
    super(options);
    this.#options = options;
    this.ids = Array.from({ length: options.size }, (_, i) => i + 1);
  }

  /** Creates config and certificates and starts all replicas. Doesn't wait for a leader. */
  static async start(options: ReplicaSetOptions): Promise<ReplicaSet> {
    const set = new ReplicaSet(options);
    await set.#prepare();
    for (const id of set.ids) await set.startReplica(id);
    return set;
  }

  async startReplica(id: number): Promise<void> {
    if (this.#closed) return;
    if (this.isRunning(id)) throw new Error(`db ${id} runs already`);
    const name = this.nameOf(id);
    this.spawnProcess(name, {
      prefix: this.options.network.prefix(id),
      args: ['-db', '-config', this.configFile('cluster'), '-db-node', String(id)],
      env: this.#options.tampering === true ? await this.tamperedEnvironment(name) : {},
    });
  }

  /** Returns the name of a replica's process. */
  nameOf(id: number): string {
    return `db-${id}`;
  }

  pid(id: number): number | undefined {
    return this.process(this.nameOf(id))?.pid;
  }

  isRunning(id: number): boolean {
    return this.process(this.nameOf(id))?.running ?? false;
  }

  async stop(id: number, signal: 'SIGKILL' | 'SIGTERM'): Promise<void> {
    await this.kill(this.nameOf(id), signal);
  }

  /**
   * Sets whether the replica may end by itself. A replica that was removed from the cluster does so when it learns of
   * it.
   */
  setMayEnd(id: number, mayEnd: boolean): void {
    const replica = this.process(this.nameOf(id));
    if (replica !== undefined) replica.mayEnd = mayEnd;
  }

  pause(id: number): void {
    this.process(this.nameOf(id))?.signal('SIGSTOP');
  }

  resume(id: number): void {
    this.process(this.nameOf(id))?.signal('SIGCONT');
  }

  /** Addresses at which the replicas listen for each other. */
  get listeners(): { readonly host: number; readonly port: number }[] {
    return this.ids.flatMap((host) => {
      const { port, raft_port } = this.addressOf(host);
      return [
        { host, port },
        { host, port: raft_port },
      ];
    });
  }

  directoryOf(id: number): string {
    return join(this.basePath, `db-${id}`);
  }

  async wipe(id: number): Promise<void> {
    if (this.isRunning(id)) throw new Error(`db ${id} runs`);
    await rm(this.directoryOf(id), { recursive: true });
  }

  /** Returns the status of a replica, or undefined if it doesn't answer in time. */
  async status(id: number): Promise<ReplicaStatus | undefined> {
    const answer = await this.call(id, { method: 'GET', path: '/status', headers: {} }, statusMs);
    if (answer?.status !== 200) return undefined;
    return JSON.parse(Buffer.from(answer.body).toString()) as ReplicaStatus;
  }

  async statuses(): Promise<readonly (ReplicaStatus | undefined)[]> {
    return Promise.all(this.ids.map((id) => this.status(id)));
  }

  /** Returns the leader. If several replicas claim to lead, the one with the highest term counts. */
  async leader(): Promise<number | undefined> {
    const leading = (await this.statuses()).filter((status) => status?.role === 'leader');
    return leading.toSorted((a, b) => (b?.term ?? 0) - (a?.term ?? 0))[0]?.id;
  }

  /** Sends a signed request to one replica. Returns undefined if no answer comes in time. */
  async call(id: number, call: Call, timeoutMs: number): Promise<Answer | undefined> {
    const endpoint = this.#endpoints.get(id);
    if (endpoint === undefined) throw new Error(`no db ${id}`);
    try {
      return await endpoint.send(call, AbortSignal.timeout(timeoutMs));
    } catch {
      // The replica is down, isolated or paused, which is normal in a campaign.
      return undefined;
    }
  }

  async post(id: number, path: string, body: object, timeoutMs = 15_000): Promise<Answer | undefined> {
    const headers = { 'content-type': 'application/json', 'x-s3db-timeout-ms': String(timeoutMs - 100) };
    return this.call(
      id,
      { method: 'POST', path, headers, body: Buffer.from(JSON.stringify(body)) },
      timeoutMs,
    );
  }

  addressOf(id: number): { id: number; host: string; port: number; raft_port: number } {
    const { port } = this.#replica(id);
    return { id, host: this.options.network.address(id), port, raft_port: port + 1000 };
  }

  /**
   * Opens a REST client for some replicas. It is closed together with the set.
   * @param connections number for each replica; HTTP/1.1 carries one call at a time
   */
  async client(ids: readonly number[] = this.ids, connections = 8): Promise<Database> {
    const client = await DatabaseClient.open({
      endpoints: ids.map((id) => this.endpointOf(this.#replica(id))),
      ca: this.ca,
      region,
      ...dbKeys,
      connections,
    });
    this.#clients.push(client);
    return client;
  }

  /** Returns a client for the lock routes of one replica. */
  lockClient(id: number): RestLocks {
    const { host, port, servername } = this.endpointOf(this.#replica(id));
    const urls = [`https://${host}:${port}`];
    return new RestLocks({ urls, servername, service: 's3db', ca: this.ca, region, ...dbKeys });
  }

  /** Opens a client that uses the transport, like a gateway. It is closed together with the set. */
  laneClient(ids: readonly number[] = this.ids): Database {
    const links = ids.map((id) => {
      const { host, port, raft_port } = this.addressOf(id);
      const peer = dialPeer({
        driver: this.#options.driver === 'auto' ? 'http2' : this.#options.driver,
        host,
        port: raft_port,
        peer: `db-${id}`,
        self: 'gateway-1',
        clusterId: this.cluster.id,
        secret: this.cluster.secret,
        tls: { ca: this.ca },
      });
      return new LaneLink(`${host}:${port}`, peer);
    });
    const client = DatabaseClient.over(links);
    this.#clients.push(client);
    return client;
  }

  /** Returns what another program needs to call a replica over REST. `ca` is the path of a PEM file. */
  restAccess(id: number): {
    readonly url: string;
    readonly ca: string;
    readonly serverName: string;
    readonly region: string;
    readonly accessKeyId: string;
    readonly secretAccessKey: string;
  } {
    const { host, port, servername } = this.endpointOf(this.#replica(id));
    return { url: `https://${host}:${port}`, ca: this.caFile, serverName: servername, region, ...dbKeys };
  }

  /**
   * Returns the digest of a stopped replica's content and the index of its last applied entry.
   * @throws if a single read of a row differs from the scan
   */
  async digest(id: number): Promise<{ readonly index: number; readonly digest: string }> {
    const state = await StateMachine.open(this.directoryOf(id));
    try {
      await checkSingleReads(state);
      return { index: state.applied.index, digest: await state.digest() };
    } finally {
      await state.close();
    }
  }

  /** Ends all processes. No process can be started after that. */
  async close(): Promise<void> {
    this.#closed = true;
    for (const client of this.#clients) await client.close();
    for (const endpoint of this.#endpoints.values()) await endpoint.close();
    await this.killAll();
  }

  async #prepare(): Promise<void> {
    const databases = this.ids.map((id) => this.replicaTable(this.#replica(id), `db-${id}/`));
    const top = `version = "1.0"\nregion = "${region}"\nbase_path = "${this.basePath}"`;
    const transport = `[transport]\ndriver = "${this.#options.driver}"`;
    await this.makeCertificates('cluster', [top, transport, ...databases].join('\n'));
    for (const id of this.ids) {
      const endpoint = this.endpointOf(this.#replica(id));
      const options = { endpoint, ca: this.ca, region, ...dbKeys, connections: 4 };
      this.#endpoints.set(id, new ClientEndpoint(options));
    }
  }

  #replica(id: number): Replica {
    return { id, host: id, port: this.options.network.canCut ? restPort : loopbackPort() + id };
  }
}

/**
 * Returns the first port for loopback. It depends on the process id, so that two runs at the same time don't conflict.
 */
function loopbackPort(): number {
  return 12_000 + (process.pid % 900) * 20;
}

/** Checks that a single read of each row returns the same as a scan. */
async function checkSingleReads(state: StateMachine): Promise<void> {
  const backup = await state.openBackup();
  try {
    for await (const [levelKey, value] of backup.rows()) {
      const end = levelKey.indexOf(0);
      const place = {
        table: Buffer.from(levelKey.subarray(0, end)).toString(),
        key: levelKey.subarray(end + 1),
      };
      const single = await state.get(place.table, place.key);
      const [many] = await state.getMany([place]);
      for (const found of [single, many]) {
        if (found !== undefined && Buffer.compare(found, value) === 0) continue;
        throw new Error(`row ${Buffer.from(levelKey).toString('hex')} does not read as in a scan`);
      }
    }
  } finally {
    await backup.close();
  }
}
