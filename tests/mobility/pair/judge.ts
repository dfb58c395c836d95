/**
 * Judges a pair by what its clients and its operator do and see: S3 requests and the status. It never reads a row, a
 * ledger or a queue, so it can't share the code's excuses.
 */
import type { SitePair } from '../../../admin/sites/api.ts';
import type { NewKey } from '../../../iam/store/key_pair.ts';
import { Violation } from '../model.ts';
import { Exposure } from './exposure.ts';
import { fail, History, type Change } from './history.ts';
import { Namesakes } from './namesakes.ts';
import { opposite, sides, type Side, type Step } from './script.ts';
import {
  askTheRest,
  isCurrentObject,
  keyOf,
  noSight,
  readSettings,
  see,
  type Entrance,
  type Listed,
  type Settings,
  type Sight,
} from './sight.ts';

interface JudgeOptions {
  readonly sites: Readonly<Record<Side, Entrance>>;
  /** Gets each key that anybody is told. */
  readonly keys: readonly NewKey[];
  readonly clock: () => number;
  /** Whether the pair lacks `-deletions on`. */
  readonly keepsDeleted: boolean;
}

/** Returns whether a status tells the operator that the sites are equal. */
export function saysEqual(status: SitePair | null): boolean {
  return (
    status?.identities_equal === true &&
    status.settings_equal === true &&
    [status.here, status.there].every(
      ({ lacks, problems }) => lacks?.versions === 0 && lacks.is_complete && problems.length === 0,
    )
  );
}

export class Judge {
  readonly sights: Record<Side, Sight> = { east: noSight, west: noSight };
  readonly history: History;
  readonly #exposure = new Exposure();
  readonly #namesakes: Namesakes;
  readonly #options: JudgeOptions;
  /** The revisions at the last comparison. */
  #compared = '';
  /** Whether the sites have no pair, because none was made yet or an operator has ended it. */
  #isApart = true;
  /** The buckets that clients have deleted, and `users` if they have deleted one: ever, and during this pair. */
  readonly #deleted = { ever: new Set<string>(), inPair: new Set<string>() };
  /** Whether a key may stop working although its user stays. */
  #mayRevokeKeys = false;

  private constructor(options: JudgeOptions) {
    this.#options = options;
    this.history = new History(options);
    this.#namesakes = new Namesakes((at, bucket) => readSettings(options.sites[at], bucket));
  }

  static async open(options: JudgeOptions): Promise<Judge> {
    const judge = new Judge(options);
    for (const at of sides) await judge.#look(at);
    return judge;
  }

  get isApart(): boolean {
    return this.#isApart;
  }

