import { encode } from 'cborg';
import type { HostPort } from '../../../base/http/address.ts';
import { CorruptRecordError, decodeList, type ListFields } from '../../../base/bytes/cbor_record.ts';
import { given } from '../../../base/given.ts';
import { codeText, shardCount, type CodeShape } from '../erasure/codec.ts';
import { groupBySet } from '../placement/erasure_sets.ts';
import { assignSets } from '../placement/set_assignment.ts';
import { stateKey } from '../../state/keys.ts';

/**
 * State of a member. `active`: accepts new shards. `draining`: its shards are being moved to other nodes. `drained`: no
 * metadata references it, so it can be switched off. `removing`: like `draining`, but it becomes `removed` at the end.
 * `removed`: its ID stays reserved, so that its process is rejected if it comes back.
 */
export type MemberState = 'active' | 'draining' | 'drained' | 'removing' | 'removed';

/** Shard node as recorded in the members row. */
export interface Member {
  readonly id: number;
  readonly host: string;
  /** Port on which the node serves its shards. */
  readonly port: number;
  /** Relative share of the shards: weight 2 gets about twice as many as weight 1. Above 0. */
  readonly weight: number;
  readonly state: MemberState;
  /** Version of the member set in which the state last changed. A `drained` member keeps that of `draining`. */
  readonly sinceVersion: number;
  /** ID of the node's erasure set, which it keeps until it is removed. Absent on the free ring. */
  readonly set?: number;
  /** Failure domains above the host. Only with balanced placement. */
  readonly zone?: string;
  readonly rack?: string;
  /** Size of the node's file system, which its weight follows; 0 until it is measured. Absent if the weight is fixed. */
  readonly capacityBytes?: number;
  /** For a disk that was added at run time: the node of its host whose name it presents in TLS. */
  readonly certifiedAs?: number;
}

/**
 * Set of all shard nodes. It is stored in a single row, so that readers see a consistent set and writers change it by
 * compare-and-set.
 */
export interface MemberSet {
  /** Increases by one with every change. 0 until the row has been read. */
  readonly version: number;
  /** Sorted by ID. */
  readonly members: readonly Member[];
  /** Number of nodes in a complete erasure set. Absent on the free ring. It never changes. */
  readonly setSize?: number;
  /** Whether placement is balanced (see `BalancedRing`). Clusters of earlier versions have classic placement. */
  readonly isBalanced?: boolean;
  /** Capacity that has weight 1. Absent until a node has been measured. */
  readonly unitBytes?: number;
  /** Absent until a code is set; each process then uses that of its config. */
  readonly codes?: StoreCodes;
  /** Absent until a member is added. */
  readonly growth?: Growth;
}

/**
 * The last step of growth, which the code and the database replicas follow. It is stored by the same write that adds a
 * member, so no crash comes between the two.
 */
export interface Growth {
  /** Version of the member set that added the last member. */
  readonly sinceVersion: number;
  /** `open`: more members are expected. `due`: the code has yet to be chosen. `done`: it was chosen, or it stays. */
  readonly stage: 'open' | 'due' | 'done';
}

/**
 * The store's erasure codes. They share the row of the members, so that no node can leave while a code that needs it is
 * being set, and so that an epoch shows which code its writes have.
 */
export interface StoreCodes {
  /** Code for new content, unless its storage class has one of its own. */
  readonly current: CodeShape;
  /** Version of the member set in which `current` was set. */
  readonly sinceVersion: number;
  /** Earlier codes that objects may still have. */
  readonly former: readonly CodeShape[];
  /** Earlier codes that no object has any more. Garbage may still have them. */
  readonly recoded: readonly CodeShape[];
  /** Set if s3d has chosen `current` for the disks, and so may choose again. */
  readonly isAutomatic?: true;
}

/** Key of the members row in table `state`. backend/distributed/FORMAT.md describes its value. */
export const membersKey: Uint8Array = stateKey('members');

/** Attempts at a batch that requires the members row to be unchanged. Hosts that join change it for each of their disks. */
export const maxMembersAttempts = 500;

const ringRowVersion = 1;
/**
 * Erasure sets have a row version of their own. Programs that don't know sets refuse it, whereas they would ignore
 * additional fields and drop them with their next change.
 */
const setsRowVersion = 2;
/**
 * So have zones and racks, because a program that ignored them would move shards together. Balanced placement without
 * them only adds fields: a program that drops these goes back to classic placement, which protects as well.
 */
