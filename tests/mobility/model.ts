/** What may and what must be in a bucket. It sees only listings, and shares no code with s3d. */
import type { Rule, Versioning } from './script.ts';
import type { Listed } from './store.ts';
import { dayMs } from './world.ts';

/** A promise to users was broken. A script shrinks only to scripts that break the same one. */
export class Violation extends Error {
  readonly promise: string;

  constructor(promise: string, details: string) {
    super(`${promise}: ${details}`);
    this.promise = promise;
  }
}

/** A client's write or deletion, or an expiry. All copies of a version come from the same change. */
export interface Change {
  readonly kind: 'write' | 'deletion' | 'expiry';
  readonly key: string;
  /** Clients' changes count up. An expiry ranks just above the version that it saw. */
  readonly rank: number;
  readonly atMs: number;
  /** Whether a client has removed a copy of it for good. Then an older version may be current again. */
  isRevoked?: boolean;
  /** Whether a client has locked a copy of it at any time. */
  wasLocked?: boolean;
}

export interface Version extends Listed {
  /** Its change. There are several candidates only for a marker that got a new ID from another store. */
  readonly changes: readonly Change[];
  readonly cameBy: Cause['by'];
}

/** Why a bucket may differ from the last look at it. */
export type Cause =
  | { readonly by: 'nothing' | 'lifecycle' }
  | { readonly by: 'client'; readonly change: Change; readonly versioning: Versioning }
  | { readonly by: 'removal'; readonly version: Version; readonly bypasses: boolean }
  | {
      readonly by: 'replication' | 'migration' | 'cancel';
      readonly from: BucketModel;
      readonly keys?: ReadonlySet<string>;
    };

/** The part of the model's state that a backup saves and a restore resets. */
export interface Remembered {
  versions: readonly Version[];
  rule: Rule;
  /** Changes that have been here. */
  readonly known: Set<Change>;
  /** Changes that replication must bring to the other store. Undefined without a rule. */
  owed: Set<Change> | undefined;
  /** Whether the replication rule passes on deletions of versions. */
  deletes: boolean;
  /** Versions that clients have deleted under such a rule, and whether the other store has yet to lose them. */
  readonly deleted: Map<Version, 'owed' | 'allowed'>;
  /** Changes whose versions the store's lifecycle rules have removed. */
  readonly expired: Set<Change>;
  readonly held: Set<Change>;
  readonly retainedUntilMs: Map<Change, number>;
}

export class BucketModel {
  readonly name: string;
  now: Remembered = {
    ...{ versions: [], rule: {}, owed: undefined, deletes: false, deleted: new Map() },
    ...{ known: new Set(), expired: new Set(), held: new Set(), retainedUntilMs: new Map() },
  };
  /** Changes that have arrived. A sender can't know that they were deleted here, or lost in a restore. */
  readonly arrived = new Set<Change>();
  /** Changes that were removed since the last backup. A restore may find their content gone. */
  readonly removed = new Set<Change>();
  readonly #clock: () => number;
  readonly #keepsIds: boolean;

  constructor(name: string, clock: () => number, { keepsIds = true } = {}) {
    this.#keepsIds = keepsIds;
    this.name = name;
    this.#clock = clock;
  }

  history(key: string): Version[] {
    return this.now.versions.filter((version) => version.key === key);
  }

  keys(): string[] {
    return [...new Set(this.now.versions.map(({ key }) => key))];
  }

  has(change: Change): boolean {
    return this.now.versions.some(({ changes }) => changes.includes(change));
  }

  isLocked({ changes }: Version, { bypasses = false } = {}): boolean {
    const { held, retainedUntilMs } = this.now;
    const isRetained = (change: Change): boolean => (retainedUntilMs.get(change) ?? 0) > this.#clock();
    return changes.some((change) => held.has(change) || (!bypasses && isRetained(change)));
  }

  /** Accepts that the deletions so far never reach the other store. */
  forgiveDeletions(): void {
    for (const version of this.now.deleted.keys()) this.now.deleted.set(version, 'allowed');
  }

