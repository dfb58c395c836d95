/**
 * Decides how replicas move to other disks. It does no I/O, so the simulator runs it too. Each process that has disks asks
 * for its own steps, and they agree by compare-and-set on one record. docs/internals/raft.md explains the rules.
 */

/** Names of the failure domains of a replica or disk, each unique in the cluster. What is unknown is left out. */
export type Place = Readonly<Partial<Record<(typeof levels)[number], string | undefined>>>;

const levels = ['zone', 'rack', 'host', 'disk'] as const;

/** A replica that votes or is meant to, as the leader sees it. */
export interface SeenReplica {
  readonly slot: number;
  /** Undefined if it is announced, but no member yet. */
  readonly incarnation: string | undefined;
  readonly place: Place;
  /** Whether its slot counts for the majority. */
  readonly isVoter: boolean;
  readonly state: 'down' | 'filling' | 'current';
  /** Time for which the observer has seen it down, or asked to leave. */
  readonly troubleMs: number;
  readonly hasFailedDisk: boolean;
  /** Whether the observer's process runs it. */
  readonly isOwn: boolean;
}

export interface Move {
  /** Slot of the new replica. If it equals `from`, the move is *in place*: the address stays, and the directory changes. */
  readonly slot: number;
  /** Slot and incarnation of the replica that is replaced. Undefined if a replica is added. */
  readonly from?: number | undefined;
  readonly former?: string | undefined;
  /** Shard node whose disk takes the new replica. */
  readonly node: number;
}

export interface MoveRecord {
  readonly move?: Move | undefined;
  /** Slots that must leave the cluster, and are never used again. */
  readonly retired: readonly number[];
  /** Incarnations whose disks an operator removes. */
  readonly leaving: readonly string[];
}

/** Disk of a working shard node. */
export interface Target {
  readonly node: number;
  readonly place: Place;
  /** Whether it belongs to the observer, who has found that it can take a replica now. */
  readonly isOffered: boolean;
}

export interface MoveView {
  readonly record: MoveRecord;
  readonly replicas: readonly SeenReplica[];
  /** A slot that no replica has or had. */
  readonly freeSlot: number;
  /** Time for which the new replica of the recorded move has not answered, or should have had the log. */
  readonly stalledMs: number;
  readonly policy: {
    readonly movesDead: boolean;
    /** Number up to which replicas are added. */
    readonly replicas: number;
    /** Whether working replicas leave a host that has more of them than others. */
    readonly spreads?: boolean;
    /** Waits after which a replica moves: if its disk has failed, and if it is only silent. */
    readonly failedMs: number;
    readonly silentMs: number;
    /** Time by which a replica's own process comes before the others. */
    readonly headStartMs: number;
    readonly giveUpMs: number;
  };
}

/** The decisions that safety depends on. The simulator has a mutant for each. */
export const moveRules = {
  /** Two moves could choose one slot or one failure domain, or replace one replica twice. */
  mayBegin({ record }: MoveView): boolean {
    return record.move === undefined;
  },

  /** A move in place gives up the old directory before the new one is filled, so the cluster must not be using it. */
  mayMoveInPlace(source: SeenReplica): boolean {
    return source.isOwn && source.hasFailedDisk && source.state === 'down';
  },

  /** Until the new replica has the log, the old one may still be needed. */
  isFilled(successor: SeenReplica | undefined): boolean {
    return successor?.state === 'current';
  },

  /** The new replica shares no disk, and no domain with more replicas than the old one did. */
  keepsDomains(
    others: readonly Place[],
    { from, to }: { readonly from: Place; readonly to: Place },
  ): boolean {
    const limits = neighbours(others, { ...from, disk: undefined });
    return neighbours(others, to).every((count, at) => count <= (limits[at] ?? 0));
  },

  /** A working voter stays until its successor votes. A dead one must go first, because it can block the promotion. */
  mayRemove(retired: SeenReplica, view: MoveView): boolean {
    if (!retired.isVoter || retired.state === 'down') return true;
    // A slot that moves in place has no member for a while, so the replicas don't show that a vote is missing.
    const { move } = view.record;
    if (move !== undefined && move.slot === move.from) return false;
    return stayingReplicas(view).every(({ isVoter, incarnation }) => isVoter || incarnation === undefined);
  },
};

