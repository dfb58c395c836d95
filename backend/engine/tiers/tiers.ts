import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import type { Condition } from '../../../s3db/database.ts';
import type { GlobalState } from '../../state/global_state.ts';
import type { LeasedLoop } from '../../jobs/leased_loop.ts';
import { allTransitions } from '../../lifecycle/due.ts';
import { archiveClasses } from '../../lifecycle/rules.ts';
import { scanPages } from '../../state/state_rows.ts';
import { localClasses } from '../buckets/check_transitions.ts';
import { commit } from '../commit.ts';
import { refuse, type EngineContext } from '../context.ts';
import { findBucket } from '../read_bucket.ts';
import { decodeBucket } from '../rows/bucket_row.ts';
import {
  readTiers,
  sumOfUsage,
  tierChecks,
  tierOwners,
  tierRows,
  tierUsage,
  type TierRow,
  type TierUsage,
} from '../rows/tier_rows.ts';
import { readCheck, stillValid, type TierCheck } from './check_result.ts';
import { readOwnership, type TierOwnership } from './ownership.ts';
import { emptyPass, type TierChecker } from './tier_checker.ts';
import { settleUsage } from '../content/tier_ledger.ts';
import type { TierMarks } from './tier_marks.ts';
import { deleteTierObject, putTierObject } from './tier_objects.ts';

const takeOverAttempts = 2;
const maxTiers = 64;
const maxPrefixBytes = 512;

export class TierRefusedError extends Error {
  override readonly name = 'TierRefusedError';
  readonly code: 'NoSuchTier' | 'TierExists' | 'TierInUse';

  constructor(code: TierRefusedError['code'], message: string) {
    super(message);
    this.code = code;
  }
}

type Worker = Pick<LeasedLoop, 'wake' | 'runNow'> & { readonly marks: TierMarks };

export type TierHealth = TierRow & TierOwnership & { readonly check: TierCheck };
export type TierStatus = TierHealth & TierUsage;

/** What administrators do with tiers. Methods throw TierRefusedError, BackendError and RemoteError. */
export class Tiers {
  readonly #context: EngineContext;
  readonly #worker: Worker;
  readonly #checker: TierChecker;

  constructor(context: EngineContext, worker: Worker, checker: TierChecker) {
    this.#context = context;
    this.#worker = worker;
    this.#checker = checker;
  }

