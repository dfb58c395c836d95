import type { Suggestion } from '../../../admin/cluster/api.ts';
import { BackendError } from '../../../backend/errors.ts';
import type { Logger } from '../../../base/logger.ts';
import { counted } from '../../../base/text/counted.ts';
import {
  dueReplicas,
  endedMove,
  moveRules,
  nextMove,
  nextRemoval,
  spreadingMoves,
  stayingReplicas,
  targetsFor,
  targetsForGrowth,
  type Move,
  type Target,
} from '../../../s3db/cluster/move_rules.ts';
import { listedReplica } from '../../../s3db/cluster/replica_list.ts';
import { essential } from '../../../s3db/database.ts';
import { placeOf } from './layout.ts';
import { moveRow, type MoveRow, type PlannedMove } from './move_row.ts';
import { Observer, type Observation, type ObserverSources } from './observer.ts';
import { namesOneReplica, type ReplicaHost } from './replica_host.ts';

export interface MoverOptions extends ObserverSources {
  readonly host: Pick<ReplicaHost, keyof ReplicaHost>;
  /** Returns the IDs of the shard nodes that are up. */
  readonly nodesUp: () => readonly number[];
  /** Sends a request to the REST API of a replica. */
  readonly post: (slot: number, path: string, body: object) => Promise<void>;
  readonly requireFormat: (version: number) => Promise<void>;
  readonly logger: Logger;
}

/** What the last turn has seen. */
interface LastTurn {
  readonly step: number | undefined;
  /** Whether no move ran, and none was wanted. */
  readonly isSettled: boolean;
  /** Time since which a move has been wanted without being recorded. */
  readonly sinceMs: number;
}

const pauses = { idleMs: 5000, troubleMs: 1000, movingMs: 300 };
/** Time for which a disk gets no replica after a move to it has stalled. */
const avoidMs = 3_600_000;
/** Time in which a running gateway, also this process's, learns of a new replica. It asks every two seconds. */
const learnMs = 10_000;
/** Time after which a move that seems possible, but that no process begins, is no longer expected. */
const expectMs = 120_000;
/** Time after a move in which the gateways' lists of replicas, and so their figures of what may fail, can be outdated. */
const outdatedMs = 3000;
const noTarget =
  'no other disk can take it; that needs a working disk with room and without a replica, in a host, rack and zone with no more replicas';

/** Carries out the steps of `move_rules.ts` that fall to this process. Each step can be repeated. */
export class ReplicaMover {
  readonly #options: MoverOptions;
  readonly #observer: Observer;
  /** Times until which disks are avoided, by the IDs of their nodes. */
  readonly #avoidedUntilMs = new Map<number, number>();
  #notes: readonly Suggestion[] = [];
  /** The replica that waits for its removal, and the time since which all hosts have been up meanwhile. */
  #handOver: { readonly slot: number; readonly sinceMs: number } | undefined;
  #last: LastTurn | undefined;
  #sawMoveMs = -Infinity;

  constructor(options: MoverOptions) {
    this.#options = options;
    this.#observer = new Observer(options);
  }

  /** What moves or can't move, as of the last turn. */
  get notes(): readonly Suggestion[] {
    return this.#notes;
  }