/** Returns the replicas that are not retired. */
export function stayingReplicas({ replicas, record }: MoveView): SeenReplica[] {
  return replicas.filter(({ slot }) => !record.retired.includes(slot));
}

/** Returns the retired slot to take out of the cluster now. */
export function nextRemoval(view: MoveView): number | undefined {
  const staying = stayingReplicas(view);
  const due = view.replicas.filter((one) => !staying.includes(one) && moveRules.mayRemove(one, view));
  return (due.find(({ state }) => state === 'down') ?? due[0])?.slot;
}

/** Returns the new replica of the recorded move, once it is a member. */
export function successorOf({
  record,
  replicas,
}: Pick<MoveView, 'record' | 'replicas'>): SeenReplica | undefined {
  const { move } = record;
  return replicas.find(
    ({ slot, incarnation }) =>
      slot === move?.slot && incarnation !== undefined && incarnation !== move.former,
  );
}

/**
 * Returns the record after the move, if it is complete or has stalled. Either the old or the new replica is retired by
 * this one change, so two processes that judge differently can't remove both.
 */
export function endedMove(
  view: MoveView,
): { readonly record: MoveRecord; readonly isDone: boolean } | undefined {
  const { move, retired, leaving } = view.record;
  if (move === undefined) return undefined;
  const isDone = moveRules.isFilled(successorOf(view));
  if (!isDone && view.stalledMs < view.policy.giveUpMs) return undefined;
  const loser = isDone ? move.from : move.slot;
  const record = {
    retired: loser === undefined || move.from === move.slot ? retired : [...retired, loser],
    leaving: leaving.filter((one) => view.replicas.some(({ incarnation }) => incarnation === one)),
  };
  return { record, isDone };
}

/** Returns the replicas that have waited long enough for a move, the dead ones first. */
export function dueReplicas(view: MoveView): SeenReplica[] {
  const { movesDead, failedMs, silentMs, headStartMs } = view.policy;
  const isDue = ({ incarnation, state, troubleMs, hasFailedDisk, isOwn }: SeenReplica): boolean => {
    if (incarnation === undefined) return false;
    const waitedMs = troubleMs - (isOwn ? 0 : headStartMs);
    if (view.record.leaving.includes(incarnation)) return waitedMs >= 0;
    return movesDead && state === 'down' && waitedMs >= (hasFailedDisk ? failedMs : silentMs);
  };
  return stayingReplicas(view)
    .filter(isDue)
    .sort((a, b) => Number(b.state === 'down') - Number(a.state === 'down'));
}

/** Returns the move that the observer should begin now. Of equally good targets it takes the first. */
export function nextMove(view: MoveView, targets: readonly Target[]): Move | undefined {
  if (!moveRules.mayBegin(view)) return undefined;
  for (const source of dueReplicas(view)) {
    const target = targetsFor(source, view, targets).find(({ isOffered }) => isOffered);
    if (target === undefined) continue;
    const slot = moveRules.mayMoveInPlace(source) && !hasRetiredVoter(view) ? source.slot : view.freeSlot;
    return { slot, from: source.slot, former: source.incarnation, node: target.node };
  }
  const isWhole = view.replicas.every(({ isVoter, state }) => isVoter && state === 'current');
  if (!isWhole) return undefined;
  const target = targetsForGrowth(view, targets).find(({ isOffered }) => isOffered);
  if (target !== undefined) return { slot: view.freeSlot, node: target.node };
  // A retired replica that still votes would be counted where it no longer is.
  if (stayingReplicas(view).length < view.replicas.length) return undefined;
  const spread = spreadingMoves(view, targets).find(({ to }) => to.isOffered);
  return (
    spread && {
      slot: view.freeSlot,
      from: spread.from.slot,
      former: spread.from.incarnation,
      node: spread.to.node,
    }
  );
}