  /** Takes a new listing. The cause must explain each version that has come or gone. */
  observe(listing: readonly Listed[], cause: Cause): void {
    const before = this.now.versions;
    const isReplaced = (listed: Listed): boolean =>
      cause.by === 'client' &&
      cause.versioning !== 'Enabled' &&
      listed.key === cause.change.key &&
      listed.versionId === 'null';
    const after = listing.map(
      (listed, at) =>
        before.find((old) => isSame(old, listed) && !isReplaced(old)) ??
        this.#explain(listed, cause, listing[at + 1]),
    );
    for (const gone of before.filter((version) => !after.includes(version))) {
      if (cause.by !== 'cancel' && this.isLocked(gone, cause.by === 'removal' ? cause : {}))
        this.fail('a locked version stays', gone);
      if (!isReplaced(gone) && !this.#mayGo(gone, cause)) this.fail('nothing is lost', gone);
      for (const change of gone.changes) {
        this.removed.add(change);
        if (cause.by === 'lifecycle') this.now.expired.add(change);
        this.now.owed?.delete(change);
        if (cause.by === 'cancel') this.now.known.delete(change);
        else if (cause.by !== 'lifecycle') change.isRevoked = true;
      }
    }
    this.now.versions = after;
    for (const [version, state] of this.now.deleted) {
      if (state !== 'owed' || !after.some((one) => isCopy(one, version))) continue;
      if (cause.by === 'replication' && !version.changes.some(({ wasLocked }) => wasLocked))
        this.fail('a version whose deletion waits stays deleted', version);
      this.now.deleted.set(version, 'allowed');
    }
    if (cause.by === 'removal' && this.now.deletes && cause.version.changes[0]?.kind !== 'expiry')
      this.now.deleted.set(cause.version, 'owed');
    if (cause.by === 'removal' && after.includes(cause.version))
      this.fail('a deletion deletes', cause.version);
    if (cause.by === 'client') {
      const { key, kind, rank } = cause.change;
      if (this.history(key)[0]?.write !== (kind === 'write' ? rank : undefined))
        this.fail("a client's change is current", { key });
    }
  }

  /** Checks that the key's current version is not older than a change that was here, and that either store still has. */
  checkOrder(key: string, other: BucketModel): void {
    const [current] = this.history(key);
    if (current === undefined) return;
    const rank = Math.max(...current.changes.map((change) => change.rank));
    const [newest] = [...this.now.known]
      .filter((change) => change.key === key && change.rank > rank && change.kind !== 'expiry')
      .filter((change) => this.has(change) || other.has(change))
      .sort((a, b) => b.rank - a.rank);
    if (newest === undefined || newest.isRevoked === true) return;
    if (newest.kind === 'deletion') {
      if (current.write !== undefined) this.fail('a deleted object stays deleted', current);
    } else if (current.changes[0]?.kind !== 'expiry') {
      this.fail(
        other.has(newest) ? 'the newest version is current' : 'the only newer copy is not buried',
        current,
      );
    } else if (this.has(newest)) this.fail('an expiry hides only what it saw', current);
  }

  /** Accepts the key's order as it is, because an operator has dropped the queue that would have corrected it. */
  acceptOrder(key: string): void {
    const rank = Math.max(...(this.history(key)[0]?.changes ?? []).map((change) => change.rank));
    for (const change of this.now.known)
      if (change.key === key && change.rank > rank) this.now.known.delete(change);
  }

  fail(promise: string, subject: Listed | { readonly key: string }): never {
    const what = 'versionId' in subject ? `${describe(subject)} of ` : '';
    const history = this.history(subject.key).map(describe).join(', ');
    throw new Violation(promise, `${what}'${subject.key}' in ${this.name}, which has [${history}]`);
  }

  #explain(listed: Listed, cause: Cause, below: Listed | undefined): Version {
    const changes = this.#changesOf(listed, cause, below);
    if (changes.length === 0) this.fail('nothing is invented', listed);

    for (const change of changes) {
      this.arrived.add(change);
      this.now.expired.delete(change);
      if (changes.length === 1) this.now.known.add(change);
      if (cause.by === 'client') this.now.owed?.add(change);
    }
    return { ...listed, changes, cameBy: cause.by };
  }