const placesRowVersion = 3;
/** So have codes, because a program that ignored them would write with the code of its config. */
const codesRowVersion = 4;
const states: readonly MemberState[] = ['active', 'draining', 'drained', 'removing', 'removed'];
const stages: readonly Growth['stage'][] = ['open', 'due', 'done'];
/** Limits for weights. A larger ratio would make the hash ring too coarse or too big. */
export const leastWeight = 0.05;
export const mostWeight = 100;
const maxMembers = 1000;

/** The requested change of the members is not possible. Nothing was changed. */
export class MemberChangeError extends Error {
  override readonly name = 'MemberChangeError';
  readonly code:
    'unknown_member' | 'unknown_set' | 'member_exists' | 'too_few_members' | 'invalid_member' | 'wrong_state';

  constructor(code: MemberChangeError['code'], message: string) {
    super(message);
    this.code = code;
  }
}

export function encodeMembers(set: MemberSet): Uint8Array {
  const hasPlaces = presentMembers(set).some(({ zone, rack }) => (zone ?? rack) !== undefined);
  const plainVersion = set.setSize === undefined ? ringRowVersion : setsRowVersion;
  const placedVersion = hasPlaces ? placesRowVersion : plainVersion;
  const rowVersion = set.codes === undefined ? placedVersion : codesRowVersion;
  const isBalanced = set.isBalanced === true;
  return encode([
    rowVersion,
    set.version,
    set.members.map((member) => [
      member.id,
      member.host,
      member.port,
      member.weight,
      states.indexOf(member.state),
      member.sinceVersion,
      ...(rowVersion === ringRowVersion ? [] : [member.set ?? -1]),
      ...(rowVersion >= placesRowVersion ? [member.zone ?? '', member.rack ?? ''] : []),
      ...trailingLists(
        [member.capacityBytes, member.certifiedAs].map((one) => (one === undefined ? one : [one])),
      ),
    ]),
    ...(rowVersion === ringRowVersion ? [] : [set.setSize ?? -1]),
    ...(set.codes === undefined ? [] : codeFields(set.codes)),
    ...trailingLists([
      isBalanced ? [set.unitBytes ?? -1] : undefined,
      set.growth && [set.growth.sinceVersion, stages.indexOf(set.growth.stage)],
      set.codes?.isAutomatic && [],
    ]),
  ]);
}

/** Encodes optional values at the end of a list, each as a list of at most one list. */
function trailingLists(values: readonly (number[] | undefined)[]): number[][][] {
  const count = values.findLastIndex((value) => value !== undefined) + 1;
  return values.slice(0, count).map((value) => (value === undefined ? [] : [value]));
}

function codeFields({ current, sinceVersion, former, recoded }: StoreCodes): unknown[] {
  const pair = ({ data, parity }: CodeShape): number[] => [data, parity];
  return [...pair(current), sinceVersion, former.map(pair), recoded.map(pair)];
}

function readCodes(fields: ListFields): StoreCodes {
  const pair = (from: ListFields): CodeShape => ({ data: from.number(), parity: from.number() });
  return {
    current: pair(fields),
    sinceVersion: fields.number(),
    former: fields.lists(pair),
    recoded: fields.lists(pair),
  };
}

/** @throws Error when the bytes are not a members row that this version can read */
export function decodeMembers(value: Uint8Array): MemberSet {
  const versions = [ringRowVersion, setsRowVersion, placesRowVersion, codesRowVersion];
  const fields = decodeList(value, { kind: 'members', versions });
  const set = { version: fields.number(), members: fields.lists(readMember) };
  const setSize = fields.version === ringRowVersion ? undefined : optionalNumber(fields);
  const stored = fields.version === codesRowVersion ? readCodes(fields) : undefined;
  const [balanced] = fields.lists((inner) => ({
    isBalanced: true,
    ...given({ unitBytes: optionalNumber(inner) }),
  }));
  const [growth] = fields.lists((inner) => ({
    sinceVersion: inner.number(),
    stage: stages[inner.number()] ?? 'done',
  }));
  const [automatic] = fields.lists(() => ({ isAutomatic: true as const }));
  const codes = stored && { ...stored, ...automatic };
  return { ...set, ...given({ setSize, codes, growth }), ...balanced };
}

