/** Judges erasure codes for the members of a store. */
import type { MayFail } from '../../admin/cluster/protection.ts';
import { codeText, isSameCode, shardCount, type CodeShape } from '../../backend/distributed/erasure/codec.ts';
import { domainLevels, domainOf } from '../../backend/distributed/placement/failure_domains.ts';
import { usualCodes } from '../../backend/distributed/erasure/usual_codes.ts';
import { takesShards, type MemberSet } from '../../backend/distributed/members/members.ts';
import { counted } from '../../base/text/counted.ts';
import { contentTolerance, domainNodes, levels, writeTolerance, type Level } from '../status/tolerance.ts';

export interface CodedStore {
  readonly members: MemberSet;
  readonly current: CodeShape;
  /** Codes of the storage classes that have their own. */
  readonly classes: readonly CodeShape[];
  /** IDs of the nodes that can take shards now. */
  readonly usable: readonly number[];
}

/** Most shards of a code that is given only by its parity, as in MinIO. */
export const widestOfParity = 16;

/** Returns why the store can't have the code, or undefined if it can. */
export function misfitOf(code: CodeShape, store: CodedStore): string | undefined {
  const { members, current, classes, usable } = store;
  const [name, shards] = [codeText(code), shardCount(code)];
  const active = members.members.filter(takesShards);
  if (members.setSize !== undefined && Math.max(shards, ...classes.map(shardCount)) !== members.setSize)
    return `${name} has ${counted(shards, 'shard')}, but the erasure sets were formatted for ${members.setSize}; choose a code with as many`;
  if (active.length < shards)
    return `${name} needs ${shards} disks, one for each shard, but the store has ${active.length}; add disks first`;
  const working = mostInOneSet(active.filter(({ id }) => usable.includes(id)));
  if (working < shards)
    return `${name} needs ${shards} disks, but only ${working} can take shards now; see 's3d admin health'`;
  const [before, after] = [mayFail(current, members), mayFail(code, members)];
  const level = levels.find((one) => isEnded(one, before.reads, after.reads));
  return (
    level &&
    `with ${name}, the loss of one ${wordFor(level)} would lose objects; choose more parity shards or fewer data shards`
  );
}

/** Returns the ways in which the code protects less than the current one, one line each. */
export function lossesOf(code: CodeShape, { members, current }: CodedStore): string[] {
  const [before, after] = [mayFail(current, members), mayFail(code, members)];
  return levels.flatMap((level) => {
    const [had = 0, has = 0] = [before.reads[level], after.reads[level]];
    return [
      ...(has < had ? [`objects survive the loss of ${counted(has, wordFor(level))} instead of ${had}`] : []),
      ...(had > 0 && isEnded(level, before.writes, after.writes)
        ? [`writes stop when one ${wordFor(level)} fails`]
        : []),
    ];
  });
}

/**
 * Returns the code that a new store with these disks would get, if it protects no less than the current one.
 * It must be wider, because otherwise the operator has already preferred the current code to it.
 */
export function betterCode(store: CodedStore): CodeShape | undefined {
  const { members, current } = store;
  const active = members.members.filter(takesShards);
  if (active.length <= shardCount(current)) return undefined;
  // A disk that is away for a moment must not lead to the second best code.
  const whole = { ...store, usable: active.map(({ id }) => id) };
  const best = usualCodes({ hosts: new Set(active.map(({ host }) => host)).size, nodes: active.length }).find(
    (code) => misfitOf(code, whole) === undefined && lossesOf(code, whole).length === 0,
  );
  if (best === undefined || shardCount(best) <= shardCount(current)) return undefined;
  return misfitOf(best, store) === undefined ? best : undefined;
}

/**
 * Returns the code that a new store on the active members would get. Hosts of different sizes may need a narrower one
 * than their number suggests.
 */
