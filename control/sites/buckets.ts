import { createHash } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import type { AccountDirectory } from '../../auth/credentials.ts';
import type { Bucket, BucketSetting, Owner } from '../../backend/backend.ts';
import { createBucket, deleteBucket, headBucket, listBuckets } from '../../backend/engine/buckets/buckets.ts';
import { settingsOfPair, type Pair } from '../../backend/engine/paired_buckets.ts';
import { updateBucketSettings } from '../../backend/engine/buckets/update_bucket_settings.ts';
import { CommitUnknownError } from '../../backend/engine/commit.ts';
import type { EngineContext } from '../../backend/engine/context.ts';
import { findBucket } from '../../backend/engine/read_bucket.ts';
import { decodeBucket, type BucketRow } from '../../backend/engine/rows/bucket_row.ts';
import { recheckRow } from '../../backend/engine/rows/replication_rows.ts';
import { currentKey, orderedPrefix } from '../../backend/engine/rows/row_keys.ts';
import { mintEpoch } from '../../backend/engine/versions/replication_queue.ts';
import { BackendError } from '../../backend/errors.ts';
import { updateProgress } from '../../backend/replication/status.ts';
import { isPaired, replicationOf, routesOf } from '../../backend/replication_configuration.ts';
import { scanPages } from '../../backend/state/state_rows.ts';
import { itemsOfBoth } from '../../s3/settings/decisions.ts';
import { settingTable } from '../../s3/settings/table.ts';
import { essential } from '../../s3db/database.ts';
import { asValues, isAbsent, type Conflict, type Values } from './entries.ts';
import type { Arrival, Existing, Refusal, Subject } from './subject.ts';

type Changes = Partial<Record<BucketSetting, string | undefined>>;
type Listed = Pick<Bucket, 'name' | 'owner' | 'settings' | 'createdMs'>;

/** By the names of facts. The owner has none, and neither has a setting of a later release. */
const decisions = new Map(Object.entries(settingTable).map(([name, { pair }]) => [name, pair]));
const protections = [...decisions]
  .flatMap(([fact, pair]) => ('stricter' in pair ? [{ fact, ...pair }] : []))
  .sort((a, b) => a.rank - b.rank);
/** The others decide only about what a client writes at the site itself. */
const aboutReplicas = protections.filter(({ fact }) => fact !== 'encryption' && fact !== 'object-lock');
const authorize = (): void => undefined;

export interface SettingOfBucket {
  readonly name: BucketSetting;
  readonly text: string;
  readonly owner: Owner;
}

export interface BucketsOptions {
  readonly engine: EngineContext;
  readonly accounts: AccountDirectory;
  /** Buckets that serve a directory. They have no versions, so they can't be replicated. */
  readonly served: readonly string[];
  /** Throws a BackendError if a setting names something that this site lacks, such as a key or a destination. */
  readonly checkSetting: (setting: SettingOfBucket) => void;
}

/** The buckets with their settings. An entry is named `OWNER/BUCKET`, so those of two accounts never merge. */
export class Buckets implements Subject {
  readonly name = 'buckets';
  readonly served: readonly string[];
  readonly #options: BucketsOptions;
  readonly #engine: EngineContext;

  constructor(options: BucketsOptions) {
    this.served = options.served;
    this.#options = options;
    this.#engine = options.engine;
  }