  #changesOf(listed: Listed, cause: Cause, below: Listed | undefined): readonly Change[] {
    const { key, write } = listed;
    if (cause.by === 'client') return cause.change.key === key ? [cause.change] : [];
    if (cause.by === 'lifecycle') {
      const seen = this.history(key)[0]?.write;
      if (write !== undefined || seen === undefined || !this.#isExpired(key)) return [];
      return [{ kind: 'expiry', key, rank: seen + 0.5, atMs: this.#clock() }];
    }
    if (!('from' in cause) || cause.keys?.has(key) === false) return [];
    const theirs = cause.from.history(key);
    const same = theirs.find((version) => isSame(version, listed));
    if (same !== undefined || cause.by !== 'replication') return same?.changes ?? [];
    if (this.#keepsIds) {
      // A version that comes after a newer change may expire as it arrives.
      const late = write === undefined && below?.key === key ? (below.write ?? Infinity) : Infinity;
      const isOvertaken = [...cause.from.arrived].some(
        (change) => change.key === key && change.rank >= late + 1,
      );
      return isOvertaken ? [{ kind: 'expiry', key, rank: late + 0.5, atMs: this.#clock() }] : [];
    }
    const alike = theirs.filter((version) => version.write === write).flatMap(({ changes }) => changes);
    return [...new Set(alike)].filter(({ kind }) => kind !== 'expiry');
  }

  #mayGo(version: Version, cause: Cause): boolean {
    const { key, versionId, write, changes } = version;
    if (cause.by === 'removal') return version === cause.version;
    if (cause.by === 'cancel') return cause.from.history(key).some((theirs) => isSame(theirs, version));
    if (cause.by === 'migration' && versionId === 'null' && version.cameBy === 'migration') return true;
    const asked =
      cause.by === 'replication' && this.#keepsIds && cause.from.now.deletes ? cause.from : undefined;
    if (asked?.now.deleted.keys().some((one) => isCopy(one, version)) === true) return true;
    // A late write may take the place of an expiry's marker.
    if (cause.by !== 'lifecycle') return cause.by !== 'nothing' && changes[0]?.kind === 'expiry';
    const { noncurrentDays, expireDays, removesMarkers = false } = this.now.rule;
    const history = this.history(key);
    if (versionId === 'null' && this.#isExpired(key)) return true;
    if (version !== history[0]) return this.#isOlder(history[history.indexOf(version) - 1], noncurrentDays);
    return write === undefined && history.length === 1 && (removesMarkers || expireDays !== undefined);
  }

  #isExpired(key: string): boolean {
    return this.#isOlder(this.history(key)[0], this.now.rule.expireDays);
  }

  #isOlder(version: Version | undefined, days = Infinity): boolean {
    return version?.changes.some(({ atMs }) => this.#clock() - atMs >= days * dayMs) === true;
  }
}

export function copyOf(now: Remembered): Remembered {
  const { versions, rule, known, owed, deletes, deleted, held, retainedUntilMs } = now;
  return {
    ...{ versions, rule, owed: owed && new Set(owed), deletes, deleted: new Map(deleted) },
    ...{
      known: new Set(known),
      expired: new Set(now.expired),
      held: new Set(held),
      retainedUntilMs: new Map(retainedUntilMs),
    },
  };
}

export function isSame(a: Listed, b: Listed): boolean {
  return a.key === b.key && a.versionId === b.versionId && a.write === b.write;
}

/** Unlike `isSame`, this tells two `null` markers apart. */
export function isCopy(a: Version, b: Version): boolean {
  return isSame(a, b) && a.changes.some((change) => b.changes.includes(change));
}

export function describe({ versionId, write }: Listed): string {
  return `${write === undefined ? 'marker' : `write ${write}`} (${versionId.slice(-4)})`;
}
