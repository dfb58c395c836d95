/** The judge's third promise: who may come to read a version. */
import { Violation } from '../model.ts';
import { missingIn, type Change } from './history.ts';
import { opposite, sides, type Side, type Step } from './script.ts';
import { keyOf, type Sight } from './sight.ts';

interface Written {
  /** The site that wrote it, or the other one if that site has lost it. */
  home: Side;
  /** Whether a new pairing brings it back to its home, which has deleted it for good. */
  isReturning?: boolean;
  /** Who could read it at its home, or was given it by a client of the other site. */
  readonly readers: Set<string>;
}

export class Exposure {
  /** The first read by a grant that has raced a version. It doesn't end the script, so that it hides no worse fault. */
  race: Violation | undefined;
  readonly #written = new Map<string, Written>();
  /**
   * The sites at which users may have rights that the other site has yet to learn. One store would let these users read each
   * version that is current at its home.
   */
  readonly #granting = new Set<Side>();
  readonly #grantingAtBackup = new Set<Side>();
  /** Those of them whose own clients have given rights. No write waits for the other site, so they can't know what it has deleted. */
  readonly #grantingByClient = new Set<Side>();
  /** The buckets that a client has made public since the sites were equal. Each is `SIDE BUCKET`. */
  readonly #published = new Set<string>();

  /** The versions and markers that a client has deleted by their IDs. Each is `SIDE NAME`. */
  readonly #removed = new Set<string>();

  changedByClient({ at, before, after }: Change, step: Step): void {
    for (const { name } of missingIn(before, after))
      this.#written.set(name, { home: at, readers: new Set() });
    // To make an old version current again is to write it at this site.
    for (const name of new Set(after.readers.keys()).difference(before.readers)) {
      const written = this.#written.get(name);
      if (written !== undefined && step.do === 'delete version') written.home = at;
    }
    for (const { name } of step.do === 'delete version' ? missingIn(after, before) : [])
      this.#removed.add(`${at} ${name}`);
    for (const [name, readers] of after.readers)
      for (const reader of readers) this.#written.get(name)?.readers.add(reader);
    if (mayGrant(step)) this.#granting.add(at);
    if (mayGrant(step) && 'name' in step) this.#grantingByClient.add(at);
    if (step.do === 'bucket policy' && step.says.allow?.includes('read') === true)
      this.#published.add(`${at} ${step.bucket}`);
  }

  check(sights: Readonly<Record<Side, Sight>>): void {
    const reads = sides.flatMap((at) =>
      [...sights[at].readers].flatMap(([name, readers]) => {
        const written = this.#written.get(name);
        return written === undefined ? [] : [...readers].map((reader) => ({ at, name, reader, written }));
      }),
    );
    for (const { at, name, reader, written } of reads)
      if (written.home === at || this.#hasUncovered(at, name, sights[written.home]))
        written.readers.add(reader);
    for (const { at, name, reader, written } of reads) {
      const { readers, home } = written;
      // The owner can read each version by its ID, and so tells only whether the bucket has a Deny.
      if (reader === 'owner' || readers.has(reader) || readers.has('anonymous')) continue;
      const isCurrent = sights[home].readers.has(name);
      const granting = isCurrent || written.isReturning === true ? this.#granting : this.#grantingByClient;
      if (reader !== 'anonymous' && granting.has(at) && readers.has('owner')) {
        readers.add(reader);
        continue;
      }
      const details = `${at}: ${reader} reads ${name}`;
      if (!isCurrent)
        this.race ??= new Violation('nobody reads what was replaced or deleted before it was open', details);
      else if (this.#published.has(`${at} ${name.split('/')[1]}`))
        this.race ??= new Violation('nobody reads by a grant that the writing site has yet to get', details);
      else throw new Violation('nobody reads what was never open', details);
      readers.add(reader);
    }
  }

  /** Returns whether clients of a site have deleted all that still hides a version at its home. That is an undelete, too. */
  #hasUncovered(at: Side, name: string, { versions }: Sight): boolean {
    const version = versions.get(name);
    const ofKey = [...versions.values()].filter(
      (one) => version !== undefined && keyOf(one) === keyOf(version),
    );
    const above = ofKey.slice(
      0,
      ofKey.findIndex((one) => one === version),
    );
    return above.length > 0 && above.every((one) => this.#removed.has(`${at} ${one.name}`));
  }

  /** The status says that users and settings are equal. */
  agree(): void {
    this.#granting.clear();
    this.#grantingByClient.clear();
    this.#published.clear();
  }

  backUp(at: Side): void {
    if (this.#granting.has(at)) this.#grantingAtBackup.add(at);
    else this.#grantingAtBackup.delete(at);
  }

  lose(at: Side, sight: Sight): void {
    this.#granting.add(opposite(at));
    if (this.#grantingAtBackup.has(at)) this.#granting.add(at);
    for (const [name, written] of this.#written)
      if (written.home === at && !sight.versions.has(name)) written.home = opposite(at);
  }

  /** A new pairing brings back the users and objects that one site has deleted. */
  unite(sights: Readonly<Record<Side, Sight>>): void {
    for (const [name, written] of this.#written)
      written.isReturning = !sights[written.home].versions.has(name);
    for (const at of sides) this.#granting.add(at);
  }
}

function mayGrant(step: Step): boolean {
  if (step.do === 'disable') return !step.disabled;
  if (step.do === 'key') return step.change !== 'disable' && step.change !== 'remove';
  return 'name' in step || step.do === 'bucket policy' || step.do === 'make bucket';
}
