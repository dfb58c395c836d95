import { isDeepStrictEqual } from 'node:util';
import { pairRow, type Pair } from '../../backend/engine/paired_buckets.ts';
import { engineHolder } from '../../backend/engine/engine_job.ts';
import { LeasedLoop } from '../../backend/jobs/leased_loop.ts';
import { RemoteError } from '../../backend/remotes/remote.ts';
import { remoteRows, sharerRows } from '../../backend/remotes/remote_rows.ts';
import { probeAnswer } from '../../backend/replication/protocol.ts';
import { stateKey } from '../../backend/state/keys.ts';
import { tryBatch } from '../../backend/state/state_rows.ts';
import { Job } from '../../base/async/job.ts';
import { messageOf } from '../../base/text/error_causes.ts';
import { essential } from '../../s3db/database.ts';
import { bucketOf } from './buckets.ts';
import { leftPairRow } from './earlier_pair.ts';
import { asValues } from './entries.ts';
import { waitOfGrant, waitOfRights } from './late_grants.ts';
import { partAdvice } from './late_rights.ts';
import { OvertakenError } from './ledger.ts';
import { followOwnersVersioning } from './old_versions.ts';
import { follow, opened } from './orders.ts';
import { agreeOn, hasCaughtUp, isFilled, type Meeting, type OwnSite } from './own_site.ts';
import { isLifeOver, progressRow, readProgress, type Progress } from './progress.ts';
import { askForSendable } from './sendable.ts';
import { subjectNames, type SubjectName } from './subject.ts';
import { followDialect } from './dialect.ts';

const pauseMs = { paired: 1000, alone: 5000, most: 30_000 };
/** Interval of what need not be done in every round: counting the queue, storing times, and trying refused changes again. */
const slowMs = 10_000;
const maxShown = 20;
const maxDeleted = 100;

/** Cached result of an alignment or a pull. It is valid while `state`, a fingerprint of its inputs, is unchanged. */
interface Outcome {
  readonly state: string;
  readonly atMs: number;
  readonly problems: readonly string[];
  /** Names of the entries that were refused as a whole. */
  readonly refused?: readonly string[];
}

/** The background job of a pair: it fences the buckets, and exchanges identities and settings with the other site. */
export class Exchange {
  readonly job = new Job({
    name: 'site-exchange',
    scope: 'store',
    unit: 'exchanges',
    neverPauses: 'revoked keys and the fence must reach the other site',
  });
  readonly #site: OwnSite;
  readonly #loop: LeasedLoop;
  readonly #outcomes = new Map<SubjectName | 'align' | 'dialect', Outcome>();
  #buckets = { digest: '', ids: new Map<string, string>() };
  #isPaired = false;
  #markedMs = -Infinity;

