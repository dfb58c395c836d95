import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { hasCode } from '../../base/system_errors.ts';
import { messageOf } from '../../base/text/error_causes.ts';
import { jsonFields } from '../../base/parsing/json_fields.ts';
import {
  ClientEndpoint,
  type Answer,
  type Call,
  type EndpointOptions,
} from '../../s3db/client/client_endpoint.ts';
import { essential, type Operation, type ScanPage, type ScanRequest } from '../../s3db/database.ts';
import type { StatusInfo } from '../../s3db/server/database_service.ts';
import { formatAddress } from '../../base/http/address.ts';
import { ownText, readPemFile, TextEncodingError } from '../../base/files/text_file.ts';
import { parseJson } from '../../base/parsing/json.ts';
import type { Contact, ReplicaDiscovery } from '../../s3db/client/replica_discovery.ts';
import { downloadBackup } from './backup_source.ts';
import { endpointOptions, openDiscovery, type DatabaseAccess } from './discovery.ts';
import { hasSeeds } from '../config/discovery.ts';
import { withEmbeddedDatabase } from '../config/embedded_database.ts';
import { parseFlags } from '../config/flags.ts';
import { CertificateError } from '../certificates/errors.ts';
import { loadClusterSecret } from '../certificates/cluster_secret.ts';
import type { Config } from '../config/config.ts';
import { UsageError } from '../errors.ts';
import { certificateDirectory } from '../certificates/cluster_identity.ts';

/** The database refused a request. */
export class DatabaseRefusedError extends Error {
  override readonly name = 'DatabaseRefusedError';
}

interface Address {
  readonly id: number;
  readonly host: string;
  readonly port: number;
}

const callMs = 30_000;
const statusMs = 3000;
const retryPauseMs = 500;
/** Interval at which a command that runs for long looks for changes of the replicas. */
const searchEveryMs = 5000;
/** Status codes after which a request can be repeated. */
const passing: ReadonlySet<number> = new Set([500, 502, 503, 504]);

/** Client for the REST API of a cluster's database replicas. Signs requests with the key pair in the config. */
export class DatabaseAdmin {
  readonly #access: DatabaseAccess;
  readonly #discovery: ReplicaDiscovery;
  readonly #endpoints = new Map<string, ClientEndpoint>();
  #searchedMs = 0;

  private constructor(access: DatabaseAccess, discovery: ReplicaDiscovery) {
    this.#access = access;
    this.#discovery = discovery;
  }

  /**
   * Opens the client, and asks the cluster for its replicas.
   * @throws UsageError when the config has no database, no seed answers, or its CA or secret can't be read
   */
  static async open(config: Config, caFile?: string): Promise<DatabaseAdmin> {
    if (config.db.length === 0 && !hasSeeds(config)) {
      throw new UsageError(
        `${config.file}: db: there is no [[db]], and no [discovery] seeds; ${stepWithoutDatabase(config)}`,
      );
    }
    try {
      const { clusterId } = await loadClusterSecret(config.cluster.secret_file);
      const ca = await readPemFile(caFile ?? join(certificateDirectory(config), 'ca.pem'));
      const access = { config, ca, clusterId };
      const discovery = await openDiscovery(access, (message) => process.stderr.write(`s3d: ${message}\n`));
      const admin = new DatabaseAdmin(access, discovery);
      const problems = await admin.discover();
      if (admin.addresses.length > 0) return admin;
      throw new UsageError(
        [`${config.file}: discovery.seeds: no seed names the replicas`, ...problems].join('\n'),
      );
    } catch (error) {
      if (error instanceof CertificateError || error instanceof TextEncodingError || hasCode(error, 'ENOENT'))
        throw new UsageError((error as Error).message);
      throw error;
    }
  }

  get addresses(): readonly Address[] {
    return this.#discovery.replicas;
  }

