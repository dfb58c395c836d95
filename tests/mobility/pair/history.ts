/** The judge's second promise: what may become of the versions that clients have written. */
import { Violation } from '../model.ts';
import { dayMs } from '../world.ts';
import { opposite, sides, type Side, type Step } from './script.ts';
import { isCurrentObject, keyOf, latestOf, type Listed, type Settings, type Sight } from './sight.ts';

/** What a step has done to one site. */
export interface Change {
  readonly at: Side;
  readonly before: Sight;
  readonly after: Sight;
}

/** A version or a delete marker that a client has made. */
interface Made {
  readonly listed: Listed;
  /** The sites that have listed it. */
  readonly seenAt: Set<Side>;
  /** The sites at which a client has deleted it by its ID. */
  readonly deletedAt: Set<Side>;
  /** The sites that know of such a deletion, and so must never make it current again. */
  readonly buriedAt: Set<Side>;
  deletedMs?: number;
  /** Whether a client has deleted it by its ID while it was the current version. */
  isDeletedAsCurrent?: true;
  /** Whether a rule has hidden it as the current version, at either site. */
  isHidden?: true;
  /** Whether a rule has removed it, at either site. */
  isExpired?: true;
  /** Whether the manual lets it come back, as long as it replaces no object. */
  mayReturn?: true;
}

export class History {
  readonly #made = new Map<string, Made>();
  readonly #restored = new Set<Side>();
  /** The deletions that each site knew at its backup. */
  readonly #backups = new Map<Side, ReadonlySet<Made>>();
  readonly #keepsDeleted: boolean;
  readonly #clock: () => number;

  /** @param options.keepsDeleted whether the pair lacks `-deletions on` */
  constructor({ keepsDeleted, clock }: { readonly keepsDeleted: boolean; readonly clock: () => number }) {
    this.#keepsDeleted = keepsDeleted;
    this.#clock = clock;
  }

