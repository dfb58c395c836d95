import { InFlight } from '../async/in_flight.ts';
import { processPace } from '../time/patient_clock.ts';

export interface DiskCallsOptions {
  /** Returns the error for a call that is refused because so many are waiting. */
  readonly busy: (waiting: number) => Error;
  /** Time after which a running call makes the disk count as failed, and the error for that. Default: no limit. */
  readonly stall?: { readonly timeoutMs: number; readonly error: () => Error };
}

/** Number of threads that the calls of one log or database can take. bin/s3d sizes the pool by this. */
const maxRunningCalls = 6;
const maxWaitingCalls = 65_536;
/**
 * The stall timeout is counted in runs of a timer, not in elapsed time. So a process that was suspended, had no
 * CPU time, or whose thread was busy, doesn't blame its disks.
 */
const ticksPerTimeout = 10;

interface Call {
  readonly id: number;
  readonly start: () => void;
  readonly reject: (error: Error) => void;
  startTick: number;
  next: Call | undefined;
}

/**
 * The calls of one log or database to its disk. All disks share Node's thread pool, and a call to a disk that hangs keeps
 * its thread. So only a few calls run at a time; the others wait here and start in their order.
 */
export class DiskCalls {
  readonly #options: DiskCallsOptions;
  /** Calls that have started and not returned, the oldest first. */
  readonly #running = new InFlight<Call>();
  #lastId = 0;
  #threads = 0;
  #first: Call | undefined;
  #last: Call | undefined;
  /** The last waiting call of `runFirst`. */
  #lastOfFirst: Call | undefined;
  #waiting = 0;
  #failure: Error | undefined;
  #timer: NodeJS.Timeout | undefined;
  #ticks = 0;
  #idle: PromiseWithResolvers<undefined> | undefined;
  #hanging: PromiseWithResolvers<undefined> | undefined;

  constructor(options: DiskCallsOptions) {
    this.#options = options;
  }

  /** The error with which all calls reject; undefined while the disk works. */
  get failure(): Error | undefined {
    return this.#failure;
  }

  /** Runs a call when it is its turn. Refuses it if too many are waiting. */
  run<T>(action: () => Promise<T>): Promise<T> {
    if (this.#waiting >= maxWaitingCalls) return Promise.reject(this.#options.busy(this.#waiting));
    return this.#call(action, 1);
  }

  /** Like `run`, but never refuses. For callers that make one call at a time, such as the writer of a log. */
  runEssential<T>(action: () => Promise<T>): Promise<T> {
    return this.#call(action, 1);
  }

  /** Like `runEssential`, but passes the calls that wait. A writer would otherwise wait for all reads at each of its steps. */
  runFirst<T>(action: () => Promise<T>): Promise<T> {
    return this.#call(action, 1, { isFirst: true });
  }

  /** Runs a call at once, and only watches it for a stall. For calls whose threads are limited elsewhere. */
  watch<T>(action: () => Promise<T>): Promise<T> {
    return this.#call(action, 0);
  }

  /** Rejects all running, waiting and later calls. The running ones go on in the kernel; see `idle`. */
  fail(error: Error): void {
    this.#failure ??= error;
    for (const call of this.#running.values()) call.reject(this.#failure);
    for (let call = this.#take(); call !== undefined; call = this.#take()) call.reject(this.#failure);
  }

  /** Resolves when every call has returned, also those that were rejected. On a disk that hangs, that may be never. */
  async idle(): Promise<void> {
    if (this.#running.size > 0) await (this.#idle ??= Promise.withResolvers()).promise;
  }

  /** Resolves as soon as a call has been running for longer than the stall timeout. */
  async hanging(): Promise<void> {
    if (!this.#isHanging()) await (this.#hanging ??= Promise.withResolvers()).promise;
  }

  #call<T>(action: () => Promise<T>, threads: 0 | 1, { isFirst = false } = {}): Promise<T> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    const { promise, resolve, reject } = Promise.withResolvers<T>();
    const run = async (): Promise<void> => {
      this.#began(call, threads);
      try {
        resolve(await action());
      } catch (error) {
        reject(error);
      }
      this.#ended(call, threads);
    };
    const call: Call = { id: ++this.#lastId, start: () => void run(), reject, startTick: 0, next: undefined };
    if (threads === 0 || this.#threads < maxRunningCalls) call.start();
    else this.#add(call, isFirst);
    return promise;
  }

  #began(call: Call, threads: number): void {
    call.startTick = this.#ticks;
    this.#running.set(call.id, call);
    this.#threads += threads;
    const { stall } = this.#options;
    if (stall === undefined) return;
    this.#timer ??= setInterval(() => this.#tick(stall.error), stall.timeoutMs / ticksPerTimeout).unref();
  }

  #ended(call: Call, threads: number): void {
    this.#running.delete(call.id);
    this.#threads -= threads;
    if (threads > 0) this.#take()?.start();
    if (this.#running.size > 0) return;
    this.#idle?.resolve(undefined);
    this.#idle = undefined;
  }

  #add(call: Call, isFirst: boolean): void {
    const before = isFirst ? this.#lastOfFirst : this.#last;
    call.next = before === undefined ? this.#first : before.next;
    if (before === undefined) this.#first = call;
    else before.next = call;
    if (call.next === undefined) this.#last = call;
    if (isFirst) this.#lastOfFirst = call;
    this.#waiting += 1;
  }

  #take(): Call | undefined {
    const call = this.#first;
    if (call === undefined) return undefined;
    this.#first = call.next;
    call.next = undefined;
    if (this.#first === undefined) this.#last = undefined;
    if (this.#lastOfFirst === call) this.#lastOfFirst = undefined;
    this.#waiting -= 1;
    return call;
  }

  #tick(error: () => Error): void {
    const [oldest] = this.#running.values();
    // Reading the pace takes time, so it is read only for a call that has lasted a whole tick.
    this.#ticks += oldest !== undefined && oldest.startTick < this.#ticks ? processPace() : 1;
    if (this.#running.size === 0) {
      clearInterval(this.#timer);
      this.#timer = undefined;
    } else if (this.#isHanging()) {
      this.fail(error());
      this.#hanging?.resolve(undefined);
      this.#hanging = undefined;
    }
  }

  #isHanging(): boolean {
    const [oldest] = this.#running.values();
    return oldest !== undefined && this.#ticks - oldest.startTick > ticksPerTimeout;
  }
}
