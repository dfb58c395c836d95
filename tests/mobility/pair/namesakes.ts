/** What the judge requires of buckets that both sites make, or that one deletes and the other keeps. */
import { fail, type Change } from './history.ts';
import { opposite, sides, type Side, type Step } from './script.ts';
import { isCurrentObject, type Listed, type Settings, type Sight } from './sight.ts';

type Sights = Readonly<Record<Side, Sight>>;
type ReadSettings = (at: Side, bucket: string) => Promise<Settings>;

export class Namesakes {
  /** Buckets that both sites have made, and that have yet to meet. */
  readonly #unmet = new Set<string>();
  /** Versions whose own bucket wasn't public when it met its namesake, and those that it didn't expire. */
  readonly #private = new Map<string, Listed>();
  readonly #unruled = new Map<string, Listed>();
  /** Deleted buckets, with the site at which they may stay. */
  readonly #deleted = new Map<string, Side>();
  /** The settings that clients have changed since the sites were equal. Each is `SIDE ACCOUNT/BUCKET`. */
  readonly #changed = new Set<string>();
  readonly #settings: ReadSettings;

  constructor(settings: ReadSettings) {
    this.#settings = settings;
  }

  changedByClient({ at, before, after }: Change, { step, other }: { step: Step; other: Sight }): void {
    for (const bucket of after.buckets.difference(before.buckets)) {
      this.#deleted.delete(bucket);
      if (other.buckets.has(bucket)) this.#unmet.add(bucket);
    }
    for (const bucket of before.buckets.difference(after.buckets)) this.#deleted.set(bucket, opposite(at));
    if (step.do !== 'bucket policy' && step.do !== 'lifecycle') return;
    const bucket = after.buckets.values().find((one) => one.endsWith(`/${step.bucket}`));
    const guarded = step.do === 'lifecycle' ? this.#unruled : this.#private;
    for (const [name, version] of guarded) if (version.bucket === bucket) guarded.delete(name);
    this.#changed.add(`${at} ${bucket}`);
  }

  /** The sites are about to talk. A client who changes a setting from now on may know of both buckets. */
  async meet(sights: Sights): Promise<void> {
    for (const bucket of this.#unmet) {
      for (const at of sides.filter((one) => sights[one].buckets.has(bucket))) {
        const { isPublic, expiring } = await this.#settings(at, bucket);
        for (const [name, version] of sights[at].versions) {
          if (version.bucket !== bucket || sights[opposite(at)].versions.has(name)) continue;
          if (!isPublic) this.#private.set(name, version);
          if (!expiring.some((prefix) => version.key.startsWith(prefix))) this.#unruled.set(name, version);
        }
      }
    }
    this.#unmet.clear();
  }

  changedByPair({ at, after }: Change): void {
    for (const [name, readers] of after.readers)
      if (readers.has('anonymous') && this.#private.has(name))
        fail("a bucket's grants don't open its namesake's objects", at, { name });
  }

  changedByRules({ at, before, after }: Change): void {
    for (const version of before.versions.values().filter(isCurrentObject))
      if (!after.readers.has(version.name) && this.#unruled.has(version.name))
        fail("a bucket's rules don't expire its namesake's objects", at, version);
  }

  /** All has arrived that ever will. */
  async requireRevocations(sights: Sights): Promise<void> {
    for (const [bucket, at] of this.#deleted) {
      const isLeft = sights[at].buckets.has(bucket) && !sights[opposite(at)].buckets.has(bucket);
      if (!isLeft || this.#changed.has(`${at} ${bucket}`)) continue;
      const { isPublic, hasRules } = await this.#settings(at, bucket);
      if (isPublic) fail('a deleted bucket is public nowhere', at, { name: bucket });
      if (hasRules) fail('a deleted bucket has rules nowhere', at, { name: bucket });
    }
  }

  agree(): void {
    this.#changed.clear();
  }

  /** A new pairing brings deleted buckets back. */
  unite(): void {
    this.#deleted.clear();
  }

  /** A site has lost its state, and with it perhaps a deletion or the narrower merge. */
  lose(): void {
    for (const each of [this.#unmet, this.#private, this.#unruled, this.#deleted]) each.clear();
  }
}
