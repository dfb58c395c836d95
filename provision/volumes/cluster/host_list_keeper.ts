import { isDeepStrictEqual } from 'node:util';
import type { Suggestion } from '../../../admin/cluster/api.ts';
import {
  encodeMembers,
  decodeMembers,
  MemberChangeError,
  membersKey,
  type MemberSet,
} from '../../../backend/distributed/members/members.ts';
import { BackendError } from '../../../backend/errors.ts';
import { diskStore } from '../../../backend/migration/disks/rows.ts';
import type { ReadRow } from '../../../backend/state/row.ts';
import { putRow, tryBatch, unchanged } from '../../../backend/state/state_rows.ts';
import { WorkLoop } from '../../../base/async/work_loop.ts';
import { abortable } from '../../../base/async/waiting.ts';
import { formatAddress } from '../../../base/http/address.ts';
import {
  decodeReplicaList,
  listedReplica,
  replicaListRow,
  type ReplicaList,
} from '../../../s3db/cluster/replica_list.ts';
import { UnavailableError } from '../../../s3db/errors.ts';
import type { RunningStore } from '../../../server/backends/running_store.ts';
import { saveStateCopy } from '../../../server/disks/state_copies.ts';
import { formatGate } from '../../../server/history/format_gate.ts';
import { reportKey } from '../../../server/history/rows.ts';
import { readReports } from '../../../server/history/stored_history.ts';
import type { ProcessContext } from '../../../server/process/context.ts';
import type { NoStanding, Standing } from './exchange.ts';
import { lineText, type Host } from './line.ts';
import { OldCopyError, refuseOldCopy, whyNotNew } from './meeting.ts';
import { entryOf, hasJoined, isAdmitted, type HostList } from './host_list.ts';
import { admit, withFacts } from './host_list_changes.ts';
import { saveHostListFile, type HostListFile } from './host_list_file.ts';
import { hostListRow } from './host_list_row.ts';

interface KeeperOptions {
  readonly own: Host;
  readonly line: readonly Host[];
  readonly hostList: HostList;
  /** What this host's disks have. */
  readonly saved: HostListFile | undefined;
  readonly secrets: string;
  readonly ask: (host: string) => Promise<Standing | NoStanding>;
}

/** What one round has read. */
interface Seen {
  readonly stored: ReadRow<HostList> | undefined;
  readonly hostList: HostList;
  readonly members: MemberSet;
  readonly membersBytes: Uint8Array;
  readonly list: ReplicaList;
}

const roundMs = 2000;
/** The first format whose processes keep the host list. */
const hostListFormat = 11;

/** Keeps the host list current in the metadata and on this host's disks, and admits the new hosts of this host's line. */
export class HostListKeeper {
  readonly #options: KeeperOptions;
  #hostList: HostList;
  #saved: HostListFile | undefined;
  #savedList: ReplicaList | undefined;
  /** Why hosts of the line are no members yet, by their names. */
  #obstacles = new Map<string, string>();

  constructor(options: KeeperOptions) {
    this.#options = options;
    this.#hostList = options.hostList;
    this.#saved = options.saved;
  }

  /** The newest host list that this host knows. */
  get hostList(): HostList {
    return this.#hostList;
  }

  get obstacles(): ReadonlyMap<string, string> {
    return this.#obstacles;
  }

