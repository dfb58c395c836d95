import { randomBytes } from 'node:crypto';
import { Agent, request, type IncomingMessage } from 'node:http';
import { text } from 'node:stream/consumers';
import { mapConcurrently } from '../../../base/async/concurrently.ts';
import { signedHeaders } from '../../../s3/client/signing.ts';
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

interface Call {
  readonly method: 'GET' | 'HEAD' | 'PUT' | 'DELETE';
  /** Path with query. */
  readonly path: string;
  readonly body?: Buffer;
}

/** Reads a successful answer to its end, and returns whether it is the right one. */
type Check = (answer: IncomingMessage) => Promise<boolean>;

/** Sends requests over plain HTTP, checks their answers, and counts those that fail. It repeats none of them. */
export class Client implements Disposable {
  /** The reason of each failure so far, such as `GET answered 503 SlowDown`. */
  readonly failures: string[] = [];
  readonly #agent = new Agent({ keepAlive: true, timeout: timeoutMs });

  put(series: Series, i: number): Promise<boolean> {
    return this.send({ method: 'PUT', path: pathOf(series, i), body: bodyOf(series, i) });
  }

  get(series: Series, i: number): Promise<boolean> {
    return this.send({ method: 'GET', path: pathOf(series, i) }, (answer) =>
      hasBytes(answer, bodyOf(series, i)),
    );
  }

  delete(series: Series, i: number): Promise<boolean> {
    return this.send({ method: 'DELETE', path: pathOf(series, i) });
  }

  /** Stores the first objects of a series. Large ones go eight at once, so that their blocks alternate as under load. */
  async fill(series: Series, count: number): Promise<void> {
    await mapConcurrently(range(count), series.sizeBytes >= mib ? 8 : 32, (i) => this.put(series, i));
  }

  /** Returns whether the request succeeds with the right answer. */
  async send(call: Call, isRight: Check = async (answer) => (await text(answer)) === ''): Promise<boolean> {
    const failure = await this.#request(call)
      .then(async (answer) => {
        if ((answer.statusCode ?? NaN) < 300)
          return (await isRight(answer)) ? undefined : 'got a wrong answer';
        const [, code = '', message = ''] =
          /<Code>(\w+)<\/Code><Message>([^<]*)/.exec(await text(answer)) ?? [];
        return `answered ${answer.statusCode} ${code}: ${message}`;
      })
      .catch((error: unknown) => `failed with ${String(error)}`);
    if (failure !== undefined) this.failures.push(`${call.method} ${failure}`);
    return failure === undefined;
  }

  /** Creates the bucket, and returns whether it is there. A store that still starts may refuse, which is no failure. */
  async hasBucket(): Promise<boolean> {
    const answer = await this.#request({ method: 'PUT', path: `/${bucket}` }).catch(() => undefined);
    answer?.resume();
    return answer?.statusCode === 200 || answer?.statusCode === 409;
  }

  /** Closes the connections. Later requests open new ones. */
  [Symbol.dispose](): void {
    this.#agent.destroy();
  }

  #request({ method, path, body }: Call): Promise<IncomingMessage> {
    const headers = signedHeaders(
      { method, target: path, headers: { host: `${address.host}:${address.port}` } },
      { credential: testKeys, region: testRegion, nowMs: Date.now() },
    );
    const options = {
      ...address,
      method,
      path,
      headers,
      agent: this.#agent,
      signal: AbortSignal.timeout(timeoutMs),
    };
    return new Promise((resolve, reject) => request(options, resolve).on('error', reject).end(body));
  }
}

/** Returns the multiples of `step` below `end`. */
export function range(end: number, step = 1): number[] {
  return Array.from({ length: Math.ceil(end / step) }, (_, at) => at * step);
}

/** Compares the body while it arrives. To collect 32 MiB first would take about as long as the disks need for them. */
async function hasBytes(answer: IncomingMessage, expected: Buffer): Promise<boolean> {
  let offset = 0;
  for await (const chunk of answer as AsyncIterable<Buffer>) {
    if (!chunk.equals(expected.subarray(offset, offset + chunk.length))) return false;
    offset += chunk.length;
  }
  return offset === expected.length;
}

function pathOf({ name }: Series, i: number): string {
  return `/${bucket}/${name}/${i}`;
}

function bodyOf({ sizeBytes }: Series, i: number): Buffer {
  return noise.subarray(i % mib).subarray(0, sizeBytes);
}