  changedByClient(change: Change, step: Step): void {
    const { at, before, after } = change;
    for (const listed of missingIn(before, after)) {
      if (step.do !== (listed.write === undefined ? 'delete' : 'put')) continue;
      this.#made.set(listed.name, {
        listed,
        seenAt: new Set([at]),
        deletedAt: new Set(),
        buriedAt: new Set(),
      });
    }
    const isById = step.do === 'delete version' || step.do === 'delete bucket';
    const gone = missingIn(after, before).filter(({ write }) => isById || write !== undefined);
    // To remove a marker that no client made brings back the version that a site has kept below it.
    for (const marker of gone.filter(({ name }) => !this.#made.has(name)))
      for (const { buriedAt } of this.#ofKey(marker)) buriedAt.clear();
    for (const { name, isLatest } of gone) {
      const made = this.#made.get(name);
      if (made === undefined) continue;
      if (isLatest) made.isDeletedAsCurrent = true;
      made.deletedAt.add(at);
      made.buriedAt.add(at);
      made.deletedMs ??= this.#clock();
    }
    // A bucket that is made again gets what the other site has kept.
    for (const bucket of before.buckets.difference(after.buckets))
      for (const made of this.#made.values()) if (made.listed.bucket === bucket) made.buriedAt.clear();
    this.#requireNoReturn(change);
  }

  /** @param settings those of each bucket at this site */
  changedByRules(change: Change, settings: ReadonlyMap<string, Settings>): void {
    const { at, before, after } = change;
    for (const version of before.versions.values()) {
      const made = this.#made.get(version.name);
      const [rules, now] = [settings.get(version.bucket), after.versions.get(version.name)];
      if (made === undefined) continue;
      if (isCurrentObject(version) && now?.isLatest !== true) {
        if (now === undefined || !this.isDue(version, rules)) fail('a current version stays', at, version);
        made.isHidden = true;
      } else if (now === undefined) {
        if (!(version.isLatest ? rules?.hasRules : rules?.expiresNoncurrent) && version.write !== undefined)
          fail('a version stays', at, version);
        made.isExpired = true;
      }
    }
    this.#requireNoReturn(change);
  }

  changedByPair(change: Change): void {
    const { at, before, after } = change;
    for (const version of missingIn(before, after)) {
      const made = this.#made.get(version.name);
      if (made === undefined && version.write !== undefined)
        fail('each object is one that a client wrote to its bucket', at, version);
      made?.seenAt.add(at);
    }
    for (const version of before.versions.values()) {
      const made = this.#made.get(version.name);
      const now = after.versions.get(version.name);
      if (made === undefined) continue;
      if (
        isCurrentObject(version) &&
        now?.isLatest !== true &&
        !this.#mayYield(made, latestOf(after, version))
      )
        fail('a current version stays', at, version);
      if (now !== undefined) continue;
      const isExpiredMarker = version.write === undefined && made.isExpired === true;
      if (made.deletedAt.size === 0 && !isExpiredMarker) fail('a version stays', at, version);
      const isKept = this.#keepsDeleted && version.write !== undefined && !this.#restored.has(at);
      if (isKept && !made.deletedAt.has(at)) fail('the other site keeps a deleted version', at, version);
    }
    this.#requireNoReturn(change);
  }

  /** The status says that the sites are equal, so each deletion has arrived. */
  agree(): void {
    for (const { buriedAt, seenAt } of this.#made.values())
      if (buriedAt.size > 0) for (const at of seenAt) buriedAt.add(at);
  }

  backUp(at: Side): void {
    this.#backups.set(at, new Set(this.#made.values().filter(({ buriedAt }) => buriedAt.has(at))));
  }

  /** A site was restored from its backup, or replaced by an empty one. */
  lose(at: Side, { sight, isRestored }: { readonly sight: Sight; readonly isRestored: boolean }): void {
    if (isRestored) this.#restored.add(at);
    for (const made of this.#made.values()) {
      if (isRestored && this.#backups.get(at)?.has(made) === true) continue;
      made.buriedAt.delete(at);
      if (!sight.versions.has(made.listed.name)) made.seenAt.delete(at);
    }
  }

  /** A new pairing is a union, so a key that one site has deleted as a whole may come back. */
  unite(): void {
    for (const made of this.#made.values()) if (made.deletedAt.size > 0) made.mayReturn = true;
  }

  /** Returns whether a rule must hide a current version by now. */
  isDue({ key, modifiedMs }: Listed, settings: Settings | undefined): boolean {
    const dueMs = Math.ceil(modifiedMs / dayMs + 1) * dayMs;
    return this.#clock() >= dueMs && settings?.expiring.some((prefix) => key.startsWith(prefix)) === true;
  }

  /** Returns the versions and markers that both sites must list. */
  lasting({ versions }: Sight): Listed[] {
    return [...versions.values()].filter(({ name }) => {
      const made = this.#made.get(name);
      return made?.deletedAt.size === 0 && made.isExpired !== true;
    });
  }

  /** Returns the names of the versions that a site has yet to get. */
  lacks(at: Side, sights: Readonly<Record<Side, Sight>>): Set<string> {
    const names = this.lasting(sights[opposite(at)]).map(({ name }) => name);
    return new Set(names).difference(sights[at].versions);
  }

  /** Returns what has happened to a key. It sorts differences by their likely cause. */
  summaryOf(version: Listed): string {
    const all = this.#ofKey(version);
    if (all.some(({ isHidden }) => isHidden)) return 'after an expiry';
    if (all.some(({ deletedAt }) => deletedAt.size > 0)) return 'after a deletion by ID';
    return 'after writes';
  }

  hasWritten(bucket: string): boolean {
    return this.#made.values().some(({ listed }) => listed.bucket === bucket);
  }

  #mayYield(made: Made, next: Listed | undefined): boolean {
    if (made.deletedAt.size > 0 || made.isHidden === true) return true;
    const newer = this.#ofKey(made.listed).filter(({ listed }) => listed.modifiedMs > made.listed.modifiedMs);
    // What has replaced it may have expired since.
    return newer.some(({ listed, isExpired }) => listed.name === next?.name || isExpired === true);
  }

  /** To bring a deleted marker or version back on top is to lose the version that an undelete has made current. */
  #requireNoReturn({ at, before, after }: Change): void {
    for (const version of after.versions.values()) {
      const [made, former] = [this.#made.get(version.name), latestOf(before, version)];
      if (!version.isLatest || former?.name === version.name || made?.buriedAt.has(at) !== true) continue;
      // While the sites were unpaired, a client may have deleted the current version at the other site.
      // Pairing again then rightly makes the version below it current here too.
      const isGivenUp =
        made.mayReturn === true && this.#made.get(former?.name ?? '')?.isDeletedAsCurrent === true;
      if (former?.write !== undefined && after.versions.has(former.name) && !isGivenUp)
        fail('an undelete holds', at, version);
      const isForgotten = this.#clock() - (made.deletedMs ?? 0) > dayMs;
      const mayReturn =
        made.mayReturn === true || (isForgotten && sides.some((one) => this.#restored.has(one)));
      if (version.write !== undefined && !mayReturn) fail('a deleted version stays deleted', at, version);
      made.buriedAt.clear();
    }
  }

  #ofKey(version: Listed): Made[] {
    return [...this.#made.values()].filter(({ listed }) => keyOf(listed) === keyOf(version));
  }
}

/** Returns the versions that only the second sight has. */
export function missingIn(one: Sight, other: Sight): Listed[] {
  return [...other.versions.values()].filter(({ name }) => !one.versions.has(name));
}

export function fail(promise: string, at: Side, { name }: { readonly name: string }): never {
  throw new Violation(promise, `${at}: ${name}`);
}
