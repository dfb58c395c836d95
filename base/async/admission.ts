import { sleep, systemClock, type Clock } from '../time/clock.ts';
import { given } from '../given.ts';

/** Jobs work at the beginning of each cycle, and rest until its end. It is far below every lease and deadline. */
const cycleMs = 2000;
/**
 * Working time in a cycle while there are clients. At its least, most requests meet no job. At its most, the rest is still
 * long enough to measure requests in.
 */
const workMs = { least: 300, leastOfRepair: 400, unmeasured: 1000, most: 1500, step: 100 };
/** How often the number of objects that a job handles at once is halved. */
const halvings = { unmeasured: 2, first: 4, most: 6 };
/** Latency beside jobs as a multiple of that in their rests: below `low` they get more, and above `high` less. */
const slowdown = { low: 1.25, high: 1.5 };
/** Small batches cost more for each object, so they shrink only for a delay that people notice. */
const unnoticedMs = 30;
/** Latency that is assumed while no request has fitted into a rest. */
const assumedMs = 100;
/** Batches shrink above this delay of an event loop, which is half of the shortest election timeout. */
const longDelayMs = 400;
const probeMs = 50;
/** Clients count as gone, and measurements as outdated, after this many cycles without a sign of them. */
const lingerCycles = { clients: 1, measurements: 5 };

/** Positions in the shared memory. Each of the last six begins a pair: a count, and a sum of logarithms. */
const slot = {
  requests: 0,
  clientCycle: 1,
  adjustedCycle: 2,
  sizedCycle: 3,
  workMs: 4,
  halvingsForClients: 5,
  halvingsForDelay: 6,
  delayMs: 7,
  read: { working: 8, resting: 10, usual: 12 },
  write: { working: 14, resting: 16, usual: 18 },
} as const;
const slots = 20;
/** Atomics need integers. */
const logScale = 64;

/** A request that a client was entitled to. */
export interface ServedRequest {
  readonly kind: 'read' | 'write';
  readonly durationMs: number;
  /** Time that the client waited for the store. Undefined if it depends on the client's own speed. */
  readonly latencyMs: number | undefined;
}

/**
 * Admits the background work of a process, so that clients come first and the work still advances.
 *
 * What a request should take depends on the machine and on its neighbours, so it is measured: all jobs rest at the same
 * moments, and requests beside work are compared with requests in the rests. The result sets how long jobs work, and on how
 * many objects at once. Cycles follow the wall clock, so the processes of a cluster rest together.
 *
 * A job holds nothing here, so one that waits for a disk or a remote delays no other.
 */
export class Admission {
  /** The whole state. The admissions of other threads are made with it. */
  readonly shared: Int32Array;
  readonly #clock: Clock;
  #probesUntilMs = -Infinity;
  #isProbing = false;

  constructor({
    shared,
    clock = systemClock,
  }: { readonly shared?: Int32Array; readonly clock?: Clock } = {}) {
    this.shared = shared ?? new Int32Array(new SharedArrayBuffer(slots * Int32Array.BYTES_PER_ELEMENT));
    this.#clock = clock;
    if (shared !== undefined) return;
    for (const at of [slot.clientCycle, slot.adjustedCycle, slot.sizedCycle]) this.#set(at, -(2 ** 31));
  }

  get hasClients(): boolean {
    return this.#get(slot.requests) > 0 || this.#cyclesSince(slot.clientCycle) <= lingerCycles.clients;
  }

