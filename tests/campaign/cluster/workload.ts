import { given } from '../../../base/given.ts';
import { createHash } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Random } from '../../sim/random.ts';
import type { Minimum, OperationCounts } from '../operation_counts.ts';
import { absent, contentOf, isContent, type Value } from './content.ts';
import type { Fleet } from './fleet.ts';
import type { S3Answer, S3Caller } from '../../harness/s3_caller.ts';

const MiB = 1024 * 1024;
export const bucket = 'campaign';
const keysPerWorker = 40;
const hotKeys = 3;

/** The successes that a campaign needs. A machine with two busy cores reaches several times as many. */
export const minimums: readonly Minimum[] = [
  { kind: 'PUT', perMinute: 3, share: 0.5 },
  { kind: 'GET', perMinute: 3, share: 0.5 },
  { kind: 'DELETE', perMinute: 0.2, share: 0.3 },
  { kind: 'multipart upload', perMinute: 0.2, share: 0.3 },
];

export interface WorkloadOptions {
  readonly fleet: Pick<Fleet, 'runningGateways'> & { caller(node: number): Pick<S3Caller, 'call'> };
  readonly operations: OperationCounts;
  readonly random: Random;
  readonly workers: number;
  readonly callsPerSecond: number;
  readonly log: (entry: object) => void;
  readonly onViolation: (what: string) => void;
}

/** A key that only one worker writes, so its possible values are known. */
interface OwnedKey {
  readonly key: string;
  possible: Value[];
  /**
   * Set if the outcome of a write is unknown. A late request may still change the object, so nothing more is written.
   */
  frozen: boolean;
}

/** A write to a key that all workers write. */
interface SharedWrite {
  readonly value: Value;
  readonly startMs: number;
  /** Undefined if the outcome is unknown. */
  endMs: number | undefined;
}

type Outcome = 'done' | 'refused' | 'unknown';
const outcomes = { done: 'succeeded', refused: 'failed', unknown: 'unknown' } as const;

/** Writes and reads objects with known content through all gateways, and checks each against its possible values. */
export class Workload {
  readonly #options: WorkloadOptions;
  readonly #owned: OwnedKey[] = [];
  /** The keys that each worker uses at present. */
  readonly #keysOf: OwnedKey[][];
  readonly #shared = new Map<string, SharedWrite[]>();
  readonly counts = { calls: 0, verified: 0, wroteBytes: 0, readsOfMoved: 0 };
  readonly #steps: (() => Promise<void>)[] = [];
  #stopping = false;
  #running: Promise<unknown> = Promise.resolve();
  #sequence = 0;
  #nextCallMs = 0;

  constructor(options: WorkloadOptions) {
    this.#options = options;
    this.#keysOf = Array.from({ length: options.workers }, (_, worker) =>
      Array.from({ length: keysPerWorker }, (_, i) => this.#newKey(`w${worker}/k${i}`)),
    );
  }

  /** Adds a worker that repeats a step. It starts, pauses and stops with the others. */
  addWorker(step: () => Promise<void>): void {
    this.#steps.push(step);
  }