function readMember(fields: ListFields): Member {
  const member = { id: fields.number(), host: fields.text(), port: fields.number(), weight: fields.number() };
  const number = fields.number();
  const state = states[number];
  if (state === undefined) throw new CorruptRecordError(`a member has the unknown state ${number}`);
  const sinceVersion = fields.number();
  const set = fields.version === ringRowVersion ? undefined : optionalNumber(fields);
  const names = fields.version >= placesRowVersion ? [fields.text(), fields.text()] : [];
  const [zone, rack] = names.map((name) => (name === '' ? undefined : name));
  const [capacityBytes] = fields.lists((inner) => inner.number());
  const [certifiedAs] = fields.lists((inner) => inner.number());
  return { ...member, state, sinceVersion, ...given({ set, zone, rack, capacityBytes, certifiedAs }) };
}

function optionalNumber(fields: ListFields): number | undefined {
  const number = fields.number();
  return number < 0 ? undefined : number;
}

interface Seed {
  readonly id: number;
  readonly host: string;
  readonly port: number;
  readonly weight?: number | undefined;
  /** Erasure set that the node must join. By default, one is chosen. */
  readonly set?: number | undefined;
  readonly zone?: string | undefined;
  readonly rack?: string | undefined;
}

/** Returns the first member set of a cluster: all nodes in its configuration, in erasure sets if `setSize` is given. */
export function seedMembers(nodes: readonly Seed[], setSize?: number): MemberSet {
  const empty = { version: 1, members: [], ...given({ setSize }) };
  const sets = planSets(empty, nodes);
  const members = nodes.map((node): Member => ({
    id: node.id,
    host: node.host,
    port: node.port,
    weight: node.weight ?? 1,
    state: 'active',
    sinceVersion: 1,
    ...given({ set: sets.get(node.id), zone: node.zone, rack: node.rack }),
  }));
  return { ...empty, members: members.sort((a, b) => a.id - b.id) };
}

/** Returns the erasure sets that these new nodes should join, by node ID. Empty on the free ring. */
export function planSets(set: MemberSet, added: readonly Seed[]): ReadonlyMap<number, number> {
  if (set.setSize === undefined) return new Map();
  const members = presentMembers(set);
  const closed = groupBySet(members).flatMap(({ id, nodes }) => (nodes.some(takesShards) ? [] : [id]));
  return assignSets(added, { size: set.setSize, members, closed: new Set(closed) });
}

/**
 * Adds a new member, or a removed one again. Without a weight, it weighs by capacity if placement is balanced. With
 * `expectsMore`, the store's code and replicas wait for the last member of the step, or for a minute without one.
 * @throws MemberChangeError
 */
export function addMember(
  set: MemberSet,
  added: Seed & { readonly expectsMore?: boolean | undefined },
): MemberSet {
  const { id, host, port, weight = 1, set: wanted } = added;
  checkWeight(weight);
  const found = set.members.find((member) => member.id === added.id);
  if (found !== undefined && found.state !== 'removed') {
    throw new MemberChangeError(
      'member_exists',
      `node ${added.id} is a member already, at ${found.host}:${found.port}; 'replace' changes its address`,
    );
  }
  checkAddress(set, added);
  if (set.members.length >= maxMembers && found === undefined) {
    throw new MemberChangeError('invalid_member', `a cluster has at most ${maxMembers} shard nodes`);
  }
  if (wanted !== undefined && set.setSize === undefined) {
    throw new MemberChangeError('unknown_set', `there is no set ${wanted}: this cluster uses the free ring`);
  }
  const node = { id, host, port, weight, ...placeOf(set, added) };
  return withMember(growing(set, added.expectsMore === true ? 'open' : 'due'), {
    ...node,
    state: 'active',
    ...given({
      set: planSets(set, [{ ...node, set: wanted }]).get(id),
      capacityBytes: set.isBalanced === true && added.weight === undefined ? 0 : undefined,
    }),
  });
}

/** Moves the step of growth on to a later stage. */
export function advanceGrowth(set: MemberSet, stage: 'due' | 'done'): MemberSet {
  const { growth } = set;
  if (growth === undefined || stages.indexOf(growth.stage) >= stages.indexOf(stage)) return set;
  return { ...set, version: set.version + 1, growth: { ...growth, stage } };
}

function growing(set: MemberSet, stage: Growth['stage']): MemberSet {
  return { ...set, growth: { sinceVersion: set.version + 1, stage } };
}

/**
 * Starts to move all shards away from a member. With `remove`, the member is removed afterwards. `shards` is the number
 * of nodes that each object needs, beside what the codes in the set need.
 * @throws MemberChangeError, also when too few active members would be left
 */
