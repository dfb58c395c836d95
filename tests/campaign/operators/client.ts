import { createHash } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { S3Caller, type S3Answer } from '../../harness/s3_caller.ts';
import type { Random } from '../../sim/random.ts';
import { contentOf } from '../cluster/content.ts';
import { absent, Ledger } from './ledger.ts';
import type { Machine } from './machine.ts';
import type { Site } from './site.ts';
import type { Store } from './stores.ts';
import { Violation } from './violation.ts';

export const bucket = 'things';
/** Matches the keys of the ledger in a message. */
export const keyPattern = /\bthing-\d+/;

/** Returns the key of the ledger for one version. Clients read it, and delete it only if it is lost. */
export function versionKey(key: string, id: string): string {
  return `${key}?versionId=${id}`;
}

function isVersionKey(key: string): boolean {
  return key.includes('?');
}

/** The first two are stored in the metadata. */
const sizes = [100, 3000, 100, 3000, 20_000, 20_000, 200_000, 1_200_000];
const readers = 6;
const restMs = 150;
const timeoutMs = 6000;

type Call = Parameters<S3Caller['call']>[0];

type Stop = () => Promise<void>;

interface Write {
  readonly key?: string;
  /** Makes it a PUT. */
  readonly sizeBytes?: number;
  readonly through?: Machine;
}

/** Writes, overwrites, deletes and reads objects through any machine that runs, and lets the ledger judge each answer. */
export class Client implements AsyncDisposable {
  readonly ledger = new Ledger();
  readonly counts = { written: 0, read: 0, failed: 0 };
  /** Set while the disks that run can't know of writes after this time, although others do. */
  apartSinceMs: number | undefined;
  /** Why the last request failed. */
  lastFailure = '';
  readonly #site: Site;
  readonly #store: Store;
  readonly #random: Random;
  readonly #callers = new Map<Machine, S3Caller>();
  readonly #busy = new Set<string>();
  readonly #objections: string[] = [];
  /** The result of the last read of each key. */
  readonly #found = new Map<string, string>();
  #sequence = 0;
  #reading: Stop | undefined;
  #writing: Stop | undefined;

  constructor(scene: { readonly site: Site; readonly store: Store }, random: Random) {
    this.#site = scene.site;
    this.#store = scene.store;
    this.#random = random;
  }

