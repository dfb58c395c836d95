/** Holds versions back while the other site would open them to somebody, or expire them, against the settings here. */
import { isDeepStrictEqual } from 'node:util';
import type { Bucket } from '../../backend/backend.ts';
import {
  accessSettings,
  accessTerms,
  pairRow,
  termsOf,
  type Pair,
} from '../../backend/engine/paired_buckets.ts';
import type { Admission, Shipment } from '../../backend/engine/other_site.ts';
import { RemoteError } from '../../backend/remotes/remote.ts';
import { readDialect } from '../../backend/state/dialect_row.ts';
import { entryNameOf, factsOf, widerFacts } from './buckets.ts';
import { hasSeen, isAbsent, valuesOf } from './entries.ts';
import { mayBeStale } from './late_grants.ts';
import type { OwnSite } from './own_site.ts';
import { readProgress } from './progress.ts';
import type { OtherSite, Report } from './protocol.ts';

/** The other site can go back only by a restore, which takes longer than this. */
const trustMs = 10_000;
/** Least time between two looks with a negative result. */
const retryMs = 200;
/** Allows for the clocks of other gateways. */
const skewMs = 1000;
const timeoutMs = 60_000;

/** A state of this site's ledger of identities. It has all changes from before `fromMs`, in facts dated up to `untilMs`. */
interface Scan {
  readonly fromMs: number;
  readonly untilMs: number;
}

/** What one look at the other site has found. */
interface Look {
  /** By the monotonic clock. */
  readonly atMs: number;
  /** The state of the identities, if the other site has all of it. */
  readonly clearedMark: string | undefined;
}

/** Says of a bucket at the other site that it has the restrictions of this one. */
interface Finding {
  readonly pair: Pair;
  readonly terms: string;
  /** Whether it has a grant that is on its way here. */
  readonly isMoreOpen: boolean;
}

interface BucketLook {
  readonly atMs: number;
  /** The bucket's settings here. */
  readonly subject: string;
  readonly found: Promise<Finding | undefined>;
}

export class Clearance {
  readonly #site: OwnSite;
  readonly #buckets = new Map<string, BucketLook>();
  #look: Look | undefined;
  #looking: Promise<Look | undefined> | undefined;
  /** With these two, older versions go on while the identities change all the time. */
  #cleared: Scan | undefined;
  #awaited: Scan | undefined;

  constructor(site: OwnSite) {
    this.#site = site;
  }

