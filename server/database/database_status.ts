import { ClientEndpoint, type EndpointOptions } from '../../s3db/client/client_endpoint.ts';
import type { StatusInfo } from '../../s3db/server/database_service.ts';
import type { DbAddress } from '../../s3db/cluster/db_address.ts';
import { formatAddress } from '../../base/address.ts';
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

/** Requests the `/status` of each database replica. */
export class DatabaseStatus {
  readonly #replicas: () => readonly DbAddress[];
  readonly #optionsOf: (replica: DbAddress) => EndpointOptions;
  readonly #endpoints = new Map<string, ClientEndpoint>();

  constructor(replicas: () => readonly DbAddress[], optionsOf: (replica: DbAddress) => EndpointOptions) {
    this.#replicas = replicas;
    this.#optionsOf = optionsOf;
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
    const known = this.#endpoints.get(keyOf(replica));
    const endpoint = known ?? new ClientEndpoint(this.#optionsOf(replica));
    this.#endpoints.set(keyOf(replica), endpoint);
    try {
      const call = { method: 'GET', path: '/status', headers: {} } as const;
      const answer = await endpoint.send(
        call,
        AbortSignal.timeout(known === undefined ? firstDeadlineMs : deadlineMs),
      );
      return viewOf(replica.id, JSON.parse(Buffer.from(answer.body).toString()) as Partial<StatusInfo>);
    } catch {
      // The replica is down, unreachable or stuck. Its own log says which.
      return { id: replica.id, role: 'unknown', up: false };
    }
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