export function newStoreCode(members: MemberSet): CodeShape {
  const active = members.members.filter(takesShards);
  const usual = usualCodes({ hosts: new Set(active.map(({ host }) => host)).size, nodes: active.length });
  return usual.find((code) => survivesDomains(code, members)) ?? { data: 1, parity: 2 };
}

/** Returns the code for a store that has grown. It has less parity than the current one only to survive a host, rack or zone. */
export function grownCode(store: CodedStore): CodeShape {
  const { members, current } = store;
  const code = newStoreCode(members);
  const isWorse = code.parity < current.parity && survivesDomains(current, members);
  const whole = { ...store, usable: members.members.map(({ id }) => id) };
  return isWorse || misfitOf(code, whole) !== undefined ? current : code;
}

/** Returns the widest code with this parity that has no fewer data shards, and survives a host, rack or zone. */
export function codeWithParity(parity: number, store: CodedStore): CodeShape | undefined {
  const { members } = store;
  const whole = { ...store, usable: members.members.map(({ id }) => id) };
  const width = Math.min(members.members.filter(takesShards).length, widestOfParity);
  for (let data = width - parity; parity > 0 && data >= parity; data--) {
    const code = { data, parity };
    if (survivesDomains(code, members) && misfitOf(code, whole) === undefined) return code;
  }
  return undefined;
}

/** Returns whether the code is the one that s3d chooses for the members with which the store began. */
export function isFirstCode(code: CodeShape, set: MemberSet): boolean {
  // IDs are given in rising order, and a member that has changed its state no longer shows when it came.
  const lastId = Math.max(...set.members.flatMap(({ id, sinceVersion }) => (sinceVersion === 1 ? [id] : [])));
  const all = set.members.map((member) => ({ ...member, state: 'active' as const }));
  return all.some(
    ({ id }, at) =>
      (id === lastId || (id > lastId && set.members[at]?.state !== 'active')) &&
      isSameCode(code, newStoreCode({ ...set, members: all.slice(0, at + 1) })),
  );
}

/** Returns whether objects with the code survive fewer failures than those with the current one. */
export function protectsLess(
  code: CodeShape,
  { members, current }: Pick<CodedStore, 'members' | 'current'>,
): boolean {
  // A code that is too wide for the active members still has its shards on those that are being emptied.
  if (shardCount(code) > members.members.filter(takesShards).length && code.parity >= current.parity)
    return false;
  const [has, wanted] = [mayFail(code, members).reads, mayFail(current, members).reads];
  return levels.some((level) => (has[level] ?? 0) < (wanted[level] ?? 0));
}

/** Returns whether reads and writes survive the loss of a host, rack or zone, wherever there are three of them. */
function survivesDomains(code: CodeShape, members: MemberSet): boolean {
  const active = domainNodes(members).filter(({ emptying }) => emptying !== true);
  const { reads, writes } = mayFail(code, members);
  return domainLevels.every(
    (level) =>
      new Set(active.map((node) => domainOf(node, level))).size < 3 ||
      Math.min(reads[level] ?? 1, writes[level] ?? 1) > 0,
  );
}

/** Returns how many of these nodes one object can use. */
export function mostInOneSet(nodes: readonly { readonly set?: number | undefined }[]): number {
  return Math.max(
    0,
    ...Map.groupBy(nodes, ({ set }) => set)
      .values()
      .map(({ length }) => length),
  );
}

/** Returns what may fail for new content with the code. Old objects and the metadata don't count. */
function mayFail(code: CodeShape, { codes: _, ...set }: MemberSet): Record<'reads' | 'writes', MayFail> {
  const situation = { members: { ...set, members: set.members.filter(takesShards) }, codes: [code] };
  return { reads: contentTolerance(situation), writes: writeTolerance(situation) };
}

function isEnded(level: Level, before: MayFail, after: MayFail): boolean {
  return (before[level] ?? 0) > 0 && (after[level] ?? 0) <= 0;
}

function wordFor(level: Level): string {
  return level === 'node' ? 'disk' : level;
}
