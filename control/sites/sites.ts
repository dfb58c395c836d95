import { auditedAs } from '../../auth/policy/identity.ts';
import type { SiteAnswer, SiteCall } from '../../auth/site_calls.ts';
import { findBucket } from '../../backend/engine/read_bucket.ts';
import { pairRow, type Pair } from '../../backend/engine/paired_buckets.ts';
import { holdTexts } from '../../backend/engine/place.ts';
import { RemoteError } from '../../backend/remotes/remote.ts';
import { counted } from '../../base/text/counted.ts';
import { readableDuration } from '../../base/text/durations.ts';
import { unsendableText } from '../../base/text/site_status.ts';
import { checkShape } from '../../base/parsing/check_shape.ts';
import { answerOf } from '../error_answers.ts';
import { ControlRefusedError } from '../refused_error.ts';
import type { PairRequest } from './shapes.ts';
import { unreachedAdvice } from './address_proof.ts';
import { Clearance } from './clearance.ts';
import { readDebt, readDebts } from './late_grants.ts';
import { compareHolders, readPast } from './earlier_pair.ts';
import type { Entry } from './entries.ts';
import { Exchange } from './exchange.ts';
import { ownersVersioning, reviewExpiry } from './old_versions.ts';
import { changePair, follow, newOrder, requirePair, type Order } from './orders.ts';
import { agreeOn, isQueueComplete, OwnSite, type Meeting, type SiteOptions } from './own_site.ts';
import {
  calls,
  encodeJson,
  messageIn,
  type AnswerOf,
  type BodyOf,
  type CallName,
  type Report,
} from './protocol.ts';
import { beginProgress } from './progress.ts';
import { askForSendable } from './sendable.ts';
import { Pairing, type Paired, type PairingOptions } from './pairing.ts';
import { subjectNames } from './subject.ts';
import { readDialect } from '../../backend/state/dialect_row.ts';
import { reviewSite } from '../dialect/dialect_control.ts';

/** A failover waits for the other site's queue, and neither site may take writes meanwhile. */
const maxFailoverLagMs = 60_000;
const maxListed = 5;
/** The calls that an administrator of this site signs. */
const beforePairing: readonly CallName[] = ['past', 'expiry', 'join'];
const maxAnswerBytes = 4 * 1024 ** 2;

interface Steering {
  /** Acts at once, whatever the other site has yet to send. */
  readonly force: boolean;
  /** Lets a site open without what can't be sent to it. It still waits for all the rest. */
  readonly accept?: boolean;
  readonly signal: AbortSignal;
}

type Handlers = {
  readonly [Name in CallName]: (body: BodyOf<Name>, call: SiteCall) => Promise<AnswerOf<Name>>;
};

/** What operators and the other site ask of a pair. It works on every gateway. */
export class Sites {
  readonly own: OwnSite;
  readonly exchange: Exchange;
  readonly #pairing: Pairing;
  readonly #clearance: Clearance;

  constructor(options: SiteOptions & PairingOptions) {
    this.own = new OwnSite(options);
    this.exchange = new Exchange(this.own);
    this.#pairing = new Pairing(this.own, options);
    this.#clearance = new Clearance(this.own);
    options.engine.pair.admits = (shipment) => this.#clearance.admits(shipment);
    options.engine.pair.isReal = (changedMs) => this.own.address.covers(changedMs);
    options.engine.pair.isKept = (beganMs, receipts) => this.own.sequence.covers(beganMs, receipts);
    options.engine.pair.isBehind = () => this.own.isBehind();
  }

  async pair(request: PairRequest, signal: AbortSignal): Promise<Paired> {
    const { state, place } = this.own.engine;
    // A halt of deletion says nothing against a store that was never paired.
    if ((await place.isMarked()) || (await state.exists('state', pairRow.key))) await this.#refuseIfHeld();
    await this.#beginProgress({ mayOtherHaveData: true });
    const paired = await this.#pairing.pair(request, signal);
    await place.mark();
    this.exchange.wake();
    return paired;
  }