  constructor(site: OwnSite) {
    const { engine } = site;
    this.#site = site;
    this.#loop = new LeasedLoop({
      ...engineHolder(engine),
      name: 'the exchange with the other site',
      key: stateKey('site:lease'),
      logger: engine.logger,
      leaseMs: 10_000,
      // A store without a pair writes nothing.
      takesLeaseItself: true,
      jobs: [this.job],
      turn: ({ keep, signal }) =>
        this.job.round(async () => {
          this.#isPaired = await engine.state.exists('state', pairRow.key);
          await this.#markPlace(this.#isPaired);
          if (this.#isPaired) await this.round(signal, keep);
        }),
      // With very many users or buckets, the rounds take at most a fifth of the time.
      pauseMs: (runMs) =>
        this.#isPaired ? Math.min(pauseMs.most, Math.max(pauseMs.paired, 4 * runMs)) : pauseMs.alone,
      failure: 'the exchange with the other site has failed, and is tried again',
    });
  }

  start(): void {
    this.#loop.start();
  }

  wake(): void {
    this.#loop.wake();
  }

  close(): Promise<void> {
    return this.#loop.close();
  }

  /** Does one exchange. The lease only avoids duplicate work: of two rounds at once, one gives up. */
  async round(signal: AbortSignal, keepLease = () => Promise.resolve(true)): Promise<void> {
    const { state, clock, logger } = this.#site.engine;
    const pair = await pairRow.read(state);
    if (pair === undefined) return;
    await this.#markPlace(true);
    if (!(await keepLease())) return;
    if (pair.isEnding === true) return this.#end(pair);
    const run = { progress: await readProgress(state, pair) };
    let stored = run.progress;
    const note = async (fields: Partial<Progress>): Promise<void> => {
      const all = [...this.#outcomes.values()].flatMap((outcome) => outcome.problems);
      const more = all.splice(maxShown).length;
      run.progress = { ...run.progress, ...fields, problems: more === 0 ? all : [...all, `${more} more`] };
      const { exchangedMs, agreedMs } = stored;
      const isDue = clock() - (exchangedMs ?? 0) > slowMs || (agreedMs === undefined && 'agreedMs' in fields);
      const settled = isDue ? run.progress : { ...run.progress, exchangedMs, agreedMs };
      if (isDeepStrictEqual(asValues({ ...settled }), asValues({ ...stored }))) return;
      await progressRow.write(state, { json: (stored = run.progress) });
    };
    try {
      await this.#exchange(pair, { signal, note, progress: () => run.progress });
      await note({ exchangedMs: clock(), error: undefined });
      this.job.did(1);
    } catch (error) {
      if (signal.aborted || error instanceof OvertakenError) return;
      const message = messageOf(error);
      if (error instanceof RemoteError && run.progress.error === undefined)
        logger.warn({ reason: message }, "the other site can't be reached; changes wait until it can");
      await note({ error: message });
      if (!(error instanceof RemoteError)) throw error;
    }
  }

  async #exchange(
    known: Pair,
    run: {
      signal: AbortSignal;
      note: (fields: Partial<Progress>) => Promise<void>;
      progress: () => Progress;
    },
  ): Promise<void> {
    const site = this.#site;
    const { clock, logger } = site.engine;
    const { signal, note } = run;
    const obey = async (pair: Pair): Promise<void> => {
      const { id } = pair.order;
      const isFollowed = await this.#align(pair);
      const { followed } = run.progress();
      await note({
        followed: isFollowed ? (followed?.id === id ? followed : { id, atMs: clock() }) : undefined,
      });
    };
    await obey(known);
    await note(await this.#followOrigin(known, run.progress()));
    const scanning = { agreedMs: run.progress().agreedMs ?? 0, signal };
    // A change gets its time here, so this can't wait for the other site.
    for (const shared of Object.values(site.shared))
      if (!(await shared.summary()).isCurrent) await shared.scan(scanning);

    const { isFilled: wasFilled = false, theirs: heard } = run.progress();
    const isWaiting = known.order.here === 'opening' || !wasFilled;
    const wantsQueue = clock() - (heard?.atMs ?? 0) >= (isWaiting ? 0 : slowMs);
    const meeting = await site.meet(known, { wantsQueue, signal });
    const { pair, ours, theirs } = meeting;
    // The other site answers in this pair, so it is back in it, as after a restore.
    const { state } = site.engine;
    if (await state.exists('state', leftPairRow.key))
      await state.batch({ conditions: [essential], operations: [leftPairRow.delete()] });
    if (pair.order.id !== known.order.id) await obey(pair);
    // This comes before the policies, whose meaning depends on it.
    const problems = await followDialect(site.engine, meeting);
    this.#outcomes.set('dialect', { state: '', atMs: clock(), problems });
    await note({ dialect: theirs.dialect.name, isOtherRefilling: theirs.isRefilling });
    // The life that the other site knows of is that of the original.
    if ((await site.engine.place.holdOfCopy()) === undefined)
      await note(await this.#lives(meeting, run.progress()));
    if (theirs.queue !== undefined)
      await note({ theirs: { atMs: clock(), queue: { ...theirs.queue, failures: undefined } } });
    if (theirs.tried === undefined) await note(await this.#noteDeleted(meeting, run.progress()));

    for (const name of subjectNames) {
      const conflicts = (await this.#pull(name, meeting, scanning)).map((what) => ({ atMs: clock(), what }));
      for (const { what } of conflicts)
        logger.warn({ what }, 'both sites have changed this; where one has taken rights away, that holds');
      await note({
        conflicts: [...run.progress().conflicts, ...conflicts].slice(-maxShown),
        tried: { ...run.progress().tried, [name]: this.#outcomes.get(name)?.state },
      });
    }
    if (!agreeOn('buckets', ours, theirs)) await followOwnersVersioning(site, site.other(pair, signal));
    if (subjectNames.every((name) => agreeOn(name, ours, theirs))) await note({ agreedMs: clock() });
    const { order } = pair;
    const waiting = (['here', 'there'] as const).filter((side) => order[side] === 'opening');
    // This site decides for the other one too, whose release may know no such order.
    const hasArrived =
      order.isAccepted === true && (waiting.length > 0 || !wasFilled)
        ? (await askForSendable(site, meeting, signal)).hasArrived
        : { here: hasCaughtUp(ours, theirs), there: false };
    // The order is older than a restore or a move, so it doesn't cover what the site has missed meanwhile.
    const { versions = 0, failed = 0, oldestAgeMs = 0 } = theirs.queue ?? {};
    const hasMissed = versions > failed && clock() - oldestAgeMs <= ours.life.sinceMs;
    if (!hasMissed && (hasArrived.here || isFilled(ours, theirs)))
      await note({ isFilled: true, isRefilling: false });
    const side = waiting.find((one) => hasArrived[one]);
    if (side !== undefined) await obey(await follow(site.engine, opened(site.engine, order, side)));
    await site.address.watch();
  }

  async #noteDeleted({ ours }: Meeting, { deletedIds = [] }: Progress): Promise<Partial<Progress>> {
    if (ours.bucketIds === this.#buckets.digest) return {};
    const ids = new Map((await this.#site.buckets.ids()).map((row) => [row.name, probeAnswer(row)]));
    const deleted = [...this.#buckets.ids].filter(([name]) => !ids.has(name));
    this.#buckets = { digest: ours.bucketIds, ids };
    return { deletedIds: [...deletedIds, ...deleted].slice(-maxDeleted) };
  }

  /** The mark outlasts the pair, so that a drill that has left it can't pair in the original's name. */
  async #markPlace(isPaired: boolean): Promise<void> {
    const { place, monotonicMs } = this.#site.engine;
    if (monotonicMs() - this.#markedMs < slowMs || !(isPaired || (await place.isMarked()))) return;
    await place.mark();
    this.#markedMs = monotonicMs();
  }

  /** Begins a new life after a restore that the store itself knows of, and after a copy was confirmed. */
  async #followOrigin(pair: Pair, progress: Progress): Promise<Partial<Progress>> {
    const origin = await this.#site.engine.place.origin();
    if (!isLifeOver(progress, origin)) return { origin };
    const life = await this.#beginLife(pair, { afterMs: progress.life.untilMs, isRestored: true });
    // If only the halt of a known restore ends, the site has lost nothing more, and keeps the clients that it has.
    const isResumed =
      progress.origin?.halt !== undefined &&
      origin.halt === undefined &&
      origin.confirmation === progress.origin.confirmation;
    return { origin, ...life, ...(isResumed && { isRefilling: progress.isRefilling }) };
  }

  /** The walk comes first, so that a crash can't leave a new life without it. */
  async #beginLife(
    pair: Pair,
    { afterMs, isRestored }: { afterMs: number; isRestored: boolean },
  ): Promise<Partial<Progress>> {
    const { engine, buckets } = this.#site;
    await buckets.recheck(pair);
    const reason = 'this site was restored, moved or replaced; both sites check what the other one lacks';
    engine.logger.warn({ site: pair.remote }, reason);
    const sinceMs = Math.max(Math.floor(engine.clock()), afterMs + 1);
    return {
      life: { sinceMs, untilMs: sinceMs },
      isFilled: false,
      isRefilling: true,
      theirs: undefined,
      ...(isRestored && { restoredMs: sinceMs }),
    };
  }

  /** Notices a restore of either site. The queue of the other one knows nothing of the versions that it has lost. */
  async #lives({ pair, theirs }: Meeting, { life, otherLife }: Progress): Promise<Partial<Progress>> {
    const { engine, buckets, sequence } = this.#site;
    const isNews = theirs.life.untilMs > otherLife.untilMs;
    if (isNews && theirs.life.sinceMs !== otherLife.sinceMs) await buckets.recheck(pair);
    const heard = isNews ? { otherLife: theirs.life } : {};
    const untilMs = Math.max(Math.floor(engine.clock()), theirs.otherLife.untilMs + 1);
    if (theirs.otherLife.untilMs <= life.untilMs && !(await sequence.hasEnded(life)))
      return untilMs - life.untilMs > slowMs ? { ...heard, life: { ...life, untilMs } } : heard;
    const afterMs = Math.max(theirs.otherLife.untilMs, life.untilMs);
    return { ...heard, ...(await this.#beginLife(pair, { afterMs, isRestored: life.untilMs > 0 })) };
  }

  /** Returns whether every bucket is as the pair wants it. */
  async #align(pair: Pair): Promise<boolean> {
    const { buckets, engine } = this.#site;
    const state = JSON.stringify([pair, await buckets.mark()]);
    const last = this.#outcomes.get('align');
    if (last?.state === state && (last.problems.length === 0 || engine.clock() - last.atMs < slowMs))
      return last.problems.length === 0;
    const problems = await buckets.align(pair);
    this.#outcomes.set('align', { state, atMs: engine.clock(), problems });
    return problems.length === 0;
  }

  /** Returns the conflicts that it has decided. */
  async #pull(
    name: SubjectName,
    { pair, ours, theirs }: Meeting,
    scanning: { agreedMs: number; signal: AbortSignal },
  ): Promise<readonly string[]> {
    const site = this.#site;
    if (ours[name].root === theirs[name].root) {
      this.#outcomes.delete(name);
      return [];
    }
    const state = `${ours[name].root} ${theirs[name].root}`;
    const [last, atMs] = [this.#outcomes.get(name), site.engine.clock()];
    if (last?.state === state && atMs - last.atMs < slowMs) return [];
    const shared = site.shared[name];
    const other = site.other(pair, scanning.signal);
    const stuck = (this.#outcomes.get('buckets')?.refused ?? []).map(bucketOf);
    const { problems, conflicts, refused, isWaiting } = await shared.pull(await shared.scan(scanning), {
      other,
      isCurrent: theirs[name].isCurrent,
      waitOfGrant: (beforeMs, entry) =>
        entry === undefined
          ? waitOfRights(site, { pair, other, beforeMs, stuck })
          : waitOfGrant(site.engine, { pair, other, bucket: bucketOf(entry), beforeMs }),
    });
    // The other site merges two buckets of one name only with a current ledger, and this site may be waiting for just that.
    if (isWaiting && !(await shared.summary()).isCurrent) await shared.scan(scanning);
    this.#outcomes.set(name, { state: isWaiting ? '' : state, atMs, problems, refused });
    return conflicts;
  }

  async #end(pair: Pair): Promise<void> {
    const { engine, buckets, keys } = this.#site;
    const stored = await pairRow.find(engine.state);
    if (stored?.row.isEnding !== true) return;
    await keys.keep(() => false);
    const [problem] = await buckets.align(pair);
    if (problem !== undefined) throw new Error(problem);
    for (const what of await this.#site.shared.identities.waiting())
      engine.logger.warn({ what }, `this has only a part of the other site's last change; ${partAdvice}`);
    const rows = [pairRow, progressRow, leftPairRow, remoteRows.at(pair.remote), sharerRows.at(pair.remote)];
    const operations = [...rows.map((row) => row.delete()), ...(await this.#site.sequence.forget())];
    await tryBatch(engine.state, { conditions: [pairRow.unchanged(stored), essential], operations });
    this.#outcomes.clear();
  }
}