  async afterClient(step: Step): Promise<void> {
    const change = await this.#look(step.at);
    const { before, after } = change;
    this.history.changedByClient(change, step);
    this.#exposure.changedByClient(change, step);
    this.#namesakes.changedByClient(change, { step, other: this.sights[opposite(step.at)] });
    const deleted = [...before.buckets.difference(after.buckets)];
    if ('name' in step && step.name.startsWith('u')) {
      if (step.do === 'remove') deleted.push('users');
      else this.#mayRevokeKeys ||= step.do === 'key' || step.do === 'disable';
    }
    for (const name of deleted) {
      this.#deleted.ever.add(name);
      if (!this.#isApart) this.#deleted.inPair.add(name);
    }
    if (this.#isApart) this.#unite();
  }

  /** One site is about to ask the other for its changes. */
  beforeExchange(): Promise<void> {
    return this.#namesakes.meet(this.sights);
  }

  /** A job of the pair, or an operator's command, has run. */
  async afterWork(): Promise<void> {
    for (const at of sides) {
      const change = await this.#look(at);
      if (change.before === change.after) continue;
      this.#requireNoDeletion(change);
      this.history.changedByPair(change);
      this.#namesakes.changedByPair(change);
    }
    this.#exposure.check(this.sights);
  }

  async afterRules(at: Side): Promise<void> {
    const change = await this.#look(at);
    if (change.before === change.after) return;
    const settings = new Map<string, Settings>();
    for (const bucket of change.after.buckets)
      settings.set(bucket, await readSettings(this.#options.sites[at], bucket));
    this.#namesakes.changedByRules(change);
    this.history.changedByRules(change, settings);
    this.#exposure.check(this.sights);
  }

  /** A copy of a store has run beside the pair. */
  async afterCopy(): Promise<void> {
    for (const at of sides) {
      const { before, after } = await this.#look(at);
      const [name] = factsOf(before).symmetricDifference(factsOf(after));
      if (name !== undefined) fail('a copy sends nothing', at, { name });
    }
  }

  afterBackup(at: Side): void {
    this.history.backUp(at);
    this.#exposure.backUp(at);
  }

  async afterLoss(at: Side, { isRestored }: { readonly isRestored: boolean }): Promise<void> {
    const { after: sight } = await this.#look(at);
    this.history.lose(at, { sight, isRestored });
    this.#exposure.lose(at, sight);
    this.#namesakes.lose();
    if (!isRestored) return;
    // The site has back what clients have deleted since, perhaps during an earlier pair.
    this.#deleted.inPair = new Set(this.#deleted.ever);
    this.#mayRevokeKeys = true;
  }

  /** The status of a site shows that an operator has ended the pair. */
  afterUnpairing(): void {
    this.#isApart = true;
    this.#deleted.inPair.clear();
    this.#unite();
  }

  /** The status of both sites shows a pair. */
  afterPairing(): void {
    this.#isApart = false;
  }

  /** The status says that users and settings are equal. */
  agree(): void {
    this.#exposure.agree();
    this.#namesakes.agree();
    this.#mayRevokeKeys = false;
  }

  /** Returns whether the current versions differ, and a rule has yet to hide one of them. */
  async awaitsRules(): Promise<boolean> {
    for (const { at, version } of this.#currentAtOneSite())
      if (this.history.isDue(version, await readSettings(this.#options.sites[at], version.bucket)))
        return true;
    return false;
  }

  /** The first promise: the status says "equal", so clients get the same answers at both sites. */
  async requireEqual(): Promise<void> {
    const { sites } = this.#options;
    const revisions = JSON.stringify(sides.map((at) => sites[at].revisions));
    if (this.#compared === revisions) return;
    this.#compared = revisions;
    const { sights, history } = this;
    for (const { at, version } of this.#currentAtOneSite())
      fail(`"equal" means the same current versions, ${history.summaryOf(version)}`, at, version);
    const same = async (
      what: string,
      read: (at: Side) => Set<string> | Promise<Set<string>>,
    ): Promise<void> => {
      const [east, west] = [await read('east'), await read('west')];
      const [name] = east.symmetricDifference(west);
      if (name !== undefined)
        fail(`"equal" means the same ${what}`, east.has(name) ? 'east' : 'west', { name });
    };
    await same('access', (at) => accessOf(sights[at]));
    await same('versions', (at) => new Set(history.lasting(sights[at]).map(({ name }) => name)));
    await same('order of versions', (at) => {
      const listed = history.lasting(sights[at]).toSorted((a, b) => a.bucket.localeCompare(b.bucket));
      return new Set(listed.map((one, index) => `${index}: ${one.name} ${one.versionId} ${one.modifiedMs}`));
    });
    const keys = new Set(sides.flatMap((at) => [...sights[at].versions.values()].map(keyOf)));
    await same('answers', (at) => askTheRest(sites[at], { sight: sights[at], keys }));
    history.agree();
  }

  /** All has arrived that ever will, although the status may show a problem. */
  requireRevocations(): Promise<void> {
    return this.#namesakes.requireRevocations(this.sights);
  }

  /** Ends a script that has kept all other promises. */
  async close(): Promise<void> {
    await this.#requireFreshSights();
    if (this.#exposure.race !== undefined) throw this.#exposure.race;
  }

  /** Asks all again, in case an answer has changed without a write of its kind. */
  async #requireFreshSights(): Promise<void> {
    const { sites, keys } = this.#options;
    for (const at of sides) {
      const fresh = await see(sites[at], { keys, before: noSight });
      const [name] = factsOf(fresh).symmetricDifference(factsOf(this.sights[at]));
      if (name !== undefined) fail('the judge sees each change', at, { name });
    }
  }

  #currentAtOneSite(): { at: Side; version: Listed }[] {
    return sides.flatMap((at) =>
      [...this.sights[at].versions.values()]
        .filter((version) => isCurrentObject(version) && !this.sights[opposite(at)].readers.has(version.name))
        .map((version) => ({ at, version })),
    );
  }

  #requireNoDeletion({ at, before, after }: Change): void {
    const { inPair } = this.#deleted;
    const [bucket] = before.buckets.difference(after.buckets).difference(inPair);
    if (bucket !== undefined) fail('a pairing deletes no bucket', at, { name: bucket });
    const [secret] = new Set(before.signers.keys()).difference(after.signers);
    if (secret !== undefined && !this.#mayRevokeKeys && !inPair.has('users'))
      throw new Violation('a pairing deletes no user', `${at} refuses ${secret}`);
  }

  #unite(): void {
    this.history.unite();
    this.#exposure.unite(this.sights);
    this.#namesakes.unite();
  }

  async #look(at: Side): Promise<Change> {
    const { sites, keys } = this.#options;
    const before = this.sights[at];
    this.sights[at] = await see(sites[at], { keys, before });
    return { at, before, after: this.sights[at] };
  }
}

function accessOf({ buckets, signers, readers }: Sight): Set<string> {
  return new Set([
    ...buckets,
    ...signers.keys(),
    ...[...readers].flatMap(([name, some]) => [...some].map((reader) => `${reader} reads ${name}`)),
  ]);
}

function factsOf(sight: Sight): Set<string> {
  return accessOf(sight).union(sight.versions);
}