  /** Share of the time in which jobs may work now. Repair may have more. */
  get share(): number {
    if (!this.hasClients) return 1;
    return (this.#isMeasuring() ? this.#get(slot.workMs) : workMs.least) / cycleMs;
  }

  requestStarted(): void {
    Atomics.add(this.shared, slot.requests, 1);
  }

  /** @param served undefined for a request that says nothing about clients, such as a probe or that of a stranger */
  requestFinished(served?: ServedRequest): void {
    Atomics.sub(this.shared, slot.requests, 1);
    if (served === undefined) return;
    this.#set(slot.clientCycle, this.#cycle());
    const { kind, durationMs, latencyMs } = served;
    if (latencyMs === undefined || !this.#isMeasuring()) return;
    const [beganMs, workedMs] = [(this.#clock.nowMs() - durationMs) % cycleMs, this.#get(slot.workMs)];
    const hasMetWork = beganMs < workedMs || beganMs + latencyMs > cycleMs;
    // In the first half of a rest, steps are still ending.
    if (!hasMetWork && beganMs < (workedMs + cycleMs) / 2) return;
    const pair = slot[kind][hasMetWork ? 'working' : 'resting'];
    Atomics.add(this.shared, pair, 1);
    Atomics.add(this.shared, pair + 1, Math.round(Math.log(Math.max(latencyMs, 0.1)) * logScale));
  }

  /**
   * Resolves when the next step of a job may begin, within one cycle, or as soon as the signal aborts.
   * @param options.isRepair whether the step makes stored data safer
   */
  async turn(
    options: { readonly isRepair?: boolean | undefined; readonly signal?: AbortSignal | undefined } = {},
  ): Promise<void> {
    this.#adjust();
    this.#probe();
    const passedMs = this.#clock.nowMs() % cycleMs;
    const allowedMs = Math.max(this.share * cycleMs, options.isRepair === true ? workMs.leastOfRepair : 0);
    if (passedMs < allowedMs) return;
    await sleep(cycleMs - passedMs, { clock: this.#clock, ...given({ signal: options.signal }) });
  }

  /** Returns on how many objects a job may work at once, if it would take `most` on an idle machine. At least one. */
  atOnce(most: number): number {
    this.#adjust();
    this.#set(slot.sizedCycle, this.#cycle());
    const forClients = this.hasClients ? this.#get(slot.halvingsForClients) : 0;
    return Math.ceil(most / 2 ** Math.max(forClients, this.#get(slot.halvingsForDelay)));
  }

  /** Applies the measurements once in a cycle. Whichever job comes first does it, so an idle process needs no timer. */
  #adjust(): void {
    const [cycle, wasMeasuring] = [this.#cycle(), this.#isMeasuring()];
    if (Atomics.exchange(this.shared, slot.adjustedCycle, cycle) === cycle) return;
    if (!wasMeasuring) this.shared.fill(0, slot.halvingsForDelay);
    const delayMs = Atomics.exchange(this.shared, slot.delayMs, 0);
    if (delayMs > longDelayMs)
      this.#halve(slot.halvingsForDelay, Math.ceil(Math.log2(delayMs / longDelayMs)));
    else if (delayMs < longDelayMs / 2) this.#halve(slot.halvingsForDelay, -1);
    const latencies = [this.#takeLatencies('read'), this.#takeLatencies('write')].filter(
      (one) => one !== undefined,
    );
    const isKnown = wasMeasuring && this.hasClients;
    if (isKnown) this.#follow(latencies);
    else this.#set(slot.workMs, workMs.least);
    // That clients have borne a slow scrub says nothing about a full batch.
    if (!isKnown || this.#cyclesSince(slot.sizedCycle) > lingerCycles.measurements)
      this.#set(slot.halvingsForClients, halvings.first);
  }

  /** Takes much away from jobs that slow clients down, and otherwise gives them a little more. */
  #follow(latencies: readonly { readonly ms: number; readonly usualMs: number }[]): void {
    const worst = (spareMs: number): number =>
      Math.max(0, ...latencies.map(({ ms, usualMs }) => (ms - spareMs) / usualMs));
    const [ratio, noticed, isMeasured] = [worst(0), worst(unnoticedMs), latencies.length > 0];
    const ms = this.#get(slot.workMs);
    const mostMs = isMeasured ? workMs.most : Math.max(ms, workMs.unmeasured);
    if (ratio > slowdown.high) this.#set(slot.workMs, Math.max(ms / 2, workMs.least));
    else if (ratio < slowdown.low) this.#set(slot.workMs, Math.min(ms + workMs.step, mostMs));
    const mayGrow = isMeasured || this.#get(slot.halvingsForClients) > halvings.unmeasured;
    if (noticed > 2) this.#halve(slot.halvingsForClients, Math.floor(Math.log2(noticed)));
    else if (noticed < slowdown.high && mayGrow) this.#halve(slot.halvingsForClients, -1);
  }

  /** Returns the geometric means of the latency beside work since the last call, and in the last few rests. */
  #takeLatencies(kind: ServedRequest['kind']): { ms: number; usualMs: number } | undefined {
    const { working, resting, usual } = slot[kind];
    const take = (at: number): number => Atomics.exchange(this.shared, at, 0);
    const mean = (count: number, sum: number): number => Math.exp(sum / count / logScale);
    const count = this.#get(usual);
    // Earlier rests fade only as new requests replace them, so a rare client is measured too.
    const added = take(resting);
    const kept = Math.min(count, Math.max(added, 8));
    this.#set(usual + 1, (count === 0 ? 0 : (this.#get(usual + 1) * kept) / count) + take(resting + 1));
    this.#set(usual, kept + added);
    const [requests, sum] = [take(working), take(working + 1)];
    if (requests === 0) return undefined;
    return {
      ms: mean(requests, sum),
      usualMs: kept + added === 0 ? assumedMs : mean(kept + added, this.#get(usual + 1)),
    };
  }

  /** Measures the delay of this thread's event loop for the next cycle. */
  #probe(): void {
    this.#probesUntilMs = this.#clock.monotonicMs() + cycleMs;
    const next = (fromMs: number): void => {
      this.#isProbing = fromMs < this.#probesUntilMs;
      if (!this.#isProbing) return;
      this.#clock.after(probeMs, () => {
        const nowMs = this.#clock.monotonicMs();
        this.#set(slot.delayMs, Math.max(this.#get(slot.delayMs), nowMs - fromMs - probeMs));
        next(nowMs);
      });
    };
    if (!this.#isProbing) next(this.#clock.monotonicMs());
  }

  #halve(at: number, times: number): void {
    this.#set(at, Math.min(Math.max(this.#get(at) + times, 0), halvings.most));
  }

  #isMeasuring(): boolean {
    return this.#cyclesSince(slot.adjustedCycle) <= lingerCycles.measurements;
  }

  /** The wall clock may also have been set back. */
  #cyclesSince(at: number): number {
    return Math.abs(this.#cycle() - this.#get(at));
  }

  #cycle(): number {
    return Math.floor(this.#clock.nowMs() / cycleMs) | 0;
  }

  #get(at: number): number {
    return Atomics.load(this.shared, at);
  }

  #set(at: number, value: number): void {
    Atomics.store(this.shared, at, value);
  }
}
