import { hash } from 'node:crypto';
import { pairRow, type Pair } from '../../backend/engine/paired_buckets.ts';
import type { EngineContext } from '../../backend/engine/context.ts';
import { holdTexts } from '../../backend/engine/place.ts';
import type { BucketRow } from '../../backend/engine/rows/bucket_row.ts';
import {
  identityRow,
  mayBeOlder,
  progressRow,
  queueEntries,
  queuePrefix,
} from '../../backend/engine/rows/replication_rows.ts';
import type { RouteStatus } from '../../backend/replication/control.ts';
import { probeAnswer } from '../../backend/replication/protocol.ts';
import { readStatus } from '../../backend/replication/status.ts';
import type { Route } from '../../backend/replication_configuration.ts';
import { RemoteError } from '../../backend/remotes/remote.ts';
import type { GlobalState } from '../../backend/state/global_state.ts';
import { mapConcurrently } from '../../base/async/concurrently.ts';
import type { SiteKeys } from '../../iam/credentials/site_keys.ts';
import type { Directory } from '../../iam/store/directory.ts';
import type { SecretSealer } from '../../iam/store/sealed_secret.ts';
import { AddressProof } from './address_proof.ts';
import { Buckets, type BucketsOptions } from './buckets.ts';
import { Identities } from './identities.ts';
import { Ledger } from './ledger.ts';
import { versionedByPairDigest } from './old_versions.ts';
import { follow, mirrored } from './orders.ts';
import { isLifeOver, readProgress } from './progress.ts';
import { OtherSite, type Queue, type Report } from './protocol.ts';
import { Sequence } from './sequence.ts';
import { SharedSubject } from './shared_subject.ts';
import type { Subject, SubjectName } from './subject.ts';
import { readDialect } from '../../backend/state/dialect_row.ts';
import { rowKeys } from '../../iam/store/entity_rows.ts';

const routesAtOnce = 8;
const maxFailures = 20;
/** Time for which lifecycle rules rely on one call to the other site. It is longer than the call's timeout. */
const greetingMs = 30_000;
/** Number of queue entries that are read. With more, it is unknown whether all were refused. */
const maxRefused = 200_000;

export interface SiteOptions extends BucketsOptions {
  /** Database of the users. On the filesystem backend, it is not the engine's. */
  readonly state: GlobalState;
  readonly directory: Directory;
  readonly sealer: SecretSealer;
  readonly siteKeys: SiteKeys;
}

/** The reports of both sites at about the same moment. */
export interface Meeting {
  readonly pair: Pair;
  readonly ours: Report;
  readonly theirs: Report;
}

interface Greeting {
  readonly wantsQueue: boolean;
  readonly signal: AbortSignal;
}

interface Wanted {
  readonly withQueue: boolean;
  /** As in the call `hello`. */
  readonly sendableWithout?: readonly string[] | undefined;
}

/** This store as one site of a pair. */
export class OwnSite {
  readonly engine: EngineContext;
  /** Database of the users. */
  readonly state: GlobalState;
  readonly directory: Directory;
  readonly keys: SiteKeys;
  readonly buckets: Buckets;
  readonly shared: Readonly<Record<SubjectName, SharedSubject>>;
  readonly address: AddressProof;
  readonly sequence: Sequence;
  #greeting: { readonly atMs: number; readonly isAnswered: Promise<boolean> } | undefined;

  constructor(options: SiteOptions) {
    const { engine, sealer } = options;
    const newStamp = (): string => Buffer.from(engine.randomBytes(9)).toString('base64url');
    const share = (subject: Subject, state: GlobalState): SharedSubject => {
      const ledger = new Ledger({ state, sealer, subject: subject.name, newStamp });
      return new SharedSubject({ subject, ledger, clock: engine.clock, newStamp });
    };
    this.engine = engine;
    this.state = options.state;
    this.directory = options.directory;
    this.keys = options.siteKeys;
    this.address = new AddressProof(engine, async () => {
      const pair = await pairRow.read(engine.state);
      const other = pair && this.other(pair, new AbortController().signal);
      return other !== undefined && (await other.call('ping', { callsBack: true })).isReached;
    });
    this.sequence = new Sequence(engine);
    this.buckets = new Buckets(options);
    const bucketPolicies = async (): Promise<string[]> =>
      (await this.buckets.list()).flatMap(({ settings }) => settings.get('policy') ?? []);
    this.shared = {
      identities: share(new Identities({ ...options, bucketPolicies }), options.state),
      buckets: share(this.buckets, engine.state),
    };
  }

  /** Returns whether it has a user or a role. */
  async hasPrincipals(): Promise<boolean> {
    for (const prefix of [rowKeys.user(''), rowKeys.entities('role')]) {
      const { items } = await this.state.scan({ table: 'users', prefix: Buffer.from(prefix), limit: 1 });
      if (items.length > 0) return true;
    }
    return false;
  }