  /** Returns undefined if the other site may not get a version now, or doesn't answer. */
  async admits(shipment: Shipment): Promise<Admission | undefined> {
    const { bucket, queuedMs } = shipment;
    try {
      const found = (await this.#clearIdentities(queuedMs)) ? await this.#clearBucket(bucket) : undefined;
      if (found === undefined) return undefined;
      if (!found.isMoreOpen) return shipment.isOutOfTurn === true ? undefined : admission(found, bucket);
      // A restored site takes the grant only after it has checked its versions. A probe names only the settings here, so
      // nothing arrives under the grant.
      const progress = await readProgress(this.#site.engine.state, found.pair);
      const probe = { terms: [termsOf(bucket)], restoreMs: progress.restoredMs ?? 0 };
      return mayBeStale(shipment, progress) ? probe : undefined;
    } catch (error) {
      if (error instanceof RemoteError) return undefined;
      throw error;
    }
  }

  async #clearIdentities(queuedMs: number): Promise<boolean> {
    const { engine, shared } = this.#site;
    const mark = await this.#mark();
    const covers = (look: Look | undefined): boolean =>
      look !== undefined && (look.clearedMark === mark || queuedMs + skewMs < (this.#cleared?.fromMs ?? 0));
    const ageMs = engine.monotonicMs() - (this.#look?.atMs ?? -Infinity);
    if (ageMs >= (covers(this.#look) ? trustMs : retryMs)) {
      this.#looking ??= this.#lookAgain(shared.identities).finally(() => (this.#looking = undefined));
      this.#look = await this.#looking;
    }
    return covers(this.#look);
  }

  /** The dialect decides what policies mean. */
  async #mark(): Promise<string> {
    const { engine, shared } = this.#site;
    return `${(await readDialect(engine.state)).name} ${await shared.identities.subject.mark()}`;
  }

  async #lookAgain(identities: OwnSite['shared']['identities']): Promise<Look | undefined> {
    const { state, clock, monotonicMs } = this.#site.engine;
    this.#look = undefined;
    const [atMs, nowMs, pair] = [monotonicMs(), clock(), await pairRow.read(state)];
    if (pair === undefined) return undefined;
    const mark = await this.#mark();
    const { root, isCurrent } = await identities.summary();
    const { scannedMs = 0 } = await identities.ledger.head();
    const scan = { fromMs: isCurrent ? nowMs : scannedMs, untilMs: clock() };
    const other = this.#site.other(pair, AbortSignal.timeout(timeoutMs));
    const theirs = await other.call('hello', { orderId: pair.order.id, wantsQueue: false });
    let oldestMs =
      root === theirs.identities.root ? Infinity : await oldestNewsMs(identities, { other, theirs });
    if (!mark.startsWith(`${theirs.dialect.name} `)) oldestMs = 0;
    this.#cleared = [scan, this.#awaited, this.#cleared].find(
      (one) => one !== undefined && one.untilMs < oldestMs,
    );
    if (this.#awaited === undefined || this.#awaited.untilMs < oldestMs) this.#awaited = scan;
    return { atMs, clearedMark: isCurrent && oldestMs === Infinity ? mark : undefined };
  }

  async #clearBucket(bucket: Bucket): Promise<Finding | undefined> {
    const nowMs = this.#site.engine.monotonicMs();
    const subject = JSON.stringify([factsOf(bucket), bucket.createdMs]);
    const last = this.#buckets.get(bucket.name);
    if (last?.subject === subject) {
      const found = await last.found.catch(() => undefined);
      if (nowMs - last.atMs < (found?.isMoreOpen === false ? trustMs : retryMs)) return found;
      if (last !== this.#buckets.get(bucket.name)) return this.#clearBucket(bucket);
    }
    // A map keeps the order of its insertions, so the oldest come first.
    for (const [name, { atMs }] of this.#buckets) {
      if (nowMs - atMs < trustMs) break;
      this.#buckets.delete(name);
    }
    const found = this.#compareBucket(bucket);
    this.#buckets.delete(bucket.name);
    this.#buckets.set(bucket.name, { atMs: nowMs, subject, found });
    return found;
  }

  /** Returns undefined if the other site lacks a restriction of this one. */
  async #compareBucket(bucket: Bucket): Promise<Finding | undefined> {
    const { engine, shared } = this.#site;
    const pair = await pairRow.read(engine.state);
    const name = entryNameOf(bucket);
    const { entry: ours, createdMs } = await shared.buckets.ledger.stored(name);
    if (pair === undefined || createdMs !== bucket.createdMs) return undefined;
    const other = this.#site.other(pair, AbortSignal.timeout(timeoutMs));
    const [theirs = {}] = (await other.call('entries', { subject: 'buckets', names: [name], isLook: true }))
      .entries;
    // Until then, one of the sites has yet to merge the settings of two buckets with this name.
    if (ours['owner']?.stamp !== theirs['owner']?.stamp) return undefined;
    const [values, theirValues] = [factsOf(bucket), valuesOf(theirs)];
    const isKnownThere = (fact: string): boolean =>
      ours[fact]?.value === values[fact] && hasSeen(theirs[fact], ours[fact]);
    const wider = widerFacts(theirValues, values);
    if (!wider.every(isKnownThere)) return undefined;
    return {
      pair,
      terms: accessTerms((setting) => theirValues[setting]),
      // Lifecycle rules can differ for good, if they name a tier that one site lacks. And if both sites have made a grant, each
      // waits for the other one's versions.
      isMoreOpen: wider.some((fact) => fact !== 'lifecycle') && accessSettings.every(isKnownThere),
    };
  }
}

function admission({ terms }: Finding, bucket: Bucket): Admission {
  return { terms: [terms, termsOf(bucket)] };
}

/**
 * Returns the date of the oldest change to an identity that the other site has yet to make, or Infinity. A change that it
 * refuses, or that waits for versions, doesn't count: it has applied what that revokes.
 */
async function oldestNewsMs(
  identities: OwnSite['shared']['identities'],
  { other, theirs }: { readonly other: OtherSite; readonly theirs: Report },
): Promise<number> {
  const view = await identities.ledger.read();
  let oldestMs = Infinity;
  for await (const [name, sent] of identities.differing(view, { other, isLook: true })) {
    const values = valuesOf(sent);
    const ours = identities.told(view.entries.get(name) ?? { entry: {} });
    if (isAbsent(values)) continue;
    const subjects = [values, { ...values, ...valuesOf(ours) }].map((one) =>
      identities.subject.describe(name, one),
    );
    if (theirs.problems.some((problem) => subjects.some((subject) => problem.startsWith(subject)))) continue;
    for (const [fact, own] of Object.entries(ours)) {
      if (!hasSeen(sent[fact], own) && !isDeepStrictEqual(own.value, values[fact]))
        oldestMs = Math.min(oldestMs, own.atMs);
    }
  }
  return oldestMs;
}