  /** Returns the classes that a transition can name. */
  async classes(): Promise<{ readonly name: string; readonly tier: boolean }[]> {
    const tiers = (await readTiers(this.#context.state)).map(({ name }) => name);
    const names = new Set([...localClasses(this.#context), ...tiers]);
    return [...names].map((name) => ({ name, tier: tiers.includes(name) }));
  }

  async list(): Promise<TierStatus[]> {
    const tiers = await readTierHealth(this.#context);
    return Promise.all(
      tiers.map(async (tier) => ({ ...tier, ...(await settleUsage(this.#context, tier.name)).usage })),
    );
  }

  async add(asked: Pick<TierRow, 'name' | 'remote' | 'bucket' | 'prefix'>): Promise<TierStatus> {
    const context = this.#context;
    const { name, bucket, prefix } = checkedTier(asked);
    const createdMs = Math.floor(context.clock());
    const tier = { name, remote: asked.remote, bucket, prefix, createdMs, isRecalled: false };
    const usage = sumOfUsage([]);
    await context.requireFormat(3);
    const { marks } = this.#worker;
    await commit(context, async () => {
      await this.#checkUnused(name);
      const classes = await this.classes();
      if (classes.filter((known) => known.tier).length >= maxTiers)
        refuse('InvalidArgument', `a store can have at most ${maxTiers} tiers`);
      await probeTier(context, tier);
      return {
        conditions: [tierRows.at(name).unchanged(undefined)],
        operations: [
          tierRows.at(name).put(tier),
          tierUsage(name).put(usage),
          tierOwners(tier).put(await marks.claim(tier)),
          // Each move verifies its copy, so a new tier counts as checked.
          tierChecks(tier).put({ ...(await stillValid(context, tier)), last: emptyPass(context) }),
        ],
        freesSpace: true,
        result: undefined,
      };
    });
    await marks.keep(tier);
    return { ...(await healthOf(context, tier)), ...usage };
  }

  async remove(name: string): Promise<void> {
    const removed = await commit(this.#context, async () => {
      const { tier, unchanged } = await readTier(this.#context, name);
      const { usage, conditions } = await settleUsage(this.#context, name);
      const use = await this.#useOf(tier, usage);
      if (use !== undefined) throw new TierRefusedError('TierInUse', `tier ${name} ${use}`);
      const operations = [tierRows.at(name), tierUsage(name), tierOwners(tier), tierChecks(tier)].map((row) =>
        row.delete(),
      );
      const result = { tier, owner: await tierOwners(tier).read(this.#context.state) };
      return { conditions: [unchanged, ...conditions], operations, freesSpace: true, result };
    });
    if (removed.owner !== undefined) await this.#worker.marks.release(removed.tier, removed.owner);
  }

  /**
   * Lets lifecycle rules name a tier as one of S3's archive classes, or ends that. S3's other classes can't be aliases,
   * because existing rules that name them would begin to send content away.
   */
  async setAlias(name: string, alias: string, isWanted: boolean): Promise<void> {
    const context = this.#context;
    if (!archiveClasses.includes(alias))
      refuse('InvalidArgument', `an alias is ${archiveClasses.join(' or ')}`);
    // Earlier releases drop the aliases when they write the row.
    if (isWanted) await context.requireFormat(6);
    await commit(context, async () => {
      // Every tier must stay unchanged, so that no two get the same alias.
      const all = await Promise.all(
        (await readTiers(context.state)).map((one) => readTier(context, one.name)),
      );
      const { tier, unchanged } = await readTier(context, name);
      const { aliases: before = [] } = tier;
      if (before.includes(alias) === isWanted) return { conditions: [], operations: [], result: undefined };
      if (isWanted) await this.#checkUnused(alias);
      const rule = isWanted ? undefined : await this.#ruleNaming(alias);
      if (rule !== undefined) throw new TierRefusedError('TierInUse', `${alias} is named by ${rule}`);
      const aliases = isWanted ? [...before, alias] : before.filter((other) => other !== alias);
      return {
        conditions: [unchanged, ...all.map((one) => one.unchanged)],
        operations: [tierRows.at(name).put({ ...tier, aliases })],
        freesSpace: true,
        result: undefined,
      };
    });
  }

  /** Makes this store the one that deletes at the tier's remote, in place of any other copy of it. */
  async takeOver(name: string): Promise<void> {
    const context = this.#context;
    const { tier } = await readTier(context, name);
    await this.#worker.marks.takeOver(tier);
    // The worker may renew the mark at the same time, and come first.
    for (let attempt = 1; ; attempt++) {
      await this.#worker.marks.keep(tier);
      const { ownershipProblem } = await readOwnership(context, tier);
      if (ownershipProblem === undefined) break;
      if (attempt === takeOverAttempts)
        refuse('ServiceUnavailable', `the take-over of tier ${name} has begun, but ${ownershipProblem}`);
    }
    this.#worker.wake();
  }

  /** Begins or ends a recall. No transition to the tier completes after it has begun. */
  async setRecalled(name: string, isRecalled: boolean): Promise<void> {
    await updateTier(this.#context, name, { isRecalled, lastError: undefined });
    this.#worker.wake();
  }

  /** Renews the marks, and takes one step of the recalls and deletions. Resolves with false if another gateway does that. */
  runNow(): Promise<boolean> {
    return this.#worker.runNow();
  }

  /** Begins a check that the tier holds its content. `list` shows the progress and the result. */
  async check(name: string): Promise<void> {
    await this.#checker.request((await readTier(this.#context, name)).tier);
  }

  /** Takes one step of each check that is due. Resolves with false if another gateway does that. */
  checkNow(): Promise<boolean> {
    return this.#checker.runNow();
  }

  async #checkUnused(name: string): Promise<void> {
    if ((await this.classes()).some((known) => known.name === name))
      throw new TierRefusedError('TierExists', `there is a storage class ${name} already`);
    const tier = (await readTiers(this.#context.state)).find(({ aliases }) => aliases?.includes(name));
    if (tier !== undefined)
      throw new TierRefusedError('TierExists', `${name} is an alias of tier ${tier.name} already`);
  }

  /** Describes a lifecycle rule that names a tier or an alias, if any does. */
  async #ruleNaming(name: string): Promise<string | undefined> {
    const context = this.#context;
    const request = { table: 'buckets', prefix: new Uint8Array(0), limit: 1000 } as const;
    for await (const page of scanPages(context.state, request)) {
      for (const row of page.items.map(({ value }) => decodeBucket(value))) {
        const bucket = row.settingPlaces.has('lifecycle') ? await findBucket(context, row.name) : undefined;
        const steps = bucket === undefined ? [] : allTransitions(context.lifecycleRules.of(bucket.row));
        if (steps.some(({ storageClass, alias }) => storageClass === name || alias === name))
          return `a lifecycle rule of bucket '${row.name}'`;
      }
    }
    return undefined;
  }

  async #useOf(tier: TierRow, { versions, remoteObjects }: TierUsage): Promise<string | undefined> {
    const context = this.#context;
    const { name } = tier;
    if (versions > 0) return `still holds content; bring it back with 's3d admin tier recall ${name}'`;
    const rule = await this.#ruleNaming(name);
    if (rule !== undefined) return `is named by ${rule}`;
    if (remoteObjects === 0) return undefined;
    const { ownershipProblem } = await readOwnership(context, tier);
    if (ownershipProblem !== undefined) return `still has old copies at its remote; ${ownershipProblem}`;
    return 'still has old copies at its remote; they are deleted after [gc] delay (an hour by default) and, if you make backups of the metadata, after the next one';
  }
}

/** Finds missing rights before any content depends on them. */
export async function probeTier(context: EngineContext, tier: TierRow): Promise<void> {
  const bucket = await context.remotes.bucket(tier, { isUrgent: true });
  const bytes = context.randomBytes(16);
  const object = {
    key: `${tier.prefix}s3d-probe-${Buffer.from(bytes).toString('hex')}`,
    sizeBytes: bytes.length,
  };
  const { versionId } = await putTierObject(bucket, { ...object, body: Readable.from([bytes]) });
  try {
    const { body } = await bucket.get({ key: object.key, versionId, range: { offset: 1, lengthBytes: 8 } });
    if (!(await buffer(body)).equals(bytes.subarray(1, 9)))
      refuse('InvalidArgument', `remote '${tier.remote}' returned other bytes than it was given`);
  } finally {
    await deleteTierObject(bucket, object);
  }
}

/** Returns the tiers with what the jobs have found out about them. It calls no remote, and writes nothing. */
export async function readTierHealth(context: EngineContext): Promise<TierHealth[]> {
  return Promise.all((await readTiers(context.state)).map((tier) => healthOf(context, tier)));
}

async function healthOf(context: EngineContext, tier: TierRow): Promise<TierHealth> {
  const [ownership, check] = await Promise.all([readOwnership(context, tier), readCheck(context, tier)]);
  return { ...tier, ...ownership, check };
}

/** Returns the tiers that keep a remote from being removed. */
export async function tiersOfRemote(state: GlobalState, remote: string): Promise<string[]> {
  return (await readTiers(state))
    .filter((tier) => tier.remote === remote)
    .map(({ name }) => `the tier ${name}`);
}

export async function updateTier(
  context: EngineContext,
  name: string,
  change: Partial<Pick<TierRow, 'isRecalled' | 'lastError'>>,
): Promise<void> {
  await commit(context, async () => {
    const { tier, unchanged } = await readTier(context, name);
    const operations = [tierRows.at(name).put({ ...tier, ...change })];
    return { conditions: [unchanged], operations, freesSpace: true, result: undefined };
  });
}

async function readTier(
  context: EngineContext,
  name: string,
): Promise<{ readonly tier: TierRow; readonly unchanged: Condition }> {
  const row = tierRows.at(name);
  const stored = name.length > 63 ? undefined : await row.find(context.state);
  if (stored === undefined) throw new TierRefusedError('NoSuchTier', `there is no tier '${name}'`);
  return { tier: stored.row, unchanged: row.unchanged(stored) };
}

type TierPlace = Pick<TierRow, 'name' | 'bucket' | 'prefix'>;

/**
 * Returns the fields of a new tier as they are stored.
 * @throws BackendError InvalidArgument
 */
export function checkedTier({ name, bucket, prefix }: TierPlace): TierPlace {
  if (!/^[A-Z][A-Z0-9_-]{0,62}$/.test(name))
    refuse(
      'InvalidArgument',
      "a tier's name is a capital letter and up to 62 more capitals, digits, _ and -",
    );
  if (!/^[A-Za-z0-9][\w.-]{0,254}$/.test(bucket)) refuse('InvalidArgument', "the bucket's name is not valid");
  return { name, bucket, prefix: folderOf(prefix) };
}

/** Returns the prefix with a slash at its end. Refuses what proxies and stores on file systems would rewrite. */
function folderOf(prefix: string): string {
  if (prefix === '') return prefix;
  const path = prefix.replace(/\/$/, '');
  const isOdd =
    /[\p{Cc}\p{Cs}]/u.test(path) || path.split('/').some((name) => ['', '.', '..'].includes(name));
  if (isOdd || Buffer.byteLength(path) > maxPrefixBytes)
    refuse(
      'InvalidArgument',
      `the prefix must be a path such as site-a/cold, of at most ${maxPrefixBytes} bytes`,
    );
  return `${path}/`;
}
