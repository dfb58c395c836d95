import { formatAddress, type HostPort } from '../../base/http/address.ts';
import { messageOf } from '../../transport/errors.ts';
import type { DbAddress } from '../cluster/db_address.ts';
import {
  currentReplicas,
  decodeReplicaList,
  isNewer,
  listedReplica,
  replicaListRow,
  type ReplicaList,
} from '../cluster/replica_list.ts';
import type { Database } from '../database.ts';
import type { ReplicaListFile } from './replica_list_file.ts';

/** Address of a replica's REST API. The ID of a seed is unknown. */
export type Contact = HostPort & Partial<Pick<DbAddress, 'id' | 'certifiedAs'>>;

interface DiscoveryOptions {
  readonly configured: readonly DbAddress[];
  readonly seeds: readonly HostPort[];
  readonly file: ReplicaListFile;
  /** Asks one replica for its list, with a deadline. Rejects if it has none. */
  readonly ask: (contact: Contact, signal?: AbortSignal) => Promise<ReplicaList>;
}

/** Maximum number of times that a search goes on to the replicas of a newer list. */
const maxRounds = 8;

/** Finds the replicas of a database for a client, and remembers them on disk. */
export class ReplicaDiscovery {
  readonly #options: DiscoveryOptions;
  #list: ReplicaList | undefined;

  private constructor(options: DiscoveryOptions, list: ReplicaList | undefined) {
    this.#options = options;
    this.#list = list;
  }

  /** Reads the remembered list. Asks no replica. */
  static async open(options: DiscoveryOptions): Promise<ReplicaDiscovery> {
    return new ReplicaDiscovery(options, await options.file.load());
  }

  get list(): ReplicaList | undefined {
    return this.#list;
  }

  get file(): ReplicaListFile {
    return this.#options.file;
  }

  /** All replicas that should be running. */
  get replicas(): readonly DbAddress[] {
    return currentReplicas(this.#options.configured, this.#list);
  }

  /** The replicas that may get requests. Until an announced one has joined, it might belong to another cluster. */
  get members(): readonly DbAddress[] {
    return this.replicas.filter(({ id }) => listedReplica(this.#list, id)?.incarnation !== null);
  }

  /**
   * Reads the list from the database. The read is linearizable, so a stale or removed replica cannot answer it, and
   * the result is valid whatever its version.
   * @throws UnavailableError
   */
  async read(database: Pick<Database, 'get'>): Promise<void> {
    const row = await database.get(replicaListRow.table, replicaListRow.key);
    const list = row === undefined ? undefined : decodeReplicaList(row);
    if (list === undefined) return;
    this.#list = list;
    await this.file.save(list, { isCurrent: true });
  }

  /**
   * Asks every known address for its list, and takes the newest one. This needs no quorum.
   * @returns for each address that was of no use, the reason
   */
  async search(signal?: AbortSignal): Promise<string[]> {
    const { seeds, configured, ask } = this.#options;
    const answers = new Map<string, ReplicaList | string>();
    // Another process of this host may know more.
    this.#takeIfNewer(await this.file.load());
    const before = this.#list;
    for (let round = 0; round < maxRounds; round++) {
      const contacts = new Map(
        [...seeds, ...configured, ...this.replicas].map((one) => [formatAddress(one), one]),
      );
      const unasked = [...contacts].filter(([name]) => !answers.has(name));
      if (unasked.length === 0) break;
      await Promise.all(
        unasked.map(async ([name, contact]) =>
          answers.set(name, await ask(contact, signal).catch(messageOf)),
        ),
      );
      for (const answer of answers.values()) this.#takeIfNewer(answer);
    }
    this.#list = this.#restoredCluster(answers) ?? this.#list;
    if (this.#list !== undefined && this.#list !== before) await this.file.save(this.#list);
    return [...answers].flatMap(([name, answer]) => {
      if (typeof answer === 'string') return [`${name}: ${answer}`];
      if (answer.cluster === this.#list?.cluster) return [];
      return [
        `${name}: it belongs to another cluster; to use that one, delete ${this.file.path} and start again`,
      ];
    });
  }

  #takeIfNewer(answer: ReplicaList | string | undefined): void {
    if (typeof answer === 'object' && isNewer(answer, this.#list)) this.#list = answer;
  }

  /**
   * Returns the list of a new cluster that runs in the place of a majority of the known voters, as it does when a backup
   * is restored. The known cluster can then have no quorum any more.
   */
  #restoredCluster(answers: ReadonlyMap<string, ReplicaList | string>): ReplicaList | undefined {
    const known = this.#list;
    if (known === undefined) return undefined;
    const voters = this.replicas.filter(({ id }) => listedReplica(known, id)?.voter === true);
    const foreign = voters
      .map((voter) => answers.get(formatAddress(voter)))
      .filter((answer) => typeof answer === 'object')
      .filter(({ cluster }) => cluster !== known.cluster && !known.former.includes(cluster));
    return foreign.find(
      (list) => foreign.filter(({ cluster }) => cluster === list.cluster).length > voters.length / 2,
    );
  }
}