  start(): void {
    this.#stopping = false;
    const repeat = async (step: () => Promise<void>): Promise<void> => {
      while (!this.#stopping) await step();
    };
    this.#running = Promise.all([
      ...this.#keysOf.map((mine) => this.#work(mine)),
      ...this.#steps.map(repeat),
    ]);
  }

  async stop(): Promise<void> {
    this.#stopping = true;
    await this.#running;
  }

  /** Has a lifecycle rule move the objects of the first two workers to another erasure code, as soon as they are written. */
  async addTransitions(): Promise<void> {
    const transition = '<Transition><Days>0</Days><StorageClass>STANDARD_IA</StorageClass></Transition>';
    const rules = ['w0/', 'w1/'].map(
      (prefix) => `<Rule><Prefix>${prefix}</Prefix><Status>Enabled</Status>${transition}</Rule>`,
    );
    const body = Buffer.from(`<LifecycleConfiguration>${rules.join('')}</LifecycleConfiguration>`);
    const headers = { 'content-md5': createHash('md5').update(body).digest('base64') };
    const answer = await this.#surely('PUT', `/${bucket}?lifecycle`, { body, headers });
    if (answer.status !== 200) throw new Error(`the lifecycle rules were refused: ${describe(answer)}`);
  }

  /** Runs an action while no request of a worker is under way. */
  async paused(action: () => Promise<void>): Promise<void> {
    await this.stop();
    await action();
    this.start();
  }

  /**
   * Writes a small object that no worker overwrites, so that later faults meet what was written during this one.
   * @returns whether the write was acknowledged
   */
  async writeLasting(random: Random): Promise<boolean> {
    const owned = this.#newKey(`lasting/${this.#owned.length}`);
    const value = this.#value(owned.key, 1 + random.below(50_000));
    const outcome = await this.#change(random, { method: 'PUT', path: `/${bucket}/${owned.key}`, value });
    record(owned, { value, outcome });
    return outcome === 'done';
  }

  /**
   * Reads and checks every key that has one writer. Call it only while no worker runs.
   * @param when the moment, for messages
   * @throws if a key can't be read
   */
  async verifyOwned(when: string): Promise<void> {
    await this.#forEach(this.#owned, async (owned) => {
      const answer = await this.#readSurely(owned.key);
      if (!fits(answer, owned.possible)) {
        this.#options.onViolation(
          `${when} ${owned.key} holds ${describe(answer)}, not ${names(owned.possible)}`,
        );
      }
      this.counts.verified += 1;
    });
  }

  /**
   * Reads every key through some gateway and checks it. Call it only after all writes have ended and while all nodes
   * are up.
   */
  async verify(): Promise<void> {
    const { onViolation, fleet } = this.#options;
    await this.verifyOwned('at the end');
    for (const [key, writes] of this.#shared) {
      const answers = await Promise.all(fleet.runningGateways.map((node) => this.#readSurely(key, node)));
      const possible = lastOf(writes);
      const [first] = answers;
      if (first !== undefined && !fits(first, possible)) {
        onViolation(`at the end ${key} holds ${describe(first)}, not one of ${names(possible)}`);
      }
      // The body of an error contains a request id, so only the bodies of objects can be compared.
      const said = answers.map((answer) => (answer.status === 200 ? describe(answer) : `${answer.status}`));
      if (new Set(said).size > 1) onViolation(`gateways disagree about ${key}: ${said.join(', ')}`);
      this.counts.verified += 1;
    }
    await this.#verifyListing();
  }

  /** Deletes all objects and uploads. Afterwards, no node may have any shards. */
  async removeAll(): Promise<void> {
    const uploads = await this.#surely('GET', `/${bucket}?uploads`);
    const pattern = /<Key>([^<]*)<\/Key><UploadId>([^<]*)<\/UploadId>/g;
    for (const [, key, id] of uploads.body.toString().matchAll(pattern)) {
      await this.#surely('DELETE', `/${bucket}/${key ?? ''}?uploadId=${id ?? ''}`);
    }
    await this.#forEach(await this.#list(), async (key) => {
      await this.#surely('DELETE', `/${bucket}/${key}`);
    });
    const left = await this.#list();
    if (left.length > 0) this.#options.onViolation(`${left.length} keys are left after all were deleted`);
  }

  /** Runs an action for every item, as many at once as there are workers. */
  async #forEach<Item>(items: readonly Item[], action: (item: Item) => Promise<void>): Promise<void> {
    const waiting = [...items];
    await Promise.all(
      Array.from({ length: this.#options.workers }, async () => {
        for (let item = waiting.shift(); item !== undefined; item = waiting.shift()) await action(item);
      }),
    );
  }

  #newKey(key: string): OwnedKey {
    const owned = { key, possible: [absent], frozen: false };
    this.#owned.push(owned);
    return owned;
  }

  async #work(mine: OwnedKey[]): Promise<void> {
    const random = this.#options.random.fork();
    while (!this.#stopping) {
      await this.#pace();
      let owned = random.pick(mine);
      try {
        if (random.chance(0.08)) await this.#writeShared(random);
        else if (random.chance(0.45)) await this.#read(random, owned);
        else {
          if (owned.frozen) {
            // Replaces this key by a new one. The old one is checked at the end.
            const next = this.#newKey(`${owned.key}.`);
            mine[mine.indexOf(owned)] = next;
            owned = next;
          }
          await this.#write(random, owned);
        }
      } catch (error) {
        this.#options.onViolation(`a worker failed: ${String(error)}`);
        return;
      }
    }
  }

  async #pace(): Promise<void> {
    const nowMs = performance.now();
    this.#nextCallMs = Math.max(this.#nextCallMs, nowMs - 1000) + 1000 / this.#options.callsPerSecond;
    if (this.#nextCallMs > nowMs) await sleep(this.#nextCallMs - nowMs);
  }

  async #write(random: Random, owned: OwnedKey): Promise<void> {
    const [current = absent] = owned.possible;
    const isThere = current.name !== undefined;
    const kind = random.below(100);
    let outcome: Outcome;
    let next: Value;
    if (kind < 20 && isThere) {
      next = absent;
      outcome = await this.#change(random, { method: 'DELETE', path: `/${bucket}/${owned.key}` });
    } else if (kind < 24) {
      next = this.#value(owned.key, 5 * MiB + random.below(MiB));
      outcome = await this.#multipart(random, { key: owned.key, value: next });
    } else {
      next = this.#value(owned.key, sizeOf(random));
      const condition = conditionOf(kind, { current, random });
      outcome = await this.#change(random, {
        method: 'PUT',
        path: `/${bucket}/${owned.key}`,
        value: next,
        ...condition,
      });
      if (condition?.mustFail === true) {
        if (outcome === 'done') this.#options.onViolation(`a put of ${owned.key} ignored its condition`);
        if (outcome === 'refused') return;
      }
    }
    record(owned, { value: next, outcome });
  }

  async #writeShared(random: Random): Promise<void> {
    const key = `hot/${random.below(hotKeys)}`;
    const writes = this.#shared.get(key) ?? [];
    this.#shared.set(key, writes);
    const isDelete = random.chance(0.15);
    const value = isDelete ? absent : this.#value(key, 1 + random.below(50_000));
    const write: SharedWrite = { value, startMs: performance.now(), endMs: undefined };
    writes.push(write);
    const outcome = await this.#change(random, {
      method: isDelete ? 'DELETE' : 'PUT',
      path: `/${bucket}/${key}`,
      ...(isDelete ? {} : { value }),
    });
    if (outcome === 'refused') writes.splice(writes.indexOf(write), 1);
    else if (outcome === 'done') write.endMs = performance.now();
    // A write with an unknown outcome may be applied at any time, so it stays possible. Outdated writes are removed.
    const kept = lastOf(writes);
    for (const old of [...writes]) {
      const running = old.endMs === undefined;
      if (!running && !kept.includes(old.value)) writes.splice(writes.indexOf(old), 1);
    }
  }

  async #read(random: Random, owned: OwnedKey): Promise<void> {
    // If a request may still change the object, several values are possible.
    const possible = [...owned.possible];
    const isRange = random.chance(0.2);
    const answer = await this.#try(random, {
      method: 'GET',
      path: `/${bucket}/${owned.key}`,
      ...(isRange ? { headers: { range: 'bytes=10-99' } } : {}),
    });
    const hasFailed = answer === undefined || answer.status >= 500;
    this.#options.operations.add('GET', hasFailed ? 'failed' : 'succeeded');
    if (hasFailed) return;
    const right =
      isRange && answer.status === 206
        ? possible.some((value) => isRangeOf(value, answer.body))
        : answer.status === 416
          ? possible.some((value) => value.sizeBytes <= 10)
          : fits(answer, possible);
    if (!right) {
      this.#options.onViolation(`${owned.key} read as ${describe(answer)}, not ${names(possible)}`);
    }
  }

  async #multipart(
    random: Random,
    upload: { readonly key: string; readonly value: Value },
  ): Promise<Outcome> {
    const { operations } = this.#options;
    const { outcome, isAborted } = await this.#upload(random, upload);
    // An upload that was aborted on purpose says nothing about the cluster.
    if (!isAborted) operations.add('multipart upload', outcomes[outcome]);
    return outcome;
  }

  async #upload(
    random: Random,
    upload: { readonly key: string; readonly value: Value },
  ): Promise<{ readonly outcome: Outcome; readonly isAborted?: boolean }> {
    const path = `/${bucket}/${upload.key}`;
    const begun = await this.#try(random, { method: 'POST', path: `${path}?uploads` });
    const id = /<UploadId>([^<]+)</.exec(begun?.body.toString() ?? '')?.[1];
    if (begun?.status !== 200 || id === undefined) return { outcome: 'refused' };
    const { name = '', sizeBytes } = upload.value;
    const content = contentOf(name, sizeBytes);
    const etags: string[] = [];
    for (const [i, part] of [content.subarray(0, 5 * MiB), content.subarray(5 * MiB)].entries()) {
      const answer = await this.#try(random, {
        method: 'PUT',
        path: `${path}?partNumber=${i + 1}&uploadId=${id}`,
        body: part,
      });
      // The upload is abandoned or aborted. In both cases its parts must be freed later.
      if (answer?.status !== 200) {
        if (random.chance(0.5)) await this.#try(random, { method: 'DELETE', path: `${path}?uploadId=${id}` });
        return { outcome: 'refused' };
      }
      etags.push(String(answer.headers['etag']));
    }
    if (random.chance(0.2)) {
      await this.#try(random, { method: 'DELETE', path: `${path}?uploadId=${id}` });
      return { outcome: 'refused', isAborted: true };
    }
    const parts = etags.map(
      (etag, i) => `<Part><PartNumber>${i + 1}</PartNumber><ETag>${etag}</ETag></Part>`,
    );
    const body = Buffer.from(`<CompleteMultipartUpload>${parts.join('')}</CompleteMultipartUpload>`);
    const answer = await this.#try(random, { method: 'POST', path: `${path}?uploadId=${id}`, body });
    if (answer === undefined || answer.status >= 500) return { outcome: 'unknown' };
    if (answer.status !== 200) return { outcome: 'refused' };
    return { outcome: answer.body.includes('<Error>') ? 'unknown' : 'done' };
  }

  async #change(
    random: Random,
    change: {
      readonly method: 'PUT' | 'DELETE';
      readonly path: string;
      readonly value?: Value;
      readonly headers?: Record<string, string>;
      /** Whether the headers have a condition that isn't met. */
      readonly mustFail?: boolean;
    },
  ): Promise<Outcome> {
    const { method, path, value, headers, mustFail = false } = change;
    const { operations } = this.#options;
    const kind = headers === undefined ? method : `${method} with a condition`;
    const body = value?.name === undefined ? undefined : contentOf(value.name, value.sizeBytes);
    const answer = await this.#try(random, {
      method,
      path,
      ...given({ body, headers }),
    });
    this.counts.wroteBytes += body?.byteLength ?? 0;
    if (answer === undefined || answer.status >= 500) {
      operations.add(kind, 'unknown');
      return 'unknown';
    }
    if (answer.status < 300) {
      operations.add(kind, 'succeeded');
      if (body !== undefined) {
        const etag = `"${createHash('md5').update(body).digest('hex')}"`;
        if (answer.headers['etag'] !== etag)
          this.#options.onViolation(`${path} got ETag ${String(answer.headers['etag'])}, not ${etag}`);
      }
      return 'done';
    }
    // Refusing a put because of its condition is what the cluster should do.
    operations.add(kind, mustFail ? 'succeeded' : 'failed');
    return 'refused';
  }

  /** Sends a request. Returns undefined if the answer is missing or incomplete. */
  async #try(
    random: Random,
    call: {
      readonly method: 'GET' | 'PUT' | 'POST' | 'DELETE';
      readonly path: string;
      readonly body?: Buffer;
      readonly headers?: Record<string, string>;
    },
    wanted?: number,
  ): Promise<S3Answer | undefined> {
    const { fleet, log } = this.#options;
    const node = wanted ?? (await this.#anyNode(random));
    this.counts.calls += 1;
    const startMs = performance.now();
    const entry = {
      at: new Date().toISOString(),
      node,
      call: `${call.method} ${call.path}`,
      bytes: call.body?.byteLength,
    };
    try {
      const answer = await fleet.caller(node).call(call);
      if (answer.headers['x-amz-storage-class'] === 'STANDARD_IA') this.counts.readsOfMoved += 1;
      log({ ...entry, ms: Math.round(performance.now() - startMs), status: answer.status });
      return answer;
    } catch (error) {
      log({ ...entry, ms: Math.round(performance.now() - startMs), error: String(error) });
      return undefined;
    }
  }

  async #anyNode(random: Random): Promise<number> {
    for (;;) {
      const running = this.#options.fleet.runningGateways;
      if (running.length > 0) return random.pick(running);
      await sleep(200);
    }
  }

  async #verifyListing(): Promise<void> {
    const listed = new Set(await this.#list());
    for (const { key, possible } of this.#owned) {
      const mayBe = possible.some((value) => value.name !== undefined);
      const mayNotBe = possible.some((value) => value.name === undefined);
      if (listed.has(key) ? !mayBe : !mayNotBe) {
        this.#options.onViolation(`the listing ${listed.has(key) ? 'has' : 'lacks'} ${key}`);
      }
    }
  }

  async #list(): Promise<string[]> {
    const found: string[] = [];
    let token = '';
    do {
      const page = await this.#surely('GET', `/${bucket}?list-type=2&max-keys=300${token}`);
      const text = page.body.toString();
      for (const [, key] of text.matchAll(/<Key>([^<]*)<\/Key>/g)) found.push(key ?? '');
      const next = /<NextContinuationToken>([^<]*)</.exec(text)?.[1];
      token = next === undefined ? '' : `&continuation-token=${encodeURIComponent(next)}`;
    } while (token !== '');
    return found;
  }

  async #readSurely(key: string, node?: number): Promise<S3Answer> {
    return this.#surely('GET', `/${bucket}/${key}`, { node });
  }

  /**
   * Repeats a request until any gateway answers.
   * @throws if none answers for a long time
   */
  async #surely(
    method: 'GET' | 'PUT' | 'DELETE',
    path: string,
    { node, ...content }: { node?: number | undefined; body?: Buffer; headers?: Record<string, string> } = {},
  ): Promise<S3Answer> {
    let last = 'nothing';
    for (let attempt = 0; attempt < 40; attempt += 1) {
      const answer = await this.#try(this.#options.random, { method, path, ...content }, node);
      if (answer !== undefined && answer.status < 500) return answer;
      last = answer === undefined ? 'no answer' : describe(answer);
      await sleep(1000);
    }
    throw new Error(`${method} ${path} fails although enough nodes are up: ${last}`);
  }

  #value(key: string, sizeBytes: number): Value {
    this.#sequence += 1;
    return { name: `${key} #${this.#sequence}`, sizeBytes };
  }
}