  /** Declares a copied, moved or restored store to be the real site. Returns false if nothing held it back. */
  async confirm(): Promise<boolean> {
    const { engine } = this.own;
    if (!(await engine.place.isMarked())) await requirePair(engine);
    const isPaired = await engine.state.exists('state', pairRow.key);
    const found = isPaired ? await this.own.address.find() : undefined;
    if (found === 'another store')
      throw refusal(
        "another store answers at this site's address, so this one is a copy or a clone; to replace that store, stop it first",
      );
    if ((await engine.place.hold()) === undefined) {
      if (found !== 'no store') return false;
      throw refusal(
        "the other site finds no store at this site's address, and a confirmation doesn't help; changes wait until it can reach this store",
      );
    }
    if (!(await engine.place.confirm(Buffer.from(engine.randomBytes(8)).toString('hex'))))
      throw refusal("the disks can't be recorded now; see 's3d admin health', and try again");
    this.exchange.wake();
    return true;
  }

  /** Fences the other site. If this one is fenced, it opens once it has all that the other one has accepted. */
  async failOver({ force, accept = false, signal }: Steering): Promise<void> {
    const pair = await requirePair(this.own.engine);
    if (force) return this.#give({ ...pair.order, here: 'open', there: 'fenced' }, false);
    const meeting = await this.#meet(pair, signal, 'if it is lost, -force takes over without it');
    const { ours, theirs } = accept ? await askForSendable(this.own, meeting, signal) : meeting;
    if (ours.dialect.name !== theirs.dialect.name)
      throw refusal("the sites have different dialects; see 's3d admin site status', or use -force");
    const lagMs = theirs.queue?.oldestAgeMs ?? 0;
    const problems = accept
      ? []
      : [
          ...ours.problems,
          ...theirs.problems.map((problem) => `at ${pair.remote}: ${problem}`),
          ...unsentOf(pair, theirs),
        ];
    if (problems.length > 0)
      throw refusal(
        `${problems.slice(0, maxListed).join('. ')}; see 's3d admin site status'. -accept fails over without what can't be sent, and waits for all the rest`,
      );
    if (!isQueueComplete(ours, theirs) || lagMs > maxFailoverLagMs) {
      const lag =
        lagMs > maxFailoverLagMs ? `is ${readableDuration(lagMs / 1000)} behind` : 'is still being filled';
      throw refusal(`this site ${lag}; see 's3d admin site status', or use -force`);
    }
    const { order } = meeting.pair;
    await this.#give({ ...order, here: order.here === 'open' ? 'open' : 'opening', there: 'fenced' }, accept);
  }