  /** Does what is due, and returns the pause until the next turn. */
  async turn(): Promise<number> {
    const step = this.#step();
    const view = await this.#look();
    this.#remember(step, view);
    if (view === undefined) {
      this.#notes = [];
      return pauses.idleMs;
    }
    // A removal that Raft refuses may need another move first, so its failure must not hold that up.
    await this.#retire(view).finally(() =>
      view.record.move === undefined ? this.#begin(view) : this.#goOn(view.record.move, view),
    );
    if (view.record.move !== undefined) return pauses.movingMs;
    const isCalm = view.replicas.every(
      ({ slot, state, isVoter }) => isVoter && state === 'current' && !view.record.retired.includes(slot),
    );
    return isCalm && this.#notes.length === 0 ? pauses.idleMs : pauses.troubleMs;
  }

  /** Returns whether a replica is moving or being added, or is about to. Unlike `notes`, it doesn't wait for the next turn. */
  async isUnderWay(): Promise<boolean> {
    const last = this.#last?.step === this.#step() ? this.#last : undefined;
    const nowMs = this.#options.monotonicMs();
    if (this.#options.growth()?.stage === 'open' || nowMs - this.#sawMoveMs < outdatedMs) return true;
    if (last?.isSettled === true) return false;
    const view = await this.#look();
    if (view === undefined) return false;
    if (view.record.move !== undefined) return true;
    if (last !== undefined && nowMs - last.sinceMs >= expectMs) return false;
    if (isMoving(view)) return true;
    if (!wantsMove(view) || (await this.#obstacle(view)) !== undefined) return false;
    const targets = await this.#hopefulTargets(view);
    return targetsForGrowth(view, targets).length + spreadingMoves(view, targets).length > 0;
  }

  /**
   * Asks that a replica of this process leave its disk. Call it until the process no longer has the directory.
   * @returns the reason why it can't move now, if there is one
   */
  async vacate(slot: number, { dryRun = false } = {}): Promise<string | undefined> {
    const view = await this.#observer.look();
    const { move, retired, leaving } = view.record;
    if (view.list.left.includes(slot) && this.#options.host.isPinned(slot))
      return `database ${slot} has left the cluster; start this process again without -db-node`;
    const absent = this.#dependentHosts(slot, view).find(({ isUp }) => !isUp)?.name;
    if (absent !== undefined)
      return `database ${slot} may be the only replica that ${absent} knows, so it stays while that host is down; start s3d on ${absent}`;
    if (move?.from === slot || retired.includes(slot)) return undefined;
    if (view.list.left.includes(slot)) {
      if (!dryRun) await this.#options.host.release(slot);
      return undefined;
    }
    const leave = `give the replica up with 's3d admin db leave ${slot}'`;
    const source = view.replicas.find((one) => one.slot === slot);
    if (source?.incarnation === undefined)
      return `database ${slot} does not vote, so it does not move; ${leave}`;
    const obstacle = await this.#obstacle(view);
    if (obstacle !== undefined) return `database ${slot} can't move: ${obstacle}`;
    if (targetsFor(source, view, await this.#targets(view)).length === 0)
      return `database ${slot} can't move: ${noTarget}. Add a disk, or ${leave}`;
    if (!dryRun && !leaving.includes(source.incarnation))
      await this.#write(view, { leaving: [...leaving, source.incarnation] });
    return undefined;
  }

  #remember(step: number | undefined, view: Observation | undefined): void {
    const nowMs = this.#options.monotonicMs();
    const isSettled = view === undefined || !(isMoving(view) || wantsMove(view));
    const isWaiting = !isSettled && view.record.move === undefined && this.#last?.step === step;
    this.#last = { step, isSettled, sinceMs: (isWaiting ? this.#last?.sinceMs : undefined) ?? nowMs };
    if (view?.record.move !== undefined) this.#sawMoveMs = nowMs;
  }

  /** Names the last step of growth, once all its members have come. */
  #step(): number | undefined {
    const growth = this.#options.growth();
    return growth?.stage === 'open' ? undefined : growth?.sinceVersion;
  }

  /** Returns undefined in a store in which nothing has ever moved or may move. */
  async #look(): Promise<Observation | undefined> {
    const { settings, state, growth } = this.#options;
    const { move_replicas: movesDead, replicas } = settings().metadata;
    let view: Observation | undefined;
    try {
      if (movesDead || replicas > 0 || growth() !== undefined || (await moveRow.find(state)) !== undefined)
        view = await this.#observer.look();
      return view;
    } finally {
      if (view === undefined) this.#observer.forget();
    }
  }

  async #retire(view: Observation): Promise<void> {
    const { host, slots, post } = this.#options;
    const { record, leader, list } = view;
    for (const slot of slots().own.filter((one) => record.retired.includes(one))) {
      if (listedReplica(list, slot) === undefined && !host.isPinned(slot)) await host.release(slot);
    }
    const slot = nextRemoval(view);
    if (slot === undefined || !this.#mayLeave(slot, view)) return;
    const heir = stayingReplicas(view).find(({ isVoter, state }) => isVoter && state === 'current');
    if (slot !== leader.id) await post(leader.id, '/v1/leave', { id: slot });
    else if (heir !== undefined) await post(leader.id, '/v1/transfer', { id: heir.slot });
  }

  /** Returns the other processes' hosts if this is the sole voter. They find no other replica without it. */
  #dependentHosts(slot: number, view: Observation): { readonly name: string; readonly isUp: boolean }[] {
    const { host, nodesUp } = this.#options;
    if (!isSoleVoter(slot, view)) return [];
    const others = view.layout.nodes.filter(({ id }) => !host.hasNode(id));
    return [...Map.groupBy(others, (node) => node.host)].map(([name, nodes]) => ({
      name,
      isUp: nodes.some(({ id }) => nodesUp().includes(id)),
    }));
  }

  #mayLeave(slot: number, view: Observation): boolean {
    const hosts = this.#dependentHosts(slot, view);
    const nowMs = this.#options.monotonicMs();
    if (hosts.some(({ isUp }) => !isUp)) {
      this.#handOver = undefined;
      return false;
    }
    if (this.#handOver?.slot !== slot) this.#handOver = { slot, sinceMs: nowMs };
    return !isSoleVoter(slot, view) || nowMs - this.#handOver.sinceMs >= learnMs;
  }

  async #begin(view: Observation): Promise<void> {
    const { host, logger } = this.#options;
    if (dueReplicas(view).length === 0 && !wantsMove(view)) {
      this.#notes = [];
      // From now on, replicas that an operator takes away or places by hand stay so.
      if (view.growth !== undefined) await this.#write(view, { grownVersion: view.growth.sinceVersion });
      return;
    }
    const obstacle = await this.#obstacle(view);
    if (obstacle !== undefined) {
      this.#notes = [{ problem: 'no database replica can move or be added', remedy: obstacle }];
      return;
    }
    const targets = await this.#targets(view);
    this.#notes = waitingNotes(view, targets);
    // A new leader has not measured the metadata yet.
    const next = view.leader.disk.state_bytes === null ? undefined : nextMove(view, targets);
    if (next === undefined) return;
    const move = await host.plan(next, view.list);
    // Only a majority can commit this, so no directory is given up while the cluster waits for it.
    if (!(await this.#write(view, { move }))) return;
    logger.warn({ ...move }, moveText(move));
    this.#notes = [movingNote(move)];
  }

  async #goOn(move: PlannedMove, view: Observation): Promise<void> {
    const { host, logger, monotonicMs } = this.#options;
    this.#notes = [movingNote(move)];
    // Another process may be the one that gives the move up, so the disk is avoided until the move is seen to succeed.
    if (view.stalledMs > view.policy.giveUpMs / 2)
      this.#avoidedUntilMs.set(move.node, monotonicMs() + avoidMs);
    const ended = endedMove(view);
    if (ended === undefined) {
      if (host.hasNode(move.node)) await this.#start(move, view);
      return;
    }
    if (ended.isDone) this.#avoidedUntilMs.delete(move.node);
    if (!(await this.#write(view, { ...ended.record, move: undefined }))) return;
    const name = `database ${move.slot} at ${move.path} on ${move.host}`;
    if (ended.isDone) logger.info({ ...move }, `${name} has all metadata now`);
    else
      logger.error(
        { ...move },
        `${name} is given up: it does not answer or catch up; check its disk and its ports`,
      );
  }

  async #start(move: PlannedMove, view: Observation): Promise<void> {
    const { host, post } = this.#options;
    if (!host.runs(move)) {
      // The old disk may be back, for example if the process was restarted after it had recorded the move.
      if (isNeedless(move, view)) {
        await this.#write(view, { move: undefined });
        return;
      }
      await host.start(move, view.list.cluster);
    }
    if (listedReplica(view.list, move.slot) === undefined)
      await post(view.leader.id, '/v1/join', host.announcement(move));
  }

  /** Returns the disks that work and take shards: this process's with room, the emptiest first, and all of the others. */
  async #targets({ layout, leader }: Observation): Promise<Target[]> {
    const { host, nodesUp, monotonicMs } = this.#options;
    const up = new Set(nodesUp());
    const nodes = layout.nodes.filter(
      ({ id, emptying }) =>
        emptying !== true && up.has(id) && monotonicMs() >= (this.#avoidedUntilMs.get(id) ?? 0),
    );
    // A replica that falls behind gets a second copy of the state before it deletes its own.
    const neededBytes = 2 * (leader.disk.state_bytes ?? 0) + leader.log.bytes + leader.disk.reserve_bytes;
    const offered = await host.nodesWithRoom(neededBytes);
    return nodes
      .filter(({ id }) => offered.includes(id) || !host.hasNode(id))
      .sort((a, b) => offered.indexOf(a.id) - offered.indexOf(b.id))
      .map((node) => ({
        node: node.id,
        place: placeOf(layout, { ...node, role: 'node' }),
        isOffered: offered.includes(node.id),
      }))
      .filter(({ place }) => place.disk !== undefined);
  }

  /** Returns `#targets`, and the disks that may still come up or be reported. */
  async #hopefulTargets(view: Observation): Promise<Target[]> {
    const { host, nodesUp, monotonicMs } = this.#options;
    const up = nodesUp();
    const usable = (await this.#targets(view)).map(({ node }) => node);
    return allTargets(view).filter(
      ({ node }) =>
        monotonicMs() >= (this.#avoidedUntilMs.get(node) ?? 0) &&
        (usable.includes(node) || !(host.hasNode(node) && up.includes(node))),
    );
  }

  /** Returns what keeps all replicas from moving, with the next step. */
  async #obstacle(view: Observation): Promise<string | undefined> {
    // The format gate doesn't see processes that run only a database.
    const older = view.statuses.find(({ disk }) => disk.state_bytes === undefined);
    if (older !== undefined) return `database ${older.id} runs an older version of s3d; upgrade it first`;
    try {
      await this.#options.requireFormat(7);
    } catch (error) {
      if (error instanceof BackendError) return error.message;
      throw error;
    }
    return this.#options.host.obstacle ?? obstacleOfOthers(view);
  }

  #write({ record, stored }: Observation, change: Partial<MoveRow>): Promise<boolean> {
    const to = { ...record, ...change, serial: record.serial + 1 };
    return moveRow.replace(this.#options.state, { from: stored, to, conditions: [essential] });
  }
}

/** A move isn't over while its new replica has no vote, or its old one is still a member. */
function isMoving({ record, replicas }: Observation): boolean {
  return (
    record.move !== undefined ||
    replicas.some(
      ({ slot, isVoter, state }) => record.retired.includes(slot) || (!isVoter && state !== 'down'),
    )
  );
}

/** Returns whether working replicas are too few, or share a host. */
function wantsMove(view: Observation): boolean {
  return stayingReplicas(view).length < view.policy.replicas || isCrowded(view);
}

/** Returns whether a replica should move to another host, once all disks work. */
function isCrowded(view: Observation): boolean {
  return spreadingMoves(view, allTargets(view)).length > 0;
}

function allTargets(view: Observation): Target[] {
  return view.layout.nodes
    .filter(({ emptying }) => emptying !== true)
    .map((node) => {
      const place = placeOf(view.layout, { ...node, role: 'node' });
      // A host that has just joined may not have reported its disks yet.
      return { node: node.id, place: { ...place, disk: place.disk ?? `node ${node.id}` }, isOffered: false };
    });
}

function hasOneVoter(view: Observation): boolean {
  return stayingReplicas(view).filter(({ isVoter }) => isVoter).length === 1;
}

/** Returns whether this is, or was until its move, the only voter. */
function isSoleVoter(slot: number, view: Observation): boolean {
  return view.replicas.some((one) => one.slot === slot && one.isVoter) && hasOneVoter(view);
}

/** Once there are several voters, no other host's config is in the way: that host may be the one that has died. */
function obstacleOfOthers(view: Observation): string | undefined {
  const { directories, nodes } = view.layout;
  const found = directories.find(
    (one) => one.needsSeeds === true && one.role === 'node' && nodes.some(({ id }) => id === one.id),
  );
  return found !== undefined && hasOneVoter(view)
    ? `the config of ${found.host} ${namesOneReplica}`
    : undefined;
}

function isNeedless({ slot, from, former }: Move, { replicas }: Observation): boolean {
  const source = replicas.find(({ incarnation }) => incarnation === former);
  return slot === from && (source === undefined || !moveRules.mayMoveInPlace(source));
}

function moveText({ slot, from, path, host }: PlannedMove): string {
  if (from === undefined) return `database ${slot} is being added at ${path} on ${host}`;
  return `database ${from} moves to ${path} on ${host}${slot === from ? '' : `, as database ${slot}`}`;
}

function movingNote(move: PlannedMove): Suggestion {
  return { problem: moveText(move), remedy: 'wait, and take no other disk out until then' };
}

function waitingNotes(view: Observation, targets: readonly Target[]): Suggestion[] {
  const check =
    "wait; if this lasts, check the free space of the disks, and see 's3d admin logs -level warn'";
  const notes = dueReplicas(view).map((one) => ({
    problem: `database ${one.slot} waits for another disk`,
    remedy: targetsFor(one, view, targets).length === 0 ? noTarget : check,
  }));
  if (isCrowded(view))
    notes.push({ problem: 'database replicas that share a host wait to move to other hosts', remedy: check });
  const { length } = stayingReplicas(view);
  if (length >= view.policy.replicas) return notes;
  const problem = `the metadata has ${counted(length, 'replica')}, and ${view.policy.spreads === true ? 'is to get' : 'metadata.replicas asks for'} ${view.policy.replicas}`;
  const remedy =
    targetsForGrowth(view, targets).length === 0
      ? 'add disks: each replica needs its own, and no host, rack or zone may gain a majority of them'
      : 'wait; they are added one after another while all replicas are up';
  return [...notes, { problem, remedy }];
}