/** Notes what a key may hold after a write. */
function record(owned: OwnedKey, write: { readonly value: Value; readonly outcome: Outcome }): void {
  if (write.outcome === 'done') owned.possible = [write.value];
  else if (write.outcome === 'unknown') {
    owned.possible = [...owned.possible, write.value];
    owned.frozen = true;
  }
}

/** Returns a random size. Most objects are small, some have many stripes. */
function sizeOf(random: Random): number {
  const kind = random.below(100);
  if (kind < 5) return 0;
  if (kind < 60) return 1 + random.below(20_000);
  if (kind < 95) return 1 + random.below(400_000);
  return 1 + random.below(4 * MiB);
}

/** Makes some puts conditional, on the present object or on its absence. */
function conditionOf(
  kind: number,
  of: { readonly current: Value; readonly random: Random },
): { readonly headers: Record<string, string>; readonly mustFail: boolean } | undefined {
  const { current, random } = of;
  if (kind < 34) return { headers: { 'if-none-match': '*' }, mustFail: current.name !== undefined };
  if (kind >= 44 || current.name === undefined) return undefined;
  const right = random.chance(0.6);
  const content = contentOf(current.name, current.sizeBytes);
  // The ETag of a multipart object differs from this. Then the condition fails, and with it the put.
  const etag = createHash('md5')
    .update(right ? content : 'another')
    .digest('hex');
  return { headers: { 'if-match': `"${etag}"` }, mustFail: !right };
}

