import { formatAddress } from '../../base/http/address.ts';
import type { Logger } from '../../base/logger.ts';
import { WorkLoop } from '../../base/async/work_loop.ts';
import type { DbAddress } from '../cluster/db_address.ts';
import { listedReplica, type ReplicaList } from '../cluster/replica_list.ts';
import type { Database } from '../database.ts';
import type { ReplicaLink } from '../wire/replica_link.ts';
import { DatabaseClient, type LinkUse } from './client.ts';
import type { ReplicaDiscovery } from './replica_discovery.ts';

interface FollowerOptions {
  readonly discovery: ReplicaDiscovery;
  readonly dial: (replica: DbAddress) => ReplicaLink;
  /** Whether the replica runs in this process, and therefore needs no link. */
  readonly isOwn: (replica: DbAddress) => boolean;
  /** Whether this read replica should get the client's reads. */
  readonly isNear: (replica: DbAddress) => boolean;
  /** Called with the current list after each poll. */
  readonly onList: (list: ReplicaList) => void;
  readonly logger: Logger;
}

const pollMs = 2000;

/** Keeps a client connected to the current replicas of a database. */
export class ReplicaFollower {
  readonly client = DatabaseClient.unconnected();
  readonly #options: FollowerOptions;
  #links = new Map<string, ReplicaLink>();
  #hasLinkToVoter = false;
  #loop: WorkLoop | undefined;
  #lastProblems: string | undefined;

  constructor(options: FollowerOptions) {
    this.#options = options;
  }

  get hasLinks(): boolean {
    return this.#links.size > 0;
  }

  get hasLinkToVoter(): boolean {
    return this.#hasLinkToVoter;
  }

  /** Connects to the known replicas, and begins to poll `database` for changes. */
  async start(database: Database): Promise<void> {
    await this.#connect();
    this.#loop = new WorkLoop({
      name: 'discovery of database replicas',
      turn: async (signal) => {
        await this.#refresh(database, signal);
        signal.throwIfAborted();
        await this.#connect();
        return pollMs;
      },
      failed: (error) => {
        this.#options.logger.warn(
          { err: error },
          'the connections to database replicas could not be updated',
        );
        return pollMs;
      },
    });
    this.#loop.start();
  }

  /** Stops polling and closes the client. */
  async close(): Promise<void> {
    await Promise.all([this.#loop?.close(), this.client.close()]);
  }

  async #refresh(database: Database, signal: AbortSignal): Promise<void> {
    const { discovery, logger } = this.#options;
    try {
      await discovery.read({ get: (table, key) => database.get(table, key, { signal }) });
      this.#lastProblems = undefined;
    } catch (error) {
      signal.throwIfAborted();
      const problems = (await discovery.search(signal)).sort();
      if (signal.aborted || problems.join() === this.#lastProblems) return;
      this.#lastProblems = problems.join();
      logger.warn(
        { error: String(error), problems },
        'the database does not answer; asking all known addresses for its replicas',
      );
    }
  }

  async #connect(): Promise<void> {
    const { discovery, dial, isOwn, onList, logger } = this.#options;
    if (discovery.list !== undefined) onList(discovery.list);
    const before = this.#links;
    const links = new Map<string, ReplicaLink>();
    const uses = new Map<ReplicaLink, LinkUse>();
    for (const replica of discovery.members.filter((one) => !isOwn(one))) {
      const name = `db ${replica.id} at ${formatAddress(replica)}, raft_port ${replica.raftPort}`;
      const link = before.get(name) ?? dial(replica);
      links.set(name, link);
      uses.set(link, this.#useOf(replica));
    }
    this.#links = links;
    this.#hasLinkToVoter = [...uses.values()].includes('all');
    this.client.setLinks(uses);
    const dropped = [...before.values()].filter((link) => !uses.has(link));
    if (dropped.length > 0 || links.size !== before.size) {
      logger.info({ replicas: [...links.keys()] }, 'using these database replicas');
    }
    // The client repeats the calls that are under way on these links, with the same request IDs.
    await Promise.all(dropped.map((link) => link.close()));
  }

  #useOf(replica: DbAddress): LinkUse {
    const { discovery, isNear } = this.#options;
    const listed = listedReplica(discovery.list, replica.id);
    if (listed?.readReplica === true && isNear(replica)) return 'reads';
    return replica.readReplica === true || listed?.voter === false ? 'fallback' : 'all';
  }
}