/**
 * Returns whether a working voter waits for its removal. A move in place could then be given up, and still empty its slot
 * later, when the record no longer holds that removal back.
 */
function hasRetiredVoter({ replicas, record }: MoveView): boolean {
  return replicas.some(
    ({ slot, isVoter, state }) => record.retired.includes(slot) && isVoter && state !== 'down',
  );
}

/**
 * Returns the moves that take a replica from the fullest host to one with at least two fewer. With fewer than three
 * hosts, one of them has a majority anyway. The oldest replica of a host stays, because configs name it as a seed.
 */
export function spreadingMoves(
  view: MoveView,
  targets: readonly Target[],
): { readonly from: SeenReplica; readonly to: Target }[] {
  const staying = stayingReplicas(view);
  const hosts = new Set([...staying, ...targets].map(({ place }) => place.host));
  if (view.policy.spreads !== true || hosts.size < 3) return [];
  const countOn = ({ host }: Place): number => staying.filter(({ place }) => place.host === host).length;
  const [from] = staying.toSorted((a, b) => countOn(b.place) - countOn(a.place) || b.slot - a.slot);
  if (from === undefined) return [];
  const others = staying.filter((one) => one !== from).map(({ place }) => place);
  const better = targetsFor(from, view, targets).filter(
    ({ place }) => countOn(place) + 1 < countOn(from.place),
  );
  return emptiest(others, better).map((to) => ({ from, to }));
}

/** Returns the targets that may take over from a replica. */
export function targetsFor(source: SeenReplica, view: MoveView, targets: readonly Target[]): Target[] {
  const others = stayingReplicas(view)
    .filter(({ slot }) => slot !== source.slot)
    .map(({ place }) => place);
  return freeTargets(view, targets).filter(({ place }) =>
    moveRules.keepsDomains(others, { from: source.place, to: place }),
  );
}

/**
 * Returns the targets for one more replica: those with the fewest replicas around them. An even number of replicas
 * survives no more than one fewer, so growth begins only if it can reach the next odd number without a weaker domain.
 */
export function targetsForGrowth(view: MoveView, targets: readonly Target[]): Target[] {
  const before = stayingReplicas(view).map(({ place }) => place);
  if (before.length >= view.policy.replicas) return [];
  const free = freeTargets(view, targets);
  return emptiest(before, free).filter(({ place }) => {
    if (before.length % 2 === 0) return true;
    const [second] = emptiest([...before, place], free);
    if (second === undefined) return false;
    const after = [...before, place, second.place];
    return levels.every((_, at) => !hasMajority(after, at) || hasMajority(before, at));
  });
}

function freeTargets({ replicas }: MoveView, targets: readonly Target[]): Target[] {
  return targets.filter(({ place }) => !replicas.some((one) => one.place.disk === place.disk));
}

function emptiest(places: readonly Place[], targets: readonly Target[]): Target[] {
  const free = targets.filter(({ place }) => !places.some(({ disk }) => disk === place.disk));
  // A larger domain weighs more than all smaller ones together.
  const crowds = free.map(({ place }) =>
    neighbours(places, place).reduce((sum, count) => sum * (places.length + 1) + count),
  );
  const least = Math.min(...crowds);
  return free.filter((_, at) => crowds[at] === least);
}

/** Returns whether one domain of a level has at least half of the places, so that its loss stops the cluster. */
function hasMajority(places: readonly Place[], level: number): boolean {
  return places.some((place) => 2 * (neighbours(places, place)[level] ?? 0) >= places.length);
}

/** Returns for each level how many of the places are in the same domain as `place`. */
function neighbours(places: readonly Place[], place: Place): number[] {
  return levels.map((level) =>
    place[level] === undefined ? 0 : places.filter((one) => one[level] === place[level]).length,
  );
}
