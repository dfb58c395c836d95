import { isDeepStrictEqual } from 'node:util';
import type { Suggestion } from '../../../admin/cluster/api.ts';
import { abortable } from '../../../base/async/waiting.ts';
import { WorkLoop } from '../../../base/async/work_loop.ts';
import { formatAddress } from '../../../base/http/address.ts';
import { listedReplica } from '../../../s3db/cluster/replica_list.ts';
import { UnavailableError } from '../../../s3db/errors.ts';
import type { RunningStore } from '../../../server/backends/running_store.ts';
import { formatGate } from '../../../server/history/format_gate.ts';
import { reportKey } from '../../../server/history/rows.ts';
import { readReports } from '../../../server/history/stored_history.ts';
import type { ProcessContext } from '../../../server/process/context.ts';
import { Admission, type AdmissionOptions } from './admission.ts';
import type { HostList } from './host_list.ts';
import type { Host } from './line.ts';
import { OldCopyError } from './meeting.ts';
import { StoredHostList, type ListAtStart, type Running, type Seen } from './stored_host_list.ts';

const roundMs = 2000;

/** Keeps the host list current while a host runs. Each round records what has changed, and lets new hosts in. */
export class HostListKeeper {
  readonly #own: Host;
  readonly #list: StoredHostList;
  readonly #admission: Admission;

  constructor(options: ListAtStart & AdmissionOptions) {
    this.#own = options.own;
    this.#list = new StoredHostList(options);
    this.#admission = new Admission(this.#list, options);
  }

  /** The newest host list that this host knows. */
  get hostList(): HostList {
    return this.#list.current;
  }

  get obstacles(): ReadonlyMap<string, string> {
    return this.#admission.obstacles;
  }

  get suggestions(): Suggestion[] {
    return this.#admission.suggestions;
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
    const seen = await this.#list.read(running);
    if (seen === undefined) return;
    const { stored, hostList } = seen;
    const before = stored?.row ?? this.#list.current;
    if (before.version === 0 && before.hosts.length === 1) await forgetFormerName(running, this.#own);
    // A store that has only what its first line names needs no row.
    if (before.version > 0 || (before.hosts.length > 1 && !hasSameDisks(before, hostList))) {
      if (!isDeepStrictEqual(stored?.row, hostList)) {
        await this.#list.write(running, { seen, hostList });
        return;
      }
      await this.#list.keep(running, seen);
      await announceReplicas(running, seen);
    }
    await this.#admission.admitHosts(running, seen);
  }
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