  /** Lifts the fence, once the fenced site has all that the other one has accepted so far. */
  async failBack({ force, accept = false, signal }: Steering): Promise<void> {
    const pair = await requirePair(this.own.engine);
    const { order } = force
      ? pair
      : (await this.#meet(pair, signal, '-force lifts the fence without it')).pair;
    const lifted = (standing: Order['here']): Order['here'] =>
      force || standing === 'open' ? 'open' : 'opening';
    await this.#give({ ...order, here: lifted(order.here), there: lifted(order.there) }, accept);
  }

  /** Takes the pair apart at both sites. Each keeps all that it has. */
  async unpair({ force, signal }: Steering): Promise<void> {
    const pair = await requirePair(this.own.engine);
    const hold = await this.own.engine.place.hold();
    if (hold !== undefined && !force)
      throw refusal(`${holdTexts[hold]}; in a drill, -force unpairs it without telling the other site`);
    const isReal = pair.isEnding !== true && hold === undefined && (await this.own.address.covers(Infinity));
    if (!force && pair.isEnding !== true) {
      const { theirs } = await this.#meet(pair, signal, '-force unpairs this site alone');
      if (!isReal)
        throw refusal(
          `the other site doesn't reach this store; try again in a minute. If that doesn't help, ${unreachedAdvice}, and -force unpairs it alone`,
        );
      const ours = await this.own.report(pair, { withQueue: true });
      const isSent =
        [ours, theirs].every(({ queue }) => queue?.versions === 0) &&
        isQueueComplete(ours, theirs) &&
        isQueueComplete(theirs, ours);
      if (!isSent || !subjectNames.every((name) => agreeOn(name, ours, theirs)))
        throw refusal("not all is replicated yet; see 's3d admin site status', or use -force");
    }
    try {
      if (isReal) await this.own.other(pair, signal).call('leave', {});
      else if (pair.isEnding !== true)
        this.own.engine.logger.warn(
          { reason: 'this store may be a copy' },
          'the other site was not told that the pair ends',
        );
    } catch (error) {
      if (!force || !(error instanceof RemoteError)) throw error;
      this.own.engine.logger.warn(
        { reason: error.message },
        'the other site was not told that the pair ends',
      );
    }
    await this.#end();
  }

  /** Answers a call of the other site. It never rejects. */
  async answer(call: SiteCall): Promise<SiteAnswer> {
    try {
      const name = call.name as CallName;
      if (!Object.hasOwn(calls, name)) throw refusal('it has an older release, which lacks this call');
      if (name !== 'dialect' && beforePairing.includes(name) === (call.credential.isSite === true))
        throw refusal('this key may not make this call');
      const body = checkShape(calls[name].body, messageIn(call.body, refusal));
      if (body.issues !== undefined)
        throw refusal("it doesn't understand the request; give both sites the same release");
      const handle = this.#handlers[name] as (body: unknown, call: SiteCall) => Promise<object>;
      return { json: encodeJson(await handle(body.data, call)) };
    } catch (error) {
      const { status, message } = answerOf(error as Error, { isForAnybody: false });
      if (status === 500) this.own.engine.logger.error({ err: error }, 'a call of the other site has failed');
      return { refusal: message, isTransient: status >= 500 };
    }
  }

  readonly #handlers: Handlers = {
    join: async (body, { credential, client }) => {
      const { place } = this.own.engine;
      const hold = await place.holdOfCopy();
      if (hold !== undefined) throw refusal(holdTexts[hold]);
      await this.#beginProgress({ mayOtherHaveData: body.buckets.some(({ isBlank }) => !isBlank) });
      const dialect = await this.#pairing.join(body, AbortSignal.timeout(30_000));
      await this.own.address.answer();
      await place.mark();
      const subject = { site: body.caller.name, endpoint: body.caller.endpoint };
      this.own.engine.logger.info({ audit: 'action', client, ...auditedAs(credential), subject }, 'paired');
      this.exchange.wake();
      return { accountId: credential.accountId, dialect };
    },
    dialect: async ({ to }) =>
      to === undefined
        ? { dialect: await readDialect(this.own.engine.state), effects: [] }
        : reviewSite(this.own, { to, signal: AbortSignal.timeout(120_000) }),
    past: async (body) => ({
      ...(await readPast(this.own)),
      ...(await compareHolders(this.own, body)),
      revoked: [],
    }),
    admits: async ({ bucket: name }) => {
      const { engine } = this.own;
      const bucket = (await findBucket(engine, name))?.row;
      const queuedMs = engine.clock();
      const shipment = bucket && { bucket, queuedMs, waitingSinceMs: queuedMs, isOfWalk: false };
      return { isAdmitted: (shipment && (await this.#clearance.admits(shipment))) !== undefined };
    },
    owes: async (asked) => readDebt(this.own.engine, await requirePair(this.own.engine), asked),
    debts: async (asked) => readDebts(this.own, await requirePair(this.own.engine), asked),
    expiry: (body) => reviewExpiry(this.own, body),
    versioning: (body) => ownersVersioning(this.own, body),
    ping: async ({ callsBack, heard, receipts }) => {
      await this.own.address.answer();
      const sequence = heard === undefined ? undefined : await this.own.sequence.raise(heard, receipts);
      const isReached = callsBack === true ? await this.#callBack() : undefined;
      return { nowMs: this.own.engine.clock(), isReached, sequence };
    },
    hello: async ({ orderId, wantsQueue, heard, sendableWithout }) => {
      const pair = await requirePair(this.own.engine);
      await this.own.address.answer();
      await this.own.sequence.check(heard);
      // A drill has the other site's key, but not its address. So an order counts only in the answer to our own call.
      if (pair.order.id !== orderId) this.exchange.wake();
      const report = await this.own.report(pair, { withQueue: wantsQueue, sendableWithout });
      if ((await this.own.engine.place.hold()) === undefined) return report;
      // The other site must hear of the new life, to refill this one. But it follows no choice of the time 0.
      const order = { ...report.order, atMs: 0 };
      return { ...report, order, dialect: { ...report.dialect, changedMs: 0 } };
    },
    index: async ({ subject, after, isLook }) => {
      if (isLook !== true) await this.#refuseIfHeld();
      return this.own.shared[subject].ledger.index(after);
    },
    entries: async ({ subject, names, isLook }) => {
      if (isLook !== true) await this.#refuseIfHeld();
      const shared = this.own.shared[subject];
      const entries: Entry[] = [];
      for (let sizeBytes = 0; entries.length < names.length && sizeBytes < maxAnswerBytes;) {
        const entry = shared.told(await shared.ledger.stored(names[entries.length] ?? ''));
        sizeBytes += JSON.stringify(entry).length;
        entries.push(entry);
      }
      return { entries };
    },
    leave: async () => {
      await this.#end();
      this.own.engine.logger.info({ audit: 'action' }, 'the other site has ended the pair');
      return {};
    },
  };

  /** Returns whether a store answers at the other site's address. Its new number covers the changes that it is about to send. */
  async #callBack(): Promise<boolean> {
    await requirePair(this.own.engine);
    try {
      await this.own.sequence.ask();
      return true;
    } catch (error) {
      if (error instanceof RemoteError) return false;
      throw error;
    }
  }

  /** A store with objects keeps its clients when it is paired. An empty one gets none until it is filled. */
  async #beginProgress({ mayOtherHaveData }: { mayOtherHaveData: boolean }): Promise<void> {
    const { engine, buckets } = this.own;
    if (await engine.state.exists('state', pairRow.key)) return;
    const wasEmpty = await buckets.isEmpty();
    const isRefilling = mayOtherHaveData && wasEmpty;
    await beginProgress(engine.state, { origin: await engine.place.origin(), isRefilling, wasEmpty });
  }

  async #refuseIfHeld(): Promise<void> {
    const hold = await this.own.engine.place.hold();
    if (hold !== undefined) throw refusal(holdTexts[hold]);
  }

