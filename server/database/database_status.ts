import { withTimeout } from '../../base/async/waiting.ts';
import { ClientEndpoint, type EndpointOptions } from '../../s3db/client/client_endpoint.ts';
import type { StatusInfo } from '../../s3db/server/database_service.ts';
import type { DbAddress } from '../../s3db/cluster/db_address.ts';
import { formatAddress } from '../../base/http/address.ts';
import type { DatabaseView } from '../../admin/cluster/cluster_view.ts';

/** A replica that doesn't answer within this time is reported as down. */
const deadlineMs = 1000;
/** The first request also loads the HTTP client and connects, which takes longer on a busy machine. */
const firstDeadlineMs = 3000;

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
        const view = await this.#ask(replica);
        return replica.readReplica === true ? { ...view, read_replica: true } : view;
      }),
    );
  }

  close(): Promise<void> {
    return this.#closeExcept([]);
  }

  async #ask(replica: DbAddress): Promise<DatabaseView> {
    try {
      const own = this.#ways.askOwn(replica);
      const status = own && withTimeout(own, { ms: firstDeadlineMs, late: () => ({}) });
      return viewOf(replica.id, await (status ?? this.#request(replica)));
    } catch {
      // The replica is down, unreachable or stuck. Its own log says which.
      return { id: replica.id, role: 'unknown', up: false };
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
    return JSON.parse(Buffer.from(answer.body).toString()) as Partial<StatusInfo>;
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
