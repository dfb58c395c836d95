import { withTimeout } from '../../base/async/waiting.ts';
import { ownText } from '../../base/files/text_file.ts';
import { ClientEndpoint, type EndpointOptions } from '../../s3db/client/client_endpoint.ts';
import type { StatusInfo } from '../../s3db/server/database_service.ts';
import type { DbAddress } from '../../s3db/cluster/db_address.ts';
import { formatAddress } from '../../base/http/address.ts';
import { parseJson } from '../../base/parsing/json.ts';
import type { DatabaseView } from '../../admin/cluster/cluster_view.ts';

/** A replica that doesn't answer within this time is reported as down. */
const deadlineMs = 1000;
/** The first request also loads the HTTP client and connects, which takes longer on a busy machine. */
const firstDeadlineMs = 3000;
const postDeadlineMs = 10_000;

const roles: readonly string[] = [
  'leader',
  'follower',
  'candidate',
  'learner',
] satisfies DatabaseView['role'][];

interface Ways {
  /** Asks a replica of this process directly. Returns undefined for any other. */
  readonly askOwn: (replica: DbAddress) => Promise<StatusInfo> | undefined;
  readonly optionsOf: (replica: DbAddress) => EndpointOptions;
}

/** Requests the `/status` of each database replica. */
export class DatabaseStatus {
  readonly #replicas: () => readonly DbAddress[];
  readonly #ways: Ways;
  readonly #endpoints = new Map<string, ClientEndpoint>();

  constructor(replicas: () => readonly DbAddress[], ways: Ways) {
    this.#replicas = replicas;
    this.#ways = ways;
  }

  async read(): Promise<readonly DatabaseView[]> {
    const replicas = this.#replicas();
    await this.#closeExcept(replicas.map(keyOf));
    return Promise.all(
      replicas.map(async (replica) => {
        const view = viewOf(replica.id, await this.#ask(replica));
        return replica.readReplica === true ? { ...view, read_replica: true } : view;
      }),
    );
  }

  /** Returns the whole status of each replica that takes part. */
  async answers(): Promise<readonly StatusInfo[]> {
    const all = await Promise.all(this.#replicas().map((replica) => this.#ask(replica)));
    return all.filter((status): status is StatusInfo => roles.includes(status.role ?? ''));
  }

  /** Sends an operator's request to one replica, on a connection of its own, so that it delays no status. */
  async post(slot: number, path: string, body: object): Promise<void> {
    const replica = this.#replicas().find(({ id }) => id === slot);
    if (replica === undefined) throw new Error(`the address of database ${slot} is not known yet`);
    const endpoint = new ClientEndpoint(this.#ways.optionsOf(replica));
    try {
      const call = { method: 'POST', path, headers: {}, body: Buffer.from(JSON.stringify(body)) } as const;
      const answer = await endpoint.send(call, AbortSignal.timeout(postDeadlineMs));
      if (answer.status !== 200) throw new Error(`database ${slot} refused ${path}: ${ownText(answer.body)}`);
    } finally {
      await endpoint.close();
    }
  }

  close(): Promise<void> {
    return this.#closeExcept([]);
  }

  async #ask(replica: DbAddress): Promise<Partial<StatusInfo>> {
    try {
      const own = this.#ways.askOwn(replica);
      const status = own && withTimeout(own, { ms: firstDeadlineMs, late: () => ({}) });
      return await (status ?? this.#request(replica));
    } catch {
      // The replica is down, unreachable or stuck. Its own log says which.
      return {};
    }
  }

  async #request(replica: DbAddress): Promise<Partial<StatusInfo>> {
    const known = this.#endpoints.get(keyOf(replica));
    const endpoint = known ?? new ClientEndpoint(this.#ways.optionsOf(replica));
    this.#endpoints.set(keyOf(replica), endpoint);
    const answer = await endpoint.send(
      { method: 'GET', path: '/status', headers: {} },
      AbortSignal.timeout(known === undefined ? firstDeadlineMs : deadlineMs),
    );
    return parseJson(ownText(answer.body)) as Partial<StatusInfo>;
  }

  async #closeExcept(kept: readonly string[]): Promise<void> {
    const unused = [...this.#endpoints].filter(([key]) => !kept.includes(key));
    for (const [key] of unused) this.#endpoints.delete(key);
    await Promise.all(unused.map(([, endpoint]) => endpoint.close()));
  }
}

function keyOf(replica: DbAddress): string {
  return `${replica.id} ${formatAddress(replica)}`;
}

function viewOf(id: number, status: Partial<StatusInfo>): DatabaseView {
  const { role = '', commit_index: commitIndex = 0, applied_index: appliedIndex = 0, disk } = status;
  if (!roles.includes(role)) return { id, role: 'unknown', up: false };
  return {
    id,
    role: role as DatabaseView['role'],
    up: true,
    progress: { commitIndex, appliedIndex },
    disk: { freeBytes: disk?.free_bytes ?? undefined, isFull: disk?.low ?? false },
  };
}
