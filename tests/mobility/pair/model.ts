/** Which permits the two sites must have. It knows only what clients have changed, and nothing of ledgers or stamps. */
import { Violation } from '../model.ts';
import { opposite, sides, type Side } from './script.ts';
import { idsIn, type View } from './view.ts';

interface Change {
  readonly at: Side;
  readonly permit: string;
  readonly isGiven: boolean;
}

export class PairModel {
  readonly views: Record<Side, View>;
  /** Revoked permits, with the sites that know of it. */
  readonly #revoked = new Map<string, Set<Side>>();
  readonly #given = new Set<string>();
  readonly #hasWritten: (bucket: string) => boolean;
  /** All names that an ID has had. */
  readonly #names = new Map<string, Set<string>>();
  /** The changes since the sites were last equal. */
  #recent: Change[] = [];
  /** Whether a site has lost changes since then. */
  #hasLost = false;
  /** Whether an exchange has had a fault since then. What it has applied may arrive once more. */
  hasFailed = false;

  /** @param hasWritten returns whether a client has ever written to a bucket */
  constructor(views: Record<Side, View>, hasWritten: (bucket: string) => boolean) {
    this.#hasWritten = hasWritten;
    this.views = views;
    for (const permit of views.east.permits) this.#given.add(permit);
  }

