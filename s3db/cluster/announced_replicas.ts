import { given } from '../../base/given.ts';
import { parseJson } from '../../base/parsing/json.ts';
import { essential, type Batch } from '../database.ts';
import { InvalidRequestError } from '../errors.ts';
import { asBuffer } from '../key_bytes.ts';
import type { LogIndex } from '../raft/types.ts';
import type { DbAddress } from './db_address.ts';
import type { StateMachine } from '../state/state_machine.ts';

/**
 * Addresses of the replicas that joined after the cluster was founded. They are stored as rows of a reserved table, so
 * that all replicas know them. A row takes precedence over the configuration file.
 */
const memberTable = 's3db-members';
const maxMembers = 1000;

/** Returns the batch that announces a replica's address. */
export function announcement(address: DbAddress): Batch {
  const { id } = address;
  const value = Buffer.from(JSON.stringify({ format: 1, ...checkAddress(address) }));
  // A leader whose disk is full must be able to hand over to a new replica.
  return {
    conditions: [essential],
    operations: [{ type: 'put', table: memberTable, key: keyOf(id), value }],
  };
}

/** Returns the batch that removes the announcement of a replica. */
export function withdrawal(id: number): Batch {
  return { conditions: [], operations: [{ type: 'delete', table: memberTable, key: keyOf(id) }] };
}

/** Returns the addresses of the replicas that joined later, as far as this replica has applied the log. */
export async function announcedReplicas(state: StateMachine): Promise<DbAddress[]> {
  const request = { table: memberTable, prefix: new Uint8Array(0), limit: maxMembers };
  const { items } = await state.scan(request);
  return items.map(({ value }) => checkAddress(parseJson(asBuffer(value).toString('utf8'))));
}

/**
 * Follows the announcements of replicas. The rows are read only when the state has changed, because this is asked twice a
 * second for as long as the process runs.
 */
export class Announcements {
  #last:
    { readonly state: StateMachine; readonly index: LogIndex; readonly replicas: DbAddress[] } | undefined;

  /** Returns the same as `announcedReplicas`. */
  async read(state: StateMachine): Promise<readonly DbAddress[]> {
    const { index } = state.applied;
    if (this.#last?.state !== state || this.#last.index !== index) {
      this.#last = { state, index, replicas: await announcedReplicas(state) };
    }
    return this.#last.replicas;
  }
}

/**
 * Checks the address of a replica.
 * @throws InvalidRequestError that says which field of the `[[db]]` is invalid
 */
export function checkAddress(json: unknown): DbAddress {
  if (typeof json !== 'object' || json === null) throw new InvalidRequestError('a [[db]] must be an object');
  const {
    id,
    host,
    port,
    raftPort,
    readReplica = false,
    certifiedAs,
  } = json as Readonly<Record<string, unknown>>;
  if (!isWhole(id, 0xffff_ffff)) throw new InvalidRequestError('id must be a whole number of 1 or more');
  if (typeof host !== 'string' || host.length > 255 || !/^[A-Za-z0-9.:-]+$/.test(host)) {
    throw new InvalidRequestError('host must be a host name or an address');
  }
  if (!isWhole(port, 65_535)) throw new InvalidRequestError('port must be a port number');
  if (!isWhole(raftPort, 65_535)) throw new InvalidRequestError('raft_port must be a port number');
  if (typeof readReplica !== 'boolean') throw new InvalidRequestError('read_replica must be true or false');
  if (certifiedAs !== undefined && certifiedAs !== 0 && !isWhole(certifiedAs, 65_535))
    throw new InvalidRequestError('certified_as must be the ID of a shard node');
  return { id, host, port, raftPort, ...given({ certifiedAs }), ...(readReplica ? { readReplica } : {}) };
}

function isWhole(value: unknown, max: number): value is number {
  return typeof value === 'number' && Number.isSafeInteger(value) && value >= 1 && value <= max;
}

function keyOf(id: number): Uint8Array {
  const key = Buffer.alloc(4);
  key.writeUInt32BE(id);
  return key;
}