  /** IDs of the read replicas. */
  get readReplicas(): readonly number[] {
    return this.#discovery.replicas.filter(({ readReplica }) => readReplica === true).map(({ id }) => id);
  }

  /** Asks the cluster for its replicas, and remembers them for later commands. Returns the problems of the search. */
  async discover(): Promise<readonly string[]> {
    const problems = await this.#discovery.search();
    this.#searchedMs = performance.now();
    return problems;
  }

  /** Returns how to reach each replica that belongs to the cluster now. */
  async endpoints(): Promise<readonly EndpointOptions[]> {
    if (performance.now() - this.#searchedMs > searchEveryMs) await this.discover();
    return this.#discovery.members.map((address) => endpointOptions(this.#access, address));
  }

  /** Returns the status of each database by ID, or an error message if the database doesn't report its status. */
  async statuses(): Promise<ReadonlyMap<number, StatusInfo | string>> {
    const statuses = await Promise.all(
      this.addresses.map(async (address): Promise<[number, StatusInfo | string]> => {
        try {
          const call = { method: 'GET', path: '/status', headers: {} } as const;
          const answer = await this.#endpoint(address).send(call, AbortSignal.timeout(statusMs));
          if (answer.status !== 200) return [address.id, reasonOf(answer)];
          return [address.id, parseJson(ownText(answer.body)) as StatusInfo];
        } catch (error) {
          return [address.id, messageOf(error)];
        }
      }),
    );
    return new Map(statuses);
  }

  /**
   * Sends a request to one database.
   * @throws DatabaseRefusedError
   */
  async ask(id: number, call: Call): Promise<Readonly<Record<string, unknown>>> {
    const address = this.addresses.find((one) => one.id === id);
    if (address === undefined)
      throw new UsageError(`${this.#access.config.file}: there is no [[db]] with id ${id}`);
    return okJson(await this.#endpoint(address).send(withTimeout(call), AbortSignal.timeout(callMs)));
  }

  /**
   * Sends a request to the leader. If the leader changes, repeats it with the new one until there is a final answer.
   * @throws DatabaseRefusedError, also when no final answer came in time
   */
  async askLeader(call: Call, limitMs = 60_000): Promise<Readonly<Record<string, unknown>>> {
    const deadlineMs = performance.now() + limitMs;
    let reason = 'no database answers';
    while (performance.now() < deadlineMs) {
      try {
        const leader = await this.leader();
        const answer = await this.#endpoint(leader).send(withTimeout(call), AbortSignal.timeout(callMs));
        if (!passing.has(answer.status)) return okJson(answer);
        reason = reasonOf(answer);
      } catch (error) {
        if (error instanceof DatabaseRefusedError) throw error;
        reason = messageOf(error);
      }
      await delay(retryPauseMs);
    }
    throw new DatabaseRefusedError(reason);
  }

  /** Returns the first rows with a prefix. Fails like `askLeader`. */
  async scan(
    { table, prefix, limit }: Pick<ScanRequest, 'table' | 'prefix' | 'limit'>,
    limitMs?: number,
  ): Promise<Pick<ScanPage, 'items'>> {
    const path = `/v1/scan/${table}?prefix=${Buffer.from(prefix).toString('hex')}&limit=${limit}`;
    const page = await this.askLeader({ method: 'GET', path, headers: {} }, limitMs);
    const items = (page['items'] as readonly { key: string; value: string }[]).map(({ key, value }) => ({
      key: Buffer.from(key, 'hex'),
      value: Buffer.from(value, 'base64'),
    }));
    return { items };
  }

  /** Writes a batch that even a nearly full database accepts. Fails like `askLeader`. */
  async writeEssential(batch: readonly Operation[], limitMs?: number): Promise<void> {
    const operations = batch.map((operation) => ({
      type: operation.type,
      table: operation.table,
      key: Buffer.from(operation.key).toString('hex'),
      ...(operation.type === 'put' ? { value: Buffer.from(operation.value).toString('base64') } : {}),
    }));
    const conditions = [{ table: essential.table, prefix: '', empty: true }];
    await this.askLeader(post('/v1/batch', { conditions, operations }), limitMs);
  }

  /**
   * Returns the address of the leader.
   * @throws Error when no database knows one
   */
  async leader(): Promise<Address> {
    let reason = 'no database answers';
    if (performance.now() - this.#searchedMs > searchEveryMs) await this.discover();
    // A learner that is cut off goes on naming its last leader, so voters are asked first.
    const members = this.#discovery.members.toSorted((a, b) => Number(a.readReplica) - Number(b.readReplica));
    for (const address of members) {
      try {
        const call = { method: 'GET', path: '/v1/leader', headers: {} } as const;
        const answer = await this.#endpoint(address).send(call, AbortSignal.timeout(statusMs));
        if (answer.status === 200) return parseJson(ownText(answer.body)) as Address;
        reason = reasonOf(answer);
      } catch (error) {
        reason = messageOf(error);
      }
    }
    throw new Error(reason);
  }

  /**
   * Yields a backup from the leader, so that no time is lost on a replica that hangs.
   * @throws DatabaseRefusedError
   */
  async *backup(): AsyncGenerator<Uint8Array> {
    try {
      const replicas = [this.#contact(await this.leader())];
      yield* downloadBackup(this.#access, { replicas, signal: new AbortController().signal });
    } catch (error) {
      throw new DatabaseRefusedError(messageOf(error));
    }
  }

  async close(): Promise<void> {
    await Promise.all([...this.#endpoints.values()].map((endpoint) => endpoint.close()));
  }

  #contact({ id, host, port }: Address): Contact {
    return {
      id,
      host,
      port,
      certifiedAs: this.#discovery.replicas.find((one) => one.id === id)?.certifiedAs,
    };
  }

  #endpoint(address: Address): ClientEndpoint {
    const contact = this.#contact(address);
    const name = `${contact.id} ${contact.certifiedAs} ${formatAddress(address)}`;
    const known = this.#endpoints.get(name);
    if (known !== undefined) return known;
    const endpoint = new ClientEndpoint({
      ...endpointOptions(this.#access, contact),
      maxResponseBytes: -1,
    });
    this.#endpoints.set(name, endpoint);
    return endpoint;
  }
}

/** Spells out the table, because one with another path would start an empty database. */
function stepWithoutDatabase(config: Config): string {
  const [own] = withEmbeddedDatabase(parseFlags([], {}), config).db;
  if (own === undefined)
    return 'the filesystem backend has no such database; name another config with -config';
  const table = { ...own, ...(config.auth.length > 0 && { secret_access_key: 'SECRET' }) };
  return [
    'add this table for the database that the store runs by itself, with the secret of that key, and repeat the command:',
    '[[db]]',
    ...Object.entries(table).map(([key, value]) => `${key} = ${JSON.stringify(value)}`),
  ].join('\n');
}

export function post(path: string, body: unknown): Call {
  return { method: 'POST', path, headers: {}, body: Buffer.from(JSON.stringify(body)) };
}

/** Adds a timeout for the replica, so that it answers before the client gives up. */
function withTimeout(call: Call): Call {
  return { ...call, headers: { ...call.headers, 'x-s3db-timeout-ms': String(callMs - 5000) } };
}

function okJson(answer: Answer): Readonly<Record<string, unknown>> {
  if (answer.status !== 200) throw new DatabaseRefusedError(reasonOf(answer));
  return parseJson(ownText(answer.body)) as Readonly<Record<string, unknown>>;
}

function reasonOf(answer: Pick<Answer, 'status' | 'body'>): string {
  const body = Buffer.from(answer.body);
  const message = jsonFields(body)?.['message'];
  return typeof message === 'string' ? message : `status ${answer.status} ${ownText(body).slice(0, 200)}`;
}