  get suggestions(): Suggestion[] {
    return Array.from(this.#obstacles, ([host, obstacle]) => ({
      problem: `${host} is in the line, but has not joined the store: ${obstacle}`,
      remedy: `start the same line on ${host}, and see what it prints; if the name is wrong, correct the line`,
    }));
  }

  start(context: ProcessContext, store: RunningStore): void {
    const running = { ...store, context, requireFormat: formatGate(store.state, context.clock) };
    let lastFailure: string | undefined;
    const loop = new WorkLoop({
      name: 'the list of the hosts',
      turn: (signal) => abortable(signal, () => this.#round(running)).then(() => roundMs),
      failed: (error) => {
        if (error instanceof OldCopyError) context.fatal(error);
        // Other parts report a database that is away.
        const isNews = !(error instanceof UnavailableError) && String(error) !== lastFailure;
        context.logger[isNews ? 'warn' : 'debug'](
          { err: error },
          'the list of the hosts is not current; will retry',
        );
        lastFailure = String(error);
        return roundMs;
      },
    });
    context.shutdown.add('the list of the hosts', () => loop.close());
    loop.start();
  }

  async #round(running: Running): Promise<void> {
    const seen = await this.#read(running);
    if (seen === undefined) return;
    const { stored, hostList } = seen;
    const before = stored?.row ?? this.#hostList;
    if (before.version === 0 && before.hosts.length === 1) await forgetFormerName(running, this.#options.own);
    // A store that has only what its first line names needs no row.
    if (before.version > 0 || (before.hosts.length > 1 && !hasSameDisks(before, hostList))) {
      if (!isDeepStrictEqual(stored?.row, hostList)) {
        await this.#write(running, { seen, hostList });
        return;
      }
      await this.#keep(running, seen);
      await announceReplicas(running, seen);
    }
    await this.#admitHosts(running, seen);
  }

  async #read({ context, state, database }: Running): Promise<Seen | undefined> {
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
  async #keep({ context }: Running, { hostList, list }: Pick<Seen, 'hostList' | 'list'>): Promise<void> {
    const file = { line: lineText(this.#options.line), hostList };
    if (!isDeepStrictEqual(file, this.#saved)) await saveHostListFile(context.config, file);
    this.#saved = file;
    this.#hostList = hostList;
    if (!isDeepStrictEqual(list, this.#savedList))
      await saveStateCopy(context.config, { name: 'db-replicas.json', text: JSON.stringify(list) });
    this.#savedList = list;
  }

  async #write(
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
      await this.#keep(running, { ...seen, hostList: { ...seen.hostList, version: 1 } });
    const next = { ...hostList, version: Math.max(hostList.version, this.#hostList.version) + 1 };
    const isWritten = await tryBatch(state, {
      conditions: [hostListRow.unchanged(seen.stored), unchanged(membersKey, seen.membersBytes)],
      operations: [hostListRow.put(next), ...(members ? [putRow(membersKey, encodeMembers(members))] : [])],
    });
    if (isWritten) await this.#keep(running, { ...seen, hostList: next });
  }

  async #admitHosts(running: Running, { hostList }: Seen): Promise<void> {
    const { line, own, ask } = this.#options;
    const absent = line.filter(({ host }) => host !== own.host && !hasJoined(entryOf(hostList, host)));
    const answers = await Promise.all(absent.map(async (host) => [host, await ask(host.host)] as const));
    const obstacles = new Map<string, string>();
    const isAlone = this.#saved === undefined && hostList.hosts.length === 1;
    for (const [host, answer] of answers) {
      if (isAlone) refuseOldCopy(host.host, { ...this.#options, answer });
      const obstacle = isAdmitted(hostList, host)
        ? 'it was admitted, and has not started yet'
        : (whyNotNew(answer, { ...this.#options, hostList }) ?? (await this.#admit(running, host)));
      if (obstacle === undefined) continue;
      obstacles.set(host.host, obstacle);
      if (this.#obstacles.get(host.host) !== obstacle)
        running.context.logger.info({ host: host.host }, `${host.host} has not joined yet: ${obstacle}`);
    }
    this.#obstacles = obstacles;
  }

  /** Returns why the store takes no host now, if there is a reason. */
  async #admit(running: Running, host: Host): Promise<string | undefined> {
    if ((await diskStore.read(running.state))?.isFreed === false)
      return "objects may still be read from MinIO's files, which only one host has; finish the move with 's3d admin migrate free -all'";
    const seen = await this.#read(running);
    if (seen === undefined || isAdmitted(seen.hostList, host)) return undefined;
    try {
      await this.#write(running, { seen, ...admit(host, seen) });
      return undefined;
    } catch (error) {
      if (error instanceof BackendError || error instanceof MemberChangeError) return error.message;
      throw error;
    }
  }
}

interface Running extends RunningStore {
  readonly context: ProcessContext;
  readonly requireFormat: (version: number) => Promise<void>;
}

function hasSameDisks(...hostLists: readonly [HostList, HostList]): boolean {
  // The nodes of a new cluster are members from its first moment, and disks may swap their mount points.
  const [a, b] = hostLists.map(({ hosts }) =>
    hosts.map(({ disks }) => disks.flatMap(({ path, state }) => (state === 'removed' ? [] : path)).sort()),
  );
  return isDeepStrictEqual(a, b);
}

/** A machine has reported under another name. If an older release wrote that report, it would hold up all growth for a day. */
async function forgetFormerName({ state }: Running, own: Host): Promise<void> {
  for (const report of await readReports(state))
    if (report.name !== formatAddress(own)) await state.delete('state', reportKey(report));
}

/** Announces the added replicas that the database lacks, because their hosts had no part in a recovery. */
async function announceReplicas({ database }: Running, { hostList, list }: Seen): Promise<void> {
  for (const { host, replicas } of hostList.hosts) {
    for (const { id, port, raftPort, beside } of replicas) {
      if (beside === undefined || listedReplica(list, id) !== undefined) continue;
      const leader = (await database.control?.answers())?.find(({ role }) => role === 'leader');
      if (leader === undefined) return;
      const body = { id, host, port, raft_port: raftPort, certified_as: beside };
      await database.control?.post(leader.id, '/v1/join', body);
    }
  }
}