  /** @param revokes false for a deletion that the manual lets the other site undo */
  changedByClient(at: Side, { view, revokes }: { view: View; revokes: boolean }): void {
    const before = this.views[at];
    this.views[at] = view;
    for (const [id, name] of view.names) {
      this.#names.set(id, (this.#names.get(id) ?? new Set<string>()).add(name));
      if (before.names.get(id) !== name)
        this.#recent.push({ at, permit: `<${id}> is ${name}`, isGiven: true });
    }
    for (const permit of view.permits.difference(before.permits)) {
      this.#given.add(permit);
      this.#recent.push({ at, permit, isGiven: true });
      for (const old of this.#revoked.keys()) if (this.#isAlike(old, permit)) this.#revoked.delete(old);
    }
    for (const permit of before.permits.difference(view.permits)) {
      // A grant that is still on its way can't be told from a later one.
      const alike = this.#recent.filter((one) => this.#isAlike(one.permit, permit));
      const hasArrived = alike.length === 1 && !this.#hasLost && !this.hasFailed;
      const mayFollow = !hasArrived && alike.some((one) => one.at !== at && one.isGiven);
      if (revokes && !mayFollow) this.#revoked.set(permit, new Set([at]));
      this.#recent.push({ at, permit, isGiven: false });
    }
    // Until the union is complete, a deleted bucket can come back. A Deny that only the deleted one had has ended with it.
    const deleted = [...before.names.keys()].filter((id) => id.includes('/') && !view.names.has(id));
    for (const [permit, knowing] of this.#hasLost ? this.#revoked : [])
      if (!knowing.has(opposite(at)) && deleted.some((id) => permit.startsWith(`<${id}> spares `)))
        this.#revoked.delete(permit);
  }

  changedByPair(at: Side, view: View): void {
    const before = this.views[at];
    this.views[at] = view;
    // If both sites made an equal entity of the same name, they merge the two under one ID.
    for (const [old, name] of before.names) {
      const id = [...view.names].find(([, one]) => one === name)?.[0];
      if (id === undefined || before.names.has(id) || old.includes('/') || !this.#wasOnlyAt(at, old))
        continue;
      for (const permit of [...this.#given]) this.#given.add(permit.replace(old, id));
    }
    for (const permit of view.permits.difference(before.permits)) {
      if (!this.#given.has(permit)) this.#fail('nobody gets what neither site gave', at, permit);
      if (this.#revoked.get(permit)?.has(at) === true) this.#fail('a revocation stays', at, permit);
    }
    for (const permit of before.permits.difference(view.permits))
      if (idsIn(permit).every((id) => view.names.has(id))) this.#revoked.get(permit)?.add(at);
  }

  /** A restore or a destruction has taken a site back. */
  lose(at: Side, view: View): void {
    this.views[at] = view;
    this.#hasLost = true;
    for (const [permit, knowing] of this.#revoked) {
      knowing.delete(at);
      if (knowing.size === 0) this.#revoked.delete(permit);
    }
  }

  /** A new pairing is a union: what one site has deleted as a whole comes back, and all else counts as concurrent. */
  unite(): void {
    this.#hasLost = true;
    for (const permit of this.#revoked.keys()) {
      const isShared = idsIn(permit).every((id) => sides.every((at) => this.views[at].names.has(id)));
      if (!isShared) this.#revoked.delete(permit);
    }
  }

  /** Requires that the identities, or the buckets, are the same. */
  requireEqual(subject: 'identities' | 'buckets', promise = '"equal" is true'): void {
    const [east, west] = sides.map((at) => this.#all(at)) as [Set<string>, Set<string>];
    for (const permit of east.symmetricDifference(west))
      if (permit.includes('/') === (subject === 'buckets'))
        this.#fail(promise, east.has(permit) ? 'east' : 'west', permit);
  }

  /** Requires that each revocation has reached both sites, even if they have a problem. */
  requireRevocations(): void {
    for (const permit of this.#revoked.keys())
      for (const at of sides)
        if (this.views[at].permits.has(permit) && this.views[opposite(at)].names.has(idsIn(permit)[0] ?? ''))
          this.#fail('a revocation arrives', at, permit);
  }

  /** Requires that identities differ only if both sites have changed some. */
  requireConflict(): void {
    const changers = new Set(this.#recent.filter(({ permit }) => !permit.includes('/')).map(({ at }) => at));
    if (changers.size < 2 && !this.#hasLost) this.requireEqual('identities', 'a problem has a conflict');
  }

  /** The sites are equal, so all changes have arrived. */
  agree(): void {
    const permits = this.#all('east');
    for (const [permit, knowing] of this.#revoked) {
      if (permits.has(permit)) this.#fail('a revocation stays', 'east', permit);
      for (const at of sides) knowing.add(at);
    }
    const subjectOf = ({ permit }: Change): string => permit.replace(/> is [ugrp]\d$/, '> is named');
    for (const change of this.#hasLost
      ? []
      : new Map(this.#recent.map((one) => [subjectOf(one), one])).values()) {
      const { at, permit, isGiven } = change;
      const isContested = this.#recent.some((one) => one.at !== at && this.#overlap(one.permit, permit));
      const isGone = permit.includes('> is ') && !this.views[at].names.has(idsIn(permit)[0] ?? '');
      if (isGiven && this.#mayBeGuarded(permit)) continue;
      if (!isContested && !isGone && permits.has(permit) !== isGiven && !this.#hasClash())
        this.#fail('a change without a conflict is kept', at, `${isGiven ? '' : 'not '}${permit}`);
    }
    [this.#recent, this.#hasLost, this.hasFailed] = [[], false, false];
  }

  /** Returns whether a permit is a setting of a deleted bucket's successor, which may get the old one's versions. */
  #mayBeGuarded(permit: string): boolean {
    const [id] = idsIn(permit);
    return (
      /> (?:allows|spares|expires) /.test(permit) &&
      this.#recent.some((one) => !one.isGiven && one.permit === `<${id}> exists`) &&
      this.#hasWritten(id ?? '')
    );
  }

  /** Returns whether both sites have given one name. An entity that is refused for that loses what it would gain. */
  #hasClash(): boolean {
    const named = this.#recent.filter(({ permit }) => /> is [ugrp]\d$/.test(permit));
    return named.some((one) =>
      named.some((other) => one.at !== other.at && this.#overlap(one.permit, other.permit)),
    );
  }

  #wasOnlyAt(at: Side, id: string): boolean {
    return this.#hasLost || this.#recent.some((one) => one.at === at && one.permit === `<${id}> exists`);
  }

  #all(at: Side): Set<string> {
    const { permits, names } = this.views[at];
    return permits.union(new Set([...names].map(([id, name]) => `<${id}> is ${name}`)));
  }

  #namesOf(id: string | undefined): Set<string> {
    return this.#names.get(id ?? '') ?? new Set([id ?? '']);
  }

  #overlap(one: string, other: string): boolean {
    return idsIn(one).some((a) =>
      idsIn(other).some((b) => !this.#namesOf(a).isDisjointFrom(this.#namesOf(b))),
    );
  }

  /** Returns whether two permits differ at most by entities of the same names. */
  #isAlike(one: string, other: string): boolean {
    const [text, otherText] = [one, other].map((permit) => permit.replaceAll(/<.+?>/g, ''));
    const ids = idsIn(other);
    return (
      text === otherText &&
      idsIn(one).every((id, at) => !this.#namesOf(id).isDisjointFrom(this.#namesOf(ids[at])))
    );
  }

  #fail(promise: string, at: Side, what: string): never {
    throw new Violation(
      promise,
      `${at}: ${what.replaceAll(/<(.+?)>/g, (_, id: string) => [...this.#namesOf(id)].join('='))}`,
    );
  }
}