export function emptyMember(
  set: MemberSet,
  change: { readonly id: number; readonly remove: boolean; readonly shards: number },
): MemberSet {
  const member = memberOf(set, change.id);
  if (member.state === 'removing' || (!change.remove && member.state !== 'active')) {
    throw new MemberChangeError('wrong_state', `node ${member.id} is ${member.state} already`);
  }
  checkSetStaysComplete(set, member);
  const active = set.members.filter((other) => other.state === 'active' && other.id !== member.id).length;
  const shards = Math.max(change.shards, set.codes === undefined ? 0 : shardCount(set.codes.current));
  if (set.setSize === undefined && active < shards) {
    throw new MemberChangeError(
      'too_few_members',
      `without node ${member.id}, ${active} active nodes are left, and each object needs ${shards} (data + parity): add a node first ('s3d disk add'), or recode to fewer shards ('s3d admin code set')`,
    );
  }
  // s3d recodes by itself what an automatic code has written, and this member keeps its shards until then.
  const holders = active + (set.codes?.isAutomatic === true ? 1 : 0);
  const wider = set.codes?.former.find((code) => holders < shardCount(code));
  if (set.setSize === undefined && wider !== undefined) {
    throw new MemberChangeError(
      'too_few_members',
      `without node ${member.id}, ${active} active nodes are left, and objects with the former code ${codeText(wider)} need ${shardCount(wider)}: run 's3d admin code recode -wait' first, or add a node`,
    );
  }
  return withMember(set, { ...member, state: change.remove ? 'removing' : 'draining' });
}

/**
 * Makes a member active again: cancels a drain or a removal, or reactivates a drained member.
 * @throws MemberChangeError
 */
export function activateMember(set: MemberSet, id: number): MemberSet {
  const member = memberOf(set, id);
  if (member.state === 'active') throw new MemberChangeError('wrong_state', `node ${id} is active already`);
  // The code may have been narrowed to let this member go.
  return withMember(set.codes?.isAutomatic === true ? growing(set, 'due') : set, {
    ...member,
    state: 'active',
  });
}

/**
 * Records a new address for a member, which may have its old disk or an empty one. `from` is the address that the
 * caller believes to be current. On another host, the member takes the zone and rack of the nodes there, if any.
 * @throws MemberChangeError, also when the member is no longer at `from`
 */
export function replaceMember(
  set: MemberSet,
  at: HostPort & { readonly id: number; readonly from?: HostPort },
): MemberSet {
  const member = memberOf(set, at.id);
  if (at.from !== undefined && (member.host !== at.from.host || member.port !== at.from.port)) {
    throw new MemberChangeError(
      'wrong_state',
      `node ${at.id} has just been registered at ${member.host}:${member.port} by another process`,
    );
  }
  checkAddress(set, at);
  const neighbour = presentMembers(set).find(({ host }) => host === at.host);
  const { zone, rack } = at.host === member.host ? member : (neighbour ?? member);
  // Keep the state and `sinceVersion`: only the address changes.
  return changed(set, { ...member, host: at.host, port: at.port, ...given({ zone, rack }) });
}

/** Records the node whose name a member presents in TLS. Undefined stands for its own. */
export function certifyMember(
  set: MemberSet,
  { id, as }: { readonly id: number; readonly as: number | undefined },
): MemberSet {
  const { certifiedAs, ...member } = memberOf(set, id);
  return certifiedAs === as ? set : changed(set, { ...member, ...given({ certifiedAs: as }) });
}

/**
 * Takes an ID for a node that doesn't run yet. It counts as removed until `addMember` adds it.
 * @throws MemberChangeError if it couldn't be added
 */
export function reserveMember(set: MemberSet, added: Seed): MemberSet {
  return changed(set, { ...memberOf(addMember(set, added), added.id), state: 'removed' });
}

/**
 * Takes an ID for a node of a new host, which becomes a member when its process starts.
 * @throws MemberChangeError if it couldn't be added
 */
export function reserveForHost(set: MemberSet, added: Seed): MemberSet {
  return changed(set, { ...memberOf(addMember(set, added), added.id), state: 'removed', sinceVersion: 0 });
}

/** Returns whether `reserveForHost` has made the entry. The state of every other one dates from some version. */
export function isReserved({ state, sinceVersion }: Member): boolean {
  return state === 'removed' && sinceVersion === 0;
}

/**
 * Gives a member a fixed weight.
 * @throws MemberChangeError
 */
