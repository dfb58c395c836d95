import type { DirectoryView, FailedDiskView } from '../../../admin/cluster/cluster_view.ts';
import type { DomainNode } from '../../../backend/distributed/placement/failure_domains.ts';
import type { Growth } from '../../../backend/distributed/members/members.ts';
import type { GlobalState } from '../../../backend/state/global_state.ts';
import type { ReadRow } from '../../../backend/state/row.ts';
import { successorOf, type MoveView, type SeenReplica } from '../../../s3db/cluster/move_rules.ts';
import type { ListedReplica, ReplicaList } from '../../../s3db/cluster/replica_list.ts';
import { UnavailableError } from '../../../s3db/errors.ts';
import type { StatusInfo } from '../../../s3db/server/database_service.ts';
import type { Config } from '../../config/config.ts';
import { placeOf, type Layout } from './layout.ts';
import { moveRow, rowOfCluster, type MoveRow } from './move_row.ts';

export interface ObserverSources {
  readonly state: GlobalState;
  /** Returns the status of each replica that answers. */
  readonly statuses: () => Promise<readonly StatusInfo[]>;
  readonly nodes: () => readonly DomainNode[];
  readonly growth: () => Growth | undefined;
  readonly directories: () => Promise<readonly DirectoryView[]>;
  readonly failedDisks: () => Promise<readonly FailedDiskView[] | undefined>;
  /** Returns the slots of this process's replicas, and those of its whole config. */
  readonly slots: () => { readonly own: readonly number[]; readonly configured: readonly number[] };
  readonly settings: () => Pick<Config, 'metadata' | 'repair'>;
  readonly monotonicMs: () => number;
}

export interface Observation extends MoveView {
  readonly record: MoveRow;
  /** The row as it is stored, for a condition. */
  readonly stored: ReadRow<MoveRow> | undefined;
  readonly leader: StatusInfo;
  readonly statuses: readonly StatusInfo[];
  readonly list: ReplicaList;
  readonly layout: Layout;
  /** The step of growth that the replicas have yet to follow. */
  readonly growth: Growth | undefined;
}

/** Time without a message after which the leader's follower counts as down. */
const silenceMs = 5000;
/** Entries by which a follower is behind under load. Raft checks more exactly before it promotes one. */
const maxLagEntries = 1000;
const headStartMs = 15_000;
const giveUpMs = 60_000;
/** Number of replicas of a store that has grown to as many disks. */
const grownReplicas = 3;

/** Builds the view on which moves are decided. It takes the leader's word, so a process that is cut off moves nothing. */
export class Observer {
  readonly #sources: ObserverSources;
  /** Times since which troubles have been seen without a break, by their names. */
  #sinceMs = new Map<string, number>();

  constructor(sources: ObserverSources) {
    this.#sources = sources;
  }

  /** Begins all waits again. While nobody looked, a replica may have been back. */
  forget(): void {
    this.#sinceMs = new Map();
  }

  /** @throws UnavailableError without a leader and a majority */
  async look(): Promise<Observation> {
    const sources = this.#sources;
    // The row comes first. If it is unchanged at a later write, no move has ended since the replicas were asked.
    const stored = await moveRow.find(sources.state);
    const [statuses, directories, failed = []] = await Promise.all([
      sources.statuses(),
      sources.directories(),
      sources.failedDisks(),
    ]);
    const [leader] = statuses.filter(({ role }) => role === 'leader').sort((a, b) => b.term - a.term);
    const list = leader?.replica_list ?? undefined;
    if (leader === undefined || list === undefined)
      throw new UnavailableError('no database says that it leads');
    const record = rowOfCluster(stored?.row, list.cluster);
    const layout = { nodes: sources.nodes(), directories };
    const step = sources.growth();
    const isDue = step?.stage !== 'open' && step?.sinceVersion !== record.grownVersion;
    const growth = isDue ? step : undefined;
    const disks = layout.nodes.filter(({ emptying }) => emptying !== true).length;
    const { own, configured } = sources.slots();
    const lastedMs = this.#nextRound();
    const replicas = list.replicas
      .filter(({ readReplica }) => !readReplica)
      .map((listed): SeenReplica => {
        const { id, host, incarnation } = listed;
        const state = stateOf(listed, leader);
        const hasFailedDisk = failed.some(
          (one) => one.role === 'db' && one.id === id && one.state !== 'opening',
        );
        const isInTrouble = state === 'down' || record.leaving.includes(incarnation ?? '');
        return {
          slot: id,
          incarnation: incarnation ?? undefined,
          place: placeOf(layout, { role: 'db', id, host }),
          isVoter: listed.voter,
          state,
          troubleMs: isInTrouble ? lastedMs(`replica ${incarnation}`) : 0,
          hasFailedDisk,
          isOwn: own.includes(id),
        };
      });
    const isStalled =
      record.move !== undefined && (successorOf({ record, replicas })?.state ?? 'down') === 'down';
    const overdueMs = record.move === undefined ? 0 : lastedMs(`fill ${record.serial}`) - fillMs(leader);
    const known = [...list.replicas, ...leader.peers]
      .map(({ id }) => id)
      .filter((id) => typeof id === 'number');
    return {
      ...{ record, stored, leader, statuses, list, layout, replicas, growth },
      freeSlot: Math.max(...known, ...list.left, ...record.retired, ...configured) + 1,
      stalledMs: Math.max(overdueMs, isStalled ? lastedMs(`move ${record.serial}`) : 0),
      policy: policyOf(sources.settings(), growth !== undefined && disks >= grownReplicas),
    };
  }

  /** Returns a function that says how long a trouble has lasted. Troubles that it isn't asked about are over. */
  #nextRound(): (name: string) => number {
    const before = this.#sinceMs;
    const nowMs = this.#sources.monotonicMs();
    this.forget();
    return (name) => {
      const sinceMs = before.get(name) ?? nowMs;
      this.#sinceMs.set(name, sinceMs);
      return nowMs - sinceMs;
    };
  }
}

/** Returns the time that a new replica gets to catch up: ten minutes, and a second for each megabyte. */
function fillMs({ disk }: StatusInfo): number {
  return 600_000 + (disk.state_bytes ?? Infinity) / 1000;
}

function policyOf(
  { metadata, repair }: Pick<Config, 'metadata' | 'repair'>,
  hasGrown: boolean,
): MoveView['policy'] {
  return {
    movesDead: metadata.move_replicas,
    replicas: Math.max(metadata.replicas, hasGrown ? grownReplicas : 0),
    spreads: hasGrown,
    failedMs: metadata.move_after,
    silentMs: Math.max(metadata.move_after, repair.down_after),
    headStartMs,
    giveUpMs,
  };
}

function stateOf({ id }: ListedReplica, leader: StatusInfo): SeenReplica['state'] {
  if (id === leader.id) return 'current';
  const peer = leader.peers.find((one) => one.id === id);
  if (peer?.connection !== 'up' || (peer.last_contact_ms ?? Infinity) > silenceMs) return 'down';
  const isCurrent = peer.progress === 'replicate' && (peer.lag_entries ?? Infinity) <= maxLagEntries;
  return isCurrent ? 'current' : 'filling';
}