/** Returns the values that are possible after all writes have ended. */
function lastOf(writes: readonly SharedWrite[]): Value[] {
  const lastStartMs = Math.max(
    -1,
    ...writes.filter((write) => write.endMs !== undefined).map((write) => write.startMs),
  );
  const possible = writes.filter((write) => write.endMs === undefined || write.endMs >= lastStartMs);
  return possible.length === 0 || lastStartMs < 0
    ? [absent, ...possible.map((write) => write.value)]
    : possible.map((write) => write.value);
}

function fits(answer: S3Answer, possible: readonly Value[]): boolean {
  if (answer.status === 404) return possible.some((value) => value.name === undefined);
  return answer.status === 200 && possible.some((value) => isContent(value, answer.body));
}

function isRangeOf(value: Value, body: Buffer): boolean {
  if (value.name === undefined) return false;
  return contentOf(value.name, value.sizeBytes).subarray(10, 100).equals(body);
}

function describe(answer: S3Answer): string {
  const sha256 = createHash('sha256').update(answer.body).digest('hex').slice(0, 12);
  return `${answer.status} with ${answer.body.byteLength} bytes (${sha256})`;
}

function names(values: readonly Value[]): string {
  return values
    .map((value) => (value.name === undefined ? 'nothing' : `${value.name} of ${value.sizeBytes}`))
    .join(' or ');
}