export function weighMember(
  set: MemberSet,
  change: { readonly id: number; readonly weight: number },
): MemberSet {
  checkWeight(change.weight);
  const { capacityBytes: _, ...member } = memberOf(set, change.id);
  return changed(set, { ...member, weight: change.weight });
}

/**
 * Marks draining members as drained and removing ones as removed. Call it when no metadata references these nodes any
 * more.
 */
export function finishEmptying(set: MemberSet, ids: readonly number[]): MemberSet {
  const done = set.members.map((member): Member => {
    if (!ids.includes(member.id)) return member;
    if (member.state === 'draining') return { ...member, state: 'drained' };
    if (member.state === 'removing') return { ...member, state: 'removed', sinceVersion: set.version + 1 };
    return member;
  });
  return { ...set, version: set.version + 1, members: done };
}

/** Returns whether the member accepts new shards. */
export function takesShards(member: Member): boolean {
  return member.state === 'active';
}

/** Returns whether shards are being moved away from the member. */
export function isEmptying(member: Member): boolean {
  return member.state === 'draining' || member.state === 'removing';
}

/** @throws MemberChangeError if there is no such member, or if it was removed */
export function memberOf(set: MemberSet, id: number): Member {
  const found = set.members.find((member) => member.id === id);
  if (found !== undefined && found.state !== 'removed') return found;
  const known = presentMembers(set).map((member) => member.id);
  throw new MemberChangeError('unknown_member', `there is no node ${id}; there are ${known.join(', ')}`);
}

function presentMembers(set: MemberSet): Member[] {
  return set.members.filter((member) => member.state !== 'removed');
}

/**
 * Returns the zone and rack of a new member: its own, or else those of its host. A node that joins neither introduces
 * a level nor ends one, because that would change the protection of all content.
 * @throws MemberChangeError if all members have a zone or rack and the new one has none, or if its host has another
 */
function placeOf(set: MemberSet, added: Seed): Pick<Member, 'zone' | 'rack'> {
  const members = presentMembers(set);
  const nameOf = (level: 'zone' | 'rack'): string | undefined => {
    if (members.every((member) => member[level] === undefined)) return undefined;
    const ofHost = members.find(({ host }) => host === added.host)?.[level];
    const name = added[level] ?? ofHost;
    if (ofHost !== undefined && name !== ofHost) {
      throw new MemberChangeError(
        'invalid_member',
        `host ${added.host} is in ${level} '${ofHost}', so node ${added.id} can't be in '${name}'`,
      );
    }
    if (name !== undefined || members.some((member) => takesShards(member) && member[level] === undefined))
      return name;
    throw new MemberChangeError(
      'invalid_member',
      `every node of this cluster has a ${level}, so node ${added.id} needs one too: set '${level}' in its [[nodes]], or give -${level}`,
    );
  };
  return given({ zone: nameOf('zone'), rack: nameOf('rack') });
}

/** Refuses to take a needed node out of a complete erasure set, because all content of the set would have to move. */
function checkSetStaysComplete({ members, setSize }: MemberSet, member: Member): void {
  const { id, set } = member;
  if (set === undefined || !takesShards(member)) return;
  const active = members.filter((other) => other.set === set && takesShards(other)).length;
  if (active !== setSize) return;
  throw new MemberChangeError(
    'too_few_members',
    `without node ${id}, set ${set} has ${active - 1} active nodes, and it needs ${active}: add a node with '-set ${set}' first, or empty the whole set with 's3d admin set drain ${set}'`,
  );
}

function checkWeight(weight: number): void {
  if (weight >= leastWeight && weight <= mostWeight) return;
  throw new MemberChangeError(
    'invalid_member',
    `weight: ${leastWeight} to ${mostWeight} expected, not ${weight}`,
  );
}

function checkAddress(
  set: MemberSet,
  at: { readonly id: number; readonly host: string; readonly port: number },
): void {
  const other = set.members.find(
    (member) =>
      member.state !== 'removed' && member.id !== at.id && member.host === at.host && member.port === at.port,
  );
  if (other !== undefined) {
    throw new MemberChangeError('invalid_member', `${at.host}:${at.port} is the address of node ${other.id}`);
  }
}

function withMember(set: MemberSet, member: Omit<Member, 'sinceVersion'>): MemberSet {
  return changed(set, { ...member, sinceVersion: set.version + 1 });
}

function changed(set: MemberSet, member: Member): MemberSet {
  const others = set.members.filter((other) => other.id !== member.id);
  return { ...set, version: set.version + 1, members: [...others, member].sort((a, b) => a.id - b.id) };
}