  async mark(): Promise<string> {
    const hash = createHash('sha256');
    for await (const row of this.#rows()) hash.update(row);
    return hash.digest('base64url');
  }

  async ids(): Promise<BucketRow[]> {
    const rows = await Array.fromAsync(this.#rows(), (row) => decodeBucket(row));
    return rows.filter(({ name }) => !this.served.includes(name));
  }

  async list(): Promise<Listed[]> {
    const anybody = { id: '', displayName: '' };
    const request = { owner: anybody, ofAllOwners: true, withSettings: true, maxBuckets: Infinity };
    return (await listBuckets(this.#engine, request)).buckets
      .filter(({ name }) => !this.served.includes(name))
      .map(({ name, owner, createdMs, settings = new Map() }) => ({ name, owner, createdMs, settings }));
  }

  /** Returns whether a bucket has neither shared settings nor versions, as one that the config of a new store has made. */
  async isBlank(bucket: Listed): Promise<boolean> {
    return Object.keys(factsOf(bucket)).length === 1 && !(await this.hasVersions(bucket.name));
  }

  /** Returns whether no bucket has a version. */
  async isEmpty(): Promise<boolean> {
    for (const { name } of await this.ids()) if (await this.hasVersions(name)) return false;
    return true;
  }

  /** Starts the walks that ask the other site for each version that it once had, and send what it lacks. */
  async recheck({ remote }: Pair): Promise<void> {
    for (const { name } of (await this.list()).filter((bucket) => isPaired(bucket))) {
      const [route, epoch] = [{ bucket: name, remote, destination: name }, mintEpoch(this.#engine)];
      const operations = [recheckRow(route).put({ epoch, resendsAll: true })];
      await this.#engine.state.batch({ conditions: [essential], operations });
      await updateProgress(this.#engine, route, { epoch });
    }
  }

  async read(): Promise<Map<string, Existing>> {
    return new Map(
      (await this.list()).map((bucket) => [
        entryNameOf(bucket),
        { values: factsOf(bucket), createdMs: bucket.createdMs },
      ]),
    );
  }

  resolve({ fact, earlier, later }: Conflict, living: Values | undefined): unknown {
    // Only an empty bucket can be deleted, so its deletion says nothing against what the other site has set.
    if (living !== undefined) return living[fact];
    const [old, recent] = [earlier, later] as (string | undefined)[];
    const protection = protections.find((one) => one.fact === fact);
    if (protection !== undefined) return protection.stricter(old, recent);
    return old === undefined ? undefined : recent;
  }

  async apply(arrivals: readonly Arrival[]): Promise<Map<string, Refusal>> {
    const refusals = new Map<string, Refusal>();
    // Another account may have taken the name of a deleted bucket.
    for (const arrival of arrivals.toSorted(
      (a, b) => Number('owner' in a.after) - Number('owner' in b.after),
    )) {
      const refusal = await this.#applyGuarded(arrival).catch((error: unknown) =>
        refusalOf(error, bucketOf(arrival.name)),
      );
      if (refusal !== undefined) refusals.set(arrival.name, refusal);
    }
    return refusals;
  }

  describe(name: string): string {
    return `bucket ${bucketOf(name)}`;
  }

  /** Gives each bucket the rule and the fence of the pair, or takes them away if it ends. Returns the problems. */
  async align(pair: Pair, { limit = Infinity } = {}): Promise<string[]> {
    const problems: string[] = [];
    for (const listed of (await this.list()).slice(0, limit)) {
      try {
        if (isAbsent(alignment(listed, pair))) continue;
        const change = (bucket: Bucket): Changes => alignment(bucket, pair);
        await updateBucketSettings(this.#engine, { bucket: listed.name, authorize, change });
      } catch (error) {
        if (!isRefusal(error)) throw error;
        if (error.code !== 'NoSuchBucket')
          problems.push(`bucket ${listed.name} isn't paired: ${error.message}`);
      }
    }
    return problems;
  }

  async *#rows(): AsyncGenerator<Uint8Array> {
    const request = { table: 'buckets', prefix: new Uint8Array(0), limit: 1000 } as const;
    for await (const { items } of scanPages(this.#engine.state, request))
      yield* items.map(({ value }) => value);
  }

  async hasVersions(bucket: string): Promise<boolean> {
    const pages = await Promise.all([
      this.#engine.state.scan({ table: 'objects', prefix: currentKey(bucket, ''), limit: 1 }),
      this.#engine.state.scan({ table: 'versions', prefix: orderedPrefix(bucket, ''), limit: 1 }),
    ]);
    return pages.some(({ items }) => items.length > 0);
  }

  /**
   * If the other site has recreated a bucket, or made one of the same name, the versions of both end up in one. So the settings of each
   * bucket must neither open nor expire the objects of the other. The next scan sends the stricter result back.
   */
  async #applyGuarded(arrival: Arrival): Promise<Refusal | undefined> {
    const { name, before, after, recreated, twin } = arrival;
    if (!('owner' in after) && 'owner' in before) return this.#applyDeletion(arrival);
    if (recreated !== undefined) await this.#lookAgain(bucketOf(name));
    const theirs = recreated ?? twin;
    if (theirs === undefined || !('owner' in after) || !(await this.hasVersions(bucketOf(name))))
      return this.#applyInOrder(arrival);
    const stricter = protections.flatMap(({ fact }): [string, unknown][] => {
      // What only this site has set is for the other one to guard against, and it may have no versions.
      if (recreated === undefined && !(fact in theirs)) return [];
      const [earlier, later] = [before[fact], theirs[fact]];
      const value = earlier === later ? later : this.resolve({ fact, earlier, later }, undefined);
      return value === after[fact] ? [] : [[fact, value]];
    });
    const refusal = await this.#applyInOrder({
      ...arrival,
      after: asValues({ ...after, ...Object.fromEntries(stricter) }),
    });
    if (stricter.length === 0 || (refusal !== undefined && refusal.facts === undefined)) return refusal;
    const facts = stricter.map(([fact]) => fact).join(', ');
    return {
      facts: [],
      ...refusal,
      conflict: `${this.describe(name)}, which ${recreated === undefined ? 'both sites have created' : 'was deleted and created again'}: ${facts}`,
    };
  }

  /** Lets replication notice the other site's new bucket now, and not at its next look. */
  async #lookAgain(bucket: string): Promise<void> {
    const found = await findBucket(this.#engine, bucket);
    for (const route of found === undefined ? [] : routesOf(found.row))
      await updateProgress(this.#engine, route, { epoch: mintEpoch(this.#engine) });
  }

  /** What a change revokes is applied at once. What it grants waits for the versions and deletions from before it. */
  async #applyInOrder(arrival: Arrival): Promise<Refusal | undefined> {
    const { name, before, after, waitOfGrant } = arrival;
    const grants = widerFacts(after, before).filter((fact) => fact !== 'lifecycle');
    const mayWait = grants.length > 0 && (await this.hasVersions(bucketOf(name)));
    const wait = mayWait ? await waitOfGrant?.() : undefined;
    if (wait === undefined) return this.#apply(arrival);
    const stricter = Object.fromEntries(
      grants.map((fact) => [
        fact,
        this.resolve({ fact, earlier: before[fact], later: after[fact] }, undefined),
      ]),
    );
    const refusal = await this.#apply({ ...arrival, after: asValues({ ...after, ...stricter }) });
    if (refusal !== undefined && refusal.facts === undefined) return refusal;
    const narrowed = asValues({ ...before, ...refusal?.narrowed, ...stricter });
    const why =
      wait.obstacle === undefined
        ? { isWaiting: true }
        : {
            problem: `${this.describe(name)}: its new grant and its new versions wait, because ${wait.obstacle}`,
          };
    return { ...why, ...refusal, facts: [...(refusal?.facts ?? []), ...grants], narrowed };
  }

  /** A bucket that has versions here stays, but without the grants and lifecycle rules that have ended with it at the other site. */
  async #applyDeletion(arrival: Arrival): Promise<Refusal | undefined> {
    const { name, before } = arrival;
    try {
      return await this.#apply(arrival);
    } catch (error) {
      const refusal = refusalOf(error, bucketOf(name));
      if (refusal.problem === undefined) return refusal;
      const stricter = aboutReplicas.map(
        ({ fact, stricter }) => [fact, stricter(before[fact] as string | undefined, undefined)] as const,
      );
      const narrowed = asValues({ ...before, ...Object.fromEntries(stricter) });
      return (await this.#apply({ name, before, after: narrowed })) ?? { ...refusal, narrowed };
    }
  }

  async #apply({ name, before, after }: Arrival): Promise<Refusal | undefined> {
    const bucket = bucketOf(name);
    if (this.served.includes(bucket))
      throw new BackendError('InvalidBucketState', 'Here it serves a directory.');
    let expected = before;
    const requireUnchanged = (found: Bucket): void => {
      if (`${found.owner.id}/${bucket}` !== name || !isDeepStrictEqual(factsOf(found), expected))
        throw new BackendError('OperationAborted', 'It has changed here too.');
    };
    const ownerId = after['owner'] as string | undefined;
    if (ownerId === undefined) {
      // The other site has kept a bucket that was deleted here. Its settings arrive if the bucket is made again.
      if (!('owner' in before)) return {};
      await deleteBucket(this.#engine, { bucket, authorize: requireUnchanged });
      return undefined;
    }
    const facts = Object.keys({ ...before, ...after }).filter(
      // Object lock can't be turned off.
      (fact) =>
        fact !== 'owner' && before[fact] !== after[fact] && !(fact === 'object-lock' && !(fact in after)),
    ) as BucketSetting[];
    const owner = (await this.#options.accounts.byId(ownerId)) ?? { id: ownerId, displayName: ownerId };
    const refused = new Map<string, string>();
    const attempt = async (fact: BucketSetting, work: () => Promise<void> | void): Promise<void> => {
      try {
        await work();
      } catch (error) {
        if (!isRefusal(error) || isPassing(error)) throw error;
        refused.set(
          fact,
          `the setting ${fact} of bucket ${bucket} can't follow the other site: ${error.message}`,
        );
      }
    };
    for (const fact of facts) await attempt(fact, () => this.#check(fact, { text: after[fact], owner }));
    const update = (changes: Changes): Promise<void> =>
      updateBucketSettings(this.#engine, { bucket, authorize: requireUnchanged, change: () => changes });
    // The engine may refuse lifecycle rules, which must not hold back the others. Those arrive at one moment.
    const first = facts.filter((fact) => fact !== 'lifecycle' && !refused.has(fact));
    const texts = new Map(first.map((fact) => [fact, after[fact] as string]));
    if (!('owner' in before))
      await createBucket(this.#engine, { bucket, owner, region: this.#engine.region, settings: texts });
    else if (first.length > 0) await update(Object.fromEntries(texts));
    expected = asValues({ owner: ownerId, ...before, ...Object.fromEntries(texts) });
    // In us-east-1 the creation also succeeds, and sets nothing, if a client has just made the bucket.
    if (!('owner' in before)) await headBucket(this.#engine, { bucket, authorize: requireUnchanged });
    const [old, wanted] = [before, after].map((values) => values['lifecycle'] as string | undefined);
    if (facts.includes('lifecycle')) await attempt('lifecycle', () => update({ lifecycle: wanted }));
    if (refused.size === 0) return undefined;
    const refusal = { problem: [...refused.values()].join(' '), facts: [...refused.keys()] };
    // A rule that the other site has removed must not go on because another one is refused.
    const lifecycle = refused.has('lifecycle') ? itemsOfBoth(wanted, old) : old;
    if (lifecycle === old) return refusal;
    await update({ lifecycle });
    return { ...refusal, narrowed: asValues({ ...before, lifecycle }) };
  }

  #check(setting: BucketSetting, { text, owner }: { text: unknown; owner: Owner }): void {
    if (!decisions.has(setting) || staysAtSite(setting))
      throw new BackendError('NotImplemented', "This release doesn't know it. Upgrade this site.");
    if (typeof text === 'string') this.#options.checkSetting({ name: setting, text, owner });
  }
}

function staysAtSite(setting: BucketSetting): boolean {
  return 'skipped' in (decisions.get(setting) ?? {});
}

export function entryNameOf({ owner, name }: Listed): string {
  return `${owner.id}/${name}`;
}

/** Returns the settings by which `theirs` open or expire a version that `ours` don't. */
export function widerFacts(theirs: Values, ours: Values): string[] {
  return aboutReplicas.flatMap(({ fact, stricter }) => {
    const [own, other] = [ours[fact], theirs[fact]] as (string | undefined)[];
    return own === other || stricter(own, other) === other ? [] : fact;
  });
}

export function factsOf({ owner, settings }: Listed): Values {
  const shared = [...settings].filter(([name]) => !staysAtSite(name));
  return { owner: owner.id, ...Object.fromEntries(shared) };
}

/** Returns why a bucket's own rules keep it out of a pair. Those that only lead to its twin give way. */
export function ruleObstacle(bucket: Listed, remote: string): string | undefined {
  const own = isPaired(bucket) ? undefined : replicationOf(bucket);
  if (own === undefined) return undefined;
  if (own.remote === remote && own.rules.every(({ destination }) => destination === bucket.name))
    return undefined;
  return `it has replication rules of its own, to the remote '${own.remote}'; delete them`;
}

function alignment(bucket: Listed, pair: Pair): Changes {
  // Exclusions from versioning have no effect in a pair, and must not come back unnoticed.
  if (pair.isEnding === true)
    return isPaired(bucket) ? { site: undefined, replication: undefined, unversioned: undefined } : {};
  const obstacle = ruleObstacle(bucket, pair.remote);
  if (obstacle !== undefined) throw new BackendError('InvalidBucketState', obstacle);
  const wanted = settingsOfPair(pair, bucket.name);
  if (wanted.every(([name, text]) => bucket.settings.get(name) === text)) return {};
  // A rule that is written again starts its walk over all versions again.
  return Object.fromEntries(
    wanted.filter(([name, text]) => name === 'site' || bucket.settings.get(name) !== text),
  );
}

export function bucketOf(entryName: string): string {
  return entryName.slice(entryName.lastIndexOf('/') + 1);
}

/** A change that may have been made must stay `incoming`, or it would count as one of this site. */
function isRefusal(error: unknown): error is BackendError {
  return error instanceof BackendError && !(error instanceof CommitUnknownError);
}

function isPassing({ code }: BackendError): boolean {
  return ['OperationAborted', 'NoSuchBucket', 'BucketAlreadyOwnedByYou'].includes(code);
}

function refusalOf(error: unknown, bucket: string): Refusal {
  if (!isRefusal(error)) throw error;
  if (isPassing(error)) return {};
  if (error.code === 'BucketNotEmpty')
    return {
      problem: `bucket ${bucket} was deleted at the other site, but has versions here; empty it here, or create it there again. 's3d admin replication compare ${bucket} -mend -force' here then brings back its deleted objects`,
    };
  if (error.code === 'BucketAlreadyExists')
    return { problem: `bucket ${bucket} belongs to a different account at each site; delete one of the two` };
  return { problem: `bucket ${bucket} can't follow the other site: ${error.message}` };
}