  other({ remote }: Pair, signal: AbortSignal): OtherSite {
    return new OtherSite(this.engine.remotes, { remote, signal });
  }

  /**
   * Asks the other site, and follows its order if that is the later one.
   * @throws RemoteError
   */
  async meet(known: Pair, greeting: Greeting): Promise<Meeting> {
    const theirs = await this.#greet(known, greeting);
    const pair = await follow(this.engine, mirrored(theirs.order));
    return { pair, theirs, ours: await this.report(pair, { withQueue: false }) };
  }

  async #greet(pair: Pair, { wantsQueue, signal }: Greeting): Promise<Report> {
    const hello = { orderId: pair.order.id, wantsQueue, heard: await this.sequence.heard() };
    const theirs = await this.other(pair, signal).call('hello', hello);
    await this.sequence.check(theirs.heard);
    return theirs;
  }

  /** Returns whether this site may have gone back to a backup or a snapshot, and may lack what has changed since. */
  async isBehind(): Promise<boolean> {
    const { state, clock } = this.engine;
    const pair = await pairRow.read(state);
    if (pair === undefined) return false;
    // Only the wall clock counts the time since a snapshot of the machine's memory.
    if (this.#greeting === undefined || Math.abs(clock() - this.#greeting.atMs) > greetingMs)
      this.#greeting = { atMs: clock(), isAnswered: this.#isAnswering(pair) };
    // Only the other site can tell that this one runs on a snapshot. A fence is no exception, because the snapshot may have it.
    return !(await this.#greeting.isAnswered) || this.isRestored(pair);
  }

  async #isAnswering(pair: Pair): Promise<boolean> {
    try {
      await this.#greet(pair, { wantsQueue: false, signal: new AbortController().signal });
      return true;
    } catch (error) {
      if (error instanceof RemoteError) return false;
      this.#greeting = undefined;
      throw error;
    }
  }

  /** Returns whether this site has gone back to a backup or a snapshot, and has yet to get what it has lost. */
  async isRestored(pair: Pair): Promise<boolean> {
    const { state, place } = this.engine;
    const progress = await readProgress(state, pair);
    if (progress.restoredMs !== undefined && progress.isFilled !== true) return true;
    return isLifeOver(progress, await place.origin()) || this.sequence.hasEnded(progress.life);
  }

  async report(pair: Pair, { withQueue, sendableWithout }: Wanted): Promise<Report> {
    const { state, place } = this.engine;
    const hold = await place.hold();
    const progress = await readProgress(state, pair);
    const { followed, problems, conflicts, life, otherLife, tried = {} } = progress;
    // No queue then tells what either site lacks. Each release concludes that from `bucketIds` and `isChecking`.
    const isInDoubt =
      hold !== undefined ||
      isLifeOver(progress, await place.origin()) ||
      (await this.sequence.hasEnded(life));
    const followedMs = followed?.id === pair.order.id ? followed.atMs : undefined;
    const leftOut = new Set(sendableWithout);
    const buckets = (await this.buckets.ids()).filter(({ name }) => !leftOut.has(name));
    const scope = { buckets, followedMs, isInDoubt, isSendableOnly: sendableWithout !== undefined };
    return {
      order: pair.order,
      followsOrder: followedMs !== undefined,
      dialect: await readDialect(state),
      identities: await this.shared.identities.summary(),
      buckets: await this.shared.buckets.summary(),
      bucketIds: isInDoubt ? '' : digestOf(buckets.map((bucket) => [bucket.name, probeAnswer(bucket)])),
      versionedByPair: versionedByPairDigest(buckets),
      life,
      otherLife,
      heard: await this.sequence.heard(),
      problems: hold === undefined ? problems : [holdTexts[hold], ...problems],
      conflicts,
      tried,
      isRefilling: progress.isRefilling,
      queue: withQueue ? { ...(await this.#queue(pair, scope)), destinationLife: otherLife } : undefined,
    };
  }

  async #queue(
    { remote }: Pair,
    {
      buckets,
      followedMs,
      isInDoubt,
      isSendableOnly,
    }: {
      buckets: readonly BucketRow[];
      followedMs: number | undefined;
      isInDoubt: boolean;
      isSendableOnly: boolean;
    },
  ): Promise<Omit<Queue, 'destinationLife'>> {
    const { engine } = this;
    const routes = await mapConcurrently(buckets, routesAtOnce, async ({ name }) => {
      const route = { bucket: name, remote, destination: name };
      // A new destination and the walk over it are stored together, so in this order the walk is never overlooked.
      const destinationId = (await identityRow(route).read(engine.state))?.bucketId;
      const whole = await readStatus(engine, route);
      if (isSendableOnly && whole.failed > 0)
        return { ...whole, destinationId, ...(await readSendable(engine, route, whole)) };
      // An entry has no age yet if the clock of its gateway is ahead.
      const isIdle = whole.oldestAgeMs === 0 && whole.backlog <= whole.failed;
      const oldestMs = isIdle ? Infinity : engine.clock() - whole.oldestAgeMs;
      return { ...whole, destinationId, oldestMs };
    });
    const sum = (value: (route: RouteStatus) => number | boolean): number =>
      routes.reduce((total, route) => total + Number(value(route)), 0);
    const withVerdict = (verdict: string): number => sum(({ comparison }) => comparison?.verdict === verdict);
    const isChecking =
      isInDoubt ||
      routes.some((route) => route.isBackfilling || route.isUnconfirmed || route.isEstimate) ||
      // Objects that a migration has not copied yet are in no replication queue.
      buckets.some(({ settingPlaces }) => settingPlaces.has('migration'));
    // The second allows for the clocks of other gateways.
    const isOlder = (route: (typeof routes)[number]): boolean =>
      route.oldestMs <= (followedMs ?? Infinity) + 1000;
    return {
      versions: sum((route) => route.backlog),
      bytes: sum((route) => route.backlogBytes),
      failed: sum((route) => route.failed),
      failures: routes
        .flatMap(({ bucket, failures }) => failures.map((failure) => ({ bucket, ...failure })))
        .slice(0, maxFailures),
      oldestAgeMs: routes.reduce((most, route) => Math.max(most, route.oldestAgeMs), 0),
      isChecking,
      isOlderSent: followedMs !== undefined && !isChecking && !routes.some(isOlder),
      destinationIds: digestOf(routes.map((route) => [route.bucket, route.destinationId])),
      compared: {
        equal: withVerdict('equal'),
        different: withVerdict('different'),
        unknown: withVerdict('unknown'),
      },
    };
  }
}

/** Returns what differs in a route's status if the refused versions don't count. A sample can't tell, so it reads the whole queue. */
async function readSendable(
  { state, clock }: EngineContext,
  route: Route,
  { isBackfilling }: RouteStatus,
): Promise<
  Pick<RouteStatus, 'oldestAgeMs' | 'isBackfilling' | 'isUnconfirmed' | 'isEstimate'> & { oldestMs: number }
> {
  const found = { oldestMs: Infinity, isBackfilling, isEstimate: false };
  let count = 0;
  for await (const { row } of queueEntries.withKey(queuePrefix(route)).scan(state)) {
    if ((found.isEstimate = ++count > maxRefused)) break;
    if (row.failure?.isRefusal === true) continue;
    found.oldestMs = Math.min(found.oldestMs, row.queuedMs);
    found.isBackfilling ||= mayBeOlder(row);
  }
  const { refusal = '' } = (await progressRow(route).read(state)) ?? {};
  return { ...found, oldestAgeMs: Math.max(0, clock() - found.oldestMs), isUnconfirmed: refusal !== '' };
}

export function digestOf(value: unknown): string {
  return hash('sha256', JSON.stringify(value), 'base64url');
}

/** Returns whether the two sites have the same of a subject, including their latest changes. */
export function agreeOn(subject: SubjectName, one: Report, other: Report): boolean {
  if (subject === 'buckets' && one.versionedByPair !== other.versionedByPair) return false;
  return one[subject].isCurrent && other[subject].isCurrent && one[subject].root === other[subject].root;
}

/** Returns whether a sender's queue has all that the receiver lacks. */
export function isQueueComplete(receiver: Report, { queue }: Pick<Report, 'queue'>): boolean {
  if (queue?.isChecking !== false || queue.destinationIds !== receiver.bucketIds) return false;
  const { sinceMs, untilMs } = queue.destinationLife;
  return sinceMs === receiver.life.sinceMs && untilMs <= receiver.life.untilMs;
}

/** Returns whether nothing from before the present order is still on its way to a site. Failed versions may not count. */
export function hasOlderVersions(receiver: Report, sender: Report): boolean {
  return (
    receiver.order.id === sender.order.id &&
    receiver.dialect.name === sender.dialect.name &&
    sender.queue?.isOlderSent === true &&
    isQueueComplete(receiver, sender)
  );
}

/** Like `hasOlderVersions`, but with users and settings. */
export function isFilled(receiver: Report, sender: Report): boolean {
  return (
    hasOlderVersions(receiver, sender) &&
    agreeOn('identities', receiver, sender) &&
    agreeOn('buckets', receiver, sender)
  );
}

/** Returns whether a site has all that the other one had accepted before their present order. */
export function hasCaughtUp(receiver: Report, sender: Report): boolean {
  return isFilled(receiver, sender) && sender.queue?.failed === 0;
}