  async #meet(pair: Pair, signal: AbortSignal, advice: string): Promise<Meeting> {
    await this.#refuseIfHeld();
    try {
      return await this.own.meet(pair, { wantsQueue: true, signal });
    } catch (error) {
      throw error instanceof RemoteError ? refusal(`${error.message}; ${advice}`) : error;
    }
  }

  async #give(order: Order, isAccepted: boolean): Promise<void> {
    await follow(this.own.engine, newOrder(this.own.engine, { ...order, isAccepted }));
    this.exchange.wake();
  }

  async #end(): Promise<void> {
    await changePair(this.own.engine, (pair) => ({ ...pair, isEnding: true }));
    await this.own.keys.keep(() => false);
    this.exchange.wake();
  }
}

function unsentOf({ remote }: Pair, { queue }: Report): string[] {
  if (queue === undefined || queue.failed === 0) return [];
  return [
    `${counted(queue.failed, 'version')} can't be sent to this site; at ${remote}, 's3d admin replication status' says why, and 'replication retry' tries again`,
    ...(queue.failures ?? []).map(({ versionId, ...rest }) =>
      unsendableText({ ...rest, version_id: versionId }),
    ),
  ];
}

function refusal(message: string): ControlRefusedError {
  return new ControlRefusedError('InvalidPairState', message);
}
