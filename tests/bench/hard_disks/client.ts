import { randomBytes } from 'node:crypto';
import { mapConcurrently } from '../../../base/async/concurrently.ts';
import { S3Caller, type S3Answer } from '../../harness/s3_caller.ts';
import { testKeys, testRegion } from '../../harness/test_config.ts';

export const kib = 1024;
export const mib = 1024 * kib;
export const bucket = 'bucket';
/** The benchmark has a network namespace of its own, so the port is free. */
export const address = { host: '127.0.0.1', port: 9000 };

const timeoutMs = 120_000;
/** Each object is a window into these bytes that begins at its number. */
const noise = randomBytes(33 * mib);

/** Objects of one size, at most 32 MiB, with the keys `NAME/0`, `NAME/1` and so on. */
export interface Series {
  readonly name: string;
  readonly sizeBytes: number;
}

type Call = Parameters<S3Caller['call']>[0];

/** Sends requests over plain HTTP, checks their answers, and counts those that fail. It repeats none of them. */
export class Client implements Disposable {
  /** The reason of each failure so far, such as `GET answered 503 SlowDown`. */
  readonly failures: string[] = [];
  /** A caller has 32 connections. With two of them, reads never wait for the connections of uploads. */
  readonly #callers = { reads: connect(), writes: connect() };

  put(series: Series, i: number): Promise<boolean> {
    return this.send({ method: 'PUT', path: pathOf(series, i), body: bodyOf(series, i) });
  }

  get(series: Series, i: number): Promise<boolean> {
    return this.send({ method: 'GET', path: pathOf(series, i) }, ({ body }) =>
      body.equals(bodyOf(series, i)),
    );
  }

  delete(series: Series, i: number): Promise<boolean> {
    return this.send({ method: 'DELETE', path: pathOf(series, i) });
  }

  /** Stores the first objects of a series. Large ones go eight at once, so that their blocks alternate as under load. */
  async fill(series: Series, count: number): Promise<void> {
    await mapConcurrently(range(count), series.sizeBytes > mib ? 8 : 32, (i) => this.put(series, i));
  }

  /** Returns whether the request succeeds with the right answer. */
  async send(call: Call, isRight: (answer: S3Answer) => boolean = () => true): Promise<boolean> {
    const caller = call.method === 'PUT' ? this.#callers.writes : this.#callers.reads;
    const failure = await caller.call({ ...call, timeoutMs }).then(
      (answer) => {
        if (answer.status < 300) return isRight(answer) ? undefined : 'returned wrong bytes';
        const [, code = '', message = ''] =
          /<Code>(\w+)<\/Code><Message>([^<]*)/.exec(answer.body.toString()) ?? [];
        return `answered ${answer.status} ${code}: ${message}`;
      },
      (error: unknown) => `failed with ${String(error)}`,
    );
    if (failure !== undefined) this.failures.push(`${call.method} ${failure}`);
    return failure === undefined;
  }

  /** Creates the bucket, and returns whether it is there. A store that still starts may refuse, which is no failure. */
  async hasBucket(): Promise<boolean> {
    const answer = await this.#callers.writes
      .call({ method: 'PUT', path: `/${bucket}` })
      .catch(() => undefined);
    return answer?.status === 200 || answer?.status === 409;
  }

  /** Closes the connections. Later requests open new ones. */
  [Symbol.dispose](): void {
    for (const caller of Object.values(this.#callers)) caller.close();
  }
}

/** Returns the multiples of `step` below `end`. */
export function range(end: number, step = 1): number[] {
  return Array.from({ length: Math.ceil(end / step) }, (_, at) => at * step);
}

function connect(): S3Caller {
  return new S3Caller({ ...address, ...testKeys, region: testRegion, ca: undefined });
}

function pathOf({ name }: Series, i: number): string {
  return `/${bucket}/${name}/${i}`;
}

function bodyOf({ sizeBytes }: Series, i: number): Buffer {
  return noise.subarray(i % mib).subarray(0, sizeBytes);
}
