import { given } from '../../../base/given.ts';
import { leastWeight, memberOf, mostWeight, type Member, type MemberSet } from './members.ts';

/** The reported size of some file systems varies a little, which must not move shards. */
const tolerableSizeChange = 0.05;

/**
 * Switches to balanced placement, and lets nodes weigh by their capacity from now on: by default, all that have
 * weight 1. Other weights were chosen by an operator and stay.
 */
export function balanceMembers(
  set: MemberSet,
  isByCapacity: (member: Member) => boolean = ({ weight }) => weight === 1,
): MemberSet {
  const members = set.members.map((member) =>
    member.capacityBytes === undefined && isByCapacity(member) ? { ...member, capacityBytes: 0 } : member,
  );
  if (set.isBalanced === true && members.every((member, at) => member === set.members[at])) return set;
  return { ...set, version: set.version + 1, isBalanced: true, members };
}

/**
 * Records the size of a node's file system, if the node weighs by capacity. The first size that is recorded stands for
 * weight 1. So equal disks keep the weight that they had before they were measured, whenever their nodes start.
 */
export function recordCapacity(
  set: MemberSet,
  node: { readonly id: number; readonly bytes: number },
): MemberSet {
  const member = set.members.find(({ id }) => id === node.id);
  const known = member?.capacityBytes;
  if (known === undefined || isAbout(node.bytes, known) || node.bytes === 0) return set;
  const unitBytes = set.unitBytes ?? node.bytes;
  const ratio = isAbout(node.bytes, unitBytes) ? 1 : Number((node.bytes / unitBytes).toPrecision(3));
  const weight = Math.min(Math.max(ratio, leastWeight), mostWeight);
  return {
    ...set,
    version: set.version + 1,
    unitBytes,
    members: set.members.map((other) =>
      other === member ? { ...member, weight, capacityBytes: node.bytes } : other,
    ),
  };
}

/**
 * Sets the zone and the rack of a node's host, and so of all nodes on it. What is undefined stays, and an empty name
 * removes. Only balanced placement knows zones and racks, so the cluster switches to it.
 * @throws MemberChangeError
 */
export function locateHost(
  before: MemberSet,
  at: { readonly id: number; readonly zone?: string | undefined; readonly rack?: string | undefined },
): MemberSet {
  const { host } = memberOf(before, at.id);
  const set = before.isBalanced === true ? before : balanceMembers(before);
  const named = (name: string | undefined): string | undefined => (name === '' ? undefined : name);
  const members = set.members.map((member) => {
    if (member.host !== host) return member;
    const { zone, rack, ...rest } = member;
    return { ...rest, ...given({ zone: named(at.zone ?? zone), rack: named(at.rack ?? rack) }) };
  });
  return { ...set, version: before.version + 1, members };
}

function isAbout(bytes: number, otherBytes: number): boolean {
  return Math.abs(bytes - otherBytes) <= tolerableSizeChange * otherBytes;
}