  /** Returns undefined if there is no answer. */
  async call(call: Call, through?: Machine): Promise<S3Answer | undefined> {
    const { machines, first } = this.#site;
    const running = machines.filter(({ isRunning }) => isRunning);
    const machine = through ?? (running.length === 0 ? first : this.#random.pick(running));
    const options = { host: machine.address, region: 'us-east-1', ...this.#store.access };
    const caller = this.#callers.get(machine) ?? new S3Caller(options);
    this.#callers.set(machine, caller);
    const what = `${call.method} ${call.path} at ${machine.name}`;
    try {
      const answer = await caller.call({ timeoutMs, ...call });
      if (answer.status >= 400 && (answer.status !== 404 || call.method !== 'GET'))
        this.#fail(`${what}: ${answer.status} ${answer.body.toString()}`);
      return answer;
    } catch (error) {
      this.#fail(`${what}: ${String(error)}`);
      return undefined;
    }
  }

  /** Makes one change, by default a random one, and returns whether it was acknowledged. */
  async write({ key = this.#keyToWrite(), sizeBytes, through }: Write = {}): Promise<boolean> {
    const deletes =
      isVersionKey(key) ||
      (sizeBytes === undefined && this.ledger.keys.includes(key) && this.#random.chance(0.4));
    const body = deletes
      ? undefined
      : contentOf(`${this.#sequence++}`, sizeBytes ?? this.#random.pick(sizes));
    const value = body === undefined ? absent : digestOf(body);
    const path = `/${bucket}/${key}`;
    return this.#alone(key, async () => {
      this.ledger.begin(key, value);
      const call: Call = body === undefined ? { method: 'DELETE', path } : { method: 'PUT', path, body };
      const answer = await this.call(call, through);
      if (answer === undefined || answer.status >= 300) return false;
      this.ledger.acknowledge(key, value, performance.now());
      this.counts.written++;
      return true;
    });
  }

  /**
   * Reads the keys, and begins no further read after `limitMs`. Returns those without an answer.
   * @throws Violation if any answer so far was wrong
   */
  async read(keys: readonly string[], limitMs: number): Promise<string[]> {
    const endMs = performance.now() + limitMs;
    const waiting = this.#random.shuffled(keys);
    const failed: string[] = [];
    const work = async (): Promise<void> => {
      for (let key = waiting.pop(); key !== undefined; key = waiting.pop())
        if (performance.now() > endMs || !(await this.#read(key))) failed.push(key);
    };
    await Promise.all(Array.from({ length: readers }, work));
    this.assertRightAnswers();
    return failed;
  }

  /**
   * Compares a listing with the last reads. Call it when every key has been read since the last write.
   * @returns whether there was an answer
   * @throws Violation if they differ
   */
  async compareListing(): Promise<boolean> {
    const listed = new Set<string>();
    for (let after = '', isTruncated = true; isTruncated; after = [...listed].at(-1) ?? '') {
      const answer = await this.call({ method: 'GET', path: `/${bucket}?marker=${after}` });
      if (answer?.status !== 200) return false;
      for (const [, key = ''] of answer.body.toString().matchAll(/<Key>([^<]+)/g)) listed.add(key);
      isTruncated = answer.body.includes('<IsTruncated>true');
    }
    const wrong = [...new Set([...listed, ...this.#objectKeys])].filter(
      (key) => listed.has(key) === ((this.#found.get(key) ?? absent) === absent),
    );
    if (wrong.length > 0) throw new Violation(`the listing and the reads disagree on ${wrong.join(', ')}`);
    return true;
  }

  /** @throws Violation if any answer so far was wrong */
  assertRightAnswers(): void {
    const { length } = this.#objections;
    if (length > 0)
      throw new Violation(`${length} wrong answers: ${this.#objections.slice(0, 4).join('; ')}`);
  }

  /** Reads a few times a second from now on, whatever happens to the store. */
  startReading(): void {
    this.#reading = repeat(() => this.#read(this.#random.pick(this.ledger.keys)));
  }

  /** Writes a few times a second, until `stopLoad`. */
  startLoad(): void {
    this.#writing ??= repeat(() => this.write());
  }

  async stopLoad(): Promise<void> {
    await this.#writing?.();
    this.#writing = undefined;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const stopped = Promise.all([this.stopLoad(), this.#reading?.()]);
    for (const caller of this.#callers.values()) caller.close();
    await stopped;
  }

  #read(key: string): Promise<boolean> {
    return this.#alone(key, async () => {
      const { apartSinceMs } = this;
      const answer = await this.call({ method: 'GET', path: `/${bucket}/${key}` });
      if (answer?.status !== 200 && answer?.status !== 404) return false;
      const found = answer.status === 200 ? digestOf(answer.body) : absent;
      const objection =
        apartSinceMs === undefined
          ? this.ledger.observe(key, found, performance.now())
          : this.ledger.observeApart(key, found, apartSinceMs);
      if (objection !== undefined) this.#objections.push(objection);
      this.#found.set(key, found);
      this.counts.read++;
      return true;
    });
  }

  get #objectKeys(): string[] {
    return this.ledger.keys.filter((key) => !isVersionKey(key));
  }

  #keyToWrite(): string {
    const keys = this.#objectKeys;
    return keys.length > 5 && this.#random.chance(0.5)
      ? this.#random.pick(keys)
      : `thing-${this.#sequence++}`;
  }

  async #alone(key: string, work: () => Promise<boolean>): Promise<boolean> {
    while (this.#busy.has(key)) await sleep(10);
    this.#busy.add(key);
    try {
      return await work();
    } finally {
      this.#busy.delete(key);
    }
  }

  #fail(reason: string): void {
    this.counts.failed++;
    this.lastFailure = reason;
  }
}

function repeat(step: () => Promise<unknown>): Stop {
  const stop = new AbortController();
  const work = async (): Promise<void> => {
    while (!stop.signal.aborted) await step().then(() => sleep(restMs));
  };
  const ended = work();
  return () => {
    stop.abort();
    return ended;
  };
}

export function digestOf(body: Buffer): string {
  return `${createHash('sha256').update(body).digest('hex').slice(0, 16)}/${body.length}`;
}
