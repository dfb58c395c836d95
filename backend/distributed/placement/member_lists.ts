/**
 * Work for one object must not grow with the number of members. So what follows from a list of members is computed once
 * for that list.
 */

interface Identified {
  readonly id: number;
}

/** `Object.freeze` could mark these lists too, but it makes their `filter` four times as slow. */
const unchangingLists = new WeakSet<readonly unknown[]>();

/** Promises that neither the list nor the properties of its members will change. Returns the list. */
export function unchanging<Member>(members: readonly Member[]): readonly Member[] {
  unchangingLists.add(members);
  return members;
}

/** Returns a function like `derive` that keeps its result for each `unchanging` list, for as long as the list lives. */
export function perList<Member, Result extends object>(
  derive: (members: readonly Member[]) => Result,
): (members: readonly Member[]) => Result {
  const results = new WeakMap<readonly Member[], Result>();
  return (members) => {
    const known = results.get(members);
    if (known !== undefined) return known;
    const result = derive(members);
    if (unchangingLists.has(members)) results.set(members, result);
    return result;
  };
}

const indexesOf = perList((members: readonly Identified[]) => new Map(members.map(({ id }, at) => [id, at])));

/** Returns the member that has each ID of a placement. Undefined where there is none. */
export function membersAt<Member extends Identified>(
  members: readonly Member[],
  placement: readonly (number | null | undefined)[],
): (Member | undefined)[] {
  const indexes = indexesOf(members);
  return placement.map((id) => {
    const at = indexes.get(id ?? -1);
    return at === undefined ? undefined : members[at];
  });
}

/** Returns the members that a placement names, in the order of `members`. */
export function holdersOf<Member extends Identified>(
  members: readonly Member[],
  placement: readonly (number | null)[],
): Member[] {
  const indexes = indexesOf(members);
  const named = new Set(placement.flatMap((id) => indexes.get(id ?? -1) ?? []));
  return [...named].sort((a, b) => a - b).flatMap((at) => members[at] ?? []);
}
