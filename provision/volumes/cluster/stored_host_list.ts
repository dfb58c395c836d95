import { isDeepStrictEqual } from 'node:util';
import {
  encodeMembers,
  decodeMembers,
  membersKey,
  type MemberSet,
} from '../../../backend/distributed/members/members.ts';
import type { ReadRow } from '../../../backend/state/row.ts';
import { putRow, tryBatch, unchanged } from '../../../backend/state/state_rows.ts';
import { decodeReplicaList, replicaListRow, type ReplicaList } from '../../../s3db/cluster/replica_list.ts';
import type { RunningStore } from '../../../server/backends/running_store.ts';
import { saveStateCopy } from '../../../server/disks/state_copies.ts';
import type { ProcessContext } from '../../../server/process/context.ts';
import type { HostList } from './host_list.ts';
import { withFacts } from './host_list_changes.ts';
import { saveHostListFile, type HostListFile } from './host_list_file.ts';
import { hostListRow } from './host_list_row.ts';
import { lineText, type Host } from './line.ts';

export interface ListAtStart {
  readonly own: Host;
  readonly line: readonly Host[];
  readonly hostList: HostList;
  /** The copy on this host's disks. */
  readonly saved: HostListFile | undefined;
}

export interface Running extends RunningStore {
  readonly context: ProcessContext;
  readonly requireFormat: (version: number) => Promise<void>;
}

/** The rows that one round has read. */
export interface Seen {
  readonly stored: ReadRow<HostList> | undefined;
  readonly hostList: HostList;
  readonly members: MemberSet;
  readonly membersBytes: Uint8Array;
  readonly list: ReplicaList;
}

/** The first format whose processes keep the host list. */
const hostListFormat = 11;

/** Reads and writes the host list in the metadata, and its copy on this host's disks. */
export class StoredHostList {
  readonly #options: ListAtStart;
  #hostList: HostList;
  #saved: HostListFile | undefined;
  #savedList: ReplicaList | undefined;

  constructor(options: ListAtStart) {
    this.#options = options;
    this.#hostList = options.hostList;
    this.#saved = options.saved;
  }

  /** The newest host list that this host knows. */
  get current(): HostList {
    return this.#hostList;
  }

  get isOnDisks(): boolean {
    return this.#saved !== undefined;
  }

  async read({ context, state, database }: Running): Promise<Seen | undefined> {
    // The host list comes first. If it is unchanged at a write, nobody has put later facts into it.
    const stored = await hostListRow.find(state);
    const membersBytes = await state.get('state', membersKey);
    const listBytes = await database.get(replicaListRow.table, replicaListRow.key);
    const list = listBytes && decodeReplicaList(listBytes);
    if (membersBytes === undefined || list === undefined) return undefined;
    const members = decodeMembers(membersBytes);
    const facts = { own: this.#options.own, roles: context.roles, members, list };
    // Without a row, the metadata may have been restored from the time before the growth.
    return { stored, members, membersBytes, list, hostList: withFacts(stored?.row ?? this.#hostList, facts) };
  }

  /** Copies to the disks what a start needs to find the other hosts and the database. */
  async keep({ context }: Running, { hostList, list }: Pick<Seen, 'hostList' | 'list'>): Promise<void> {
    const file = { line: lineText(this.#options.line), hostList };
    if (!isDeepStrictEqual(file, this.#saved)) await saveHostListFile(context.config, file);
    this.#saved = file;
    this.#hostList = hostList;
    if (!isDeepStrictEqual(list, this.#savedList))
      await saveStateCopy(context.config, { name: 'db-replicas.json', text: JSON.stringify(list) });
    this.#savedList = list;
  }

  async write(
    running: Running,
    {
      seen,
      hostList,
      members,
    }: { readonly seen: Seen } & Pick<Seen, 'hostList'> & Partial<Pick<Seen, 'members'>>,
  ): Promise<void> {
    const { state, requireFormat } = running;
    await requireFormat(hostListFormat);
    // From here on, a machine must not start as the whole store.
    if (this.#saved === undefined)
      await this.keep(running, { ...seen, hostList: { ...seen.hostList, version: 1 } });
    const next = { ...hostList, version: Math.max(hostList.version, this.#hostList.version) + 1 };
    const isWritten = await tryBatch(state, {
      conditions: [hostListRow.unchanged(seen.stored), unchanged(membersKey, seen.membersBytes)],
      operations: [hostListRow.put(next), ...(members ? [putRow(membersKey, encodeMembers(members))] : [])],
    });
    if (isWritten) await this.keep(running, { ...seen, hostList: next });
  }
}
