/**
 * Many clients at once, some slow and some that hang up, while the server reuses its memory and poisons what it frees.
 * Every byte that arrives is compared. `S3D_TEST_SEED` chooses other calls.
 */
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import type { ClientRequest, IncomingMessage } from 'node:http';
import { Agent, request } from 'node:https';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import aws4 from 'aws4';
import { expect, onTestFinished, test } from 'vitest';
import { patternOf } from '../../contract/requests.ts';
import { testSeed } from '../../fuzz/seed.ts';
import { ServerProcess } from '../../harness/server_process.ts';
import { testKeys, testRegion, writeTestConfig } from '../../harness/test_config.ts';
import { Random } from '../../sim/random.ts';

const kib = 1024;
/** Around an inline object, a pooled buffer, a block, a stripe, and the most that a write keeps for a second attempt. */
const sizes = [4, 32, 96, 256, 256, 768, 768, 1536, 4096, 10_000].map((size) => size * kib);
const buckets = ['plain', 'compressed'];
const clients = 8;
const callsPerClient = 20;
const extra = `[objects]\ninline = "4KiB"\n[cache]\nsize = "12MiB"\nmax_entry_size = "1MiB"
[[compression.rules]]\nbucket = "compressed"\nalgorithm = "snappy"`;

type Headers = Record<string, string>;
type Send = (method: string, path: string, headers?: Headers) => ClientRequest;

interface StoredObject {
  readonly path: string;
  readonly content: Buffer;
  /** The customer's key, if the object is encrypted. */
  readonly key: Buffer | undefined;
}

function keyHeaders({ key }: StoredObject, prefix = 'x-amz'): Headers {
  if (key === undefined) return {};
  const name = `${prefix}-server-side-encryption-customer`;
  return {
    [`${name}-algorithm`]: 'AES256',
    [`${name}-key`]: key.toString('base64'),
    [`${name}-key-md5`]: createHash('md5').update(key).digest('base64'),
  };
}

async function answerOf(outgoing: ClientRequest): Promise<IncomingMessage> {
  const [answer] = (await once(outgoing.end(), 'response')) as [IncomingMessage];
  if (answer.statusCode! >= 300)
    throw new Error(`${outgoing.method} ${outgoing.path}: ${await text(answer)}`);
  return answer;
}

/** Has its own objects and random numbers, so that its calls don't depend on the timing. */
class Client {
  readonly #send: Send;
  readonly #random: Random;
  readonly #objects: StoredObject[] = [];

  constructor(send: Send, random: Random) {
    this.#send = send;
    this.#random = random;
  }

  async run(): Promise<void> {
    const random = this.#random;
    await this.#put(this.#newObject());
    for (let call = 0; call < callsPerClient; call++) {
      const object = random.pick(this.#objects);
      const { length } = object.content;
      const from = random.below(length);
      await random.pick([
        () => this.#put(this.#newObject()),
        () => this.#abortPut({ ...this.#newObject(), path: object.path }),
        () => this.#copy(object),
        () => this.#get(object),
        () => this.#get(object, { from, to: random.between(from + 1, length) }),
        () => this.#get(object, { abortAt: from }),
      ])();
    }
    for (const object of this.#objects) await this.#get(object);
  }

  #newObject(): StoredObject {
    const random = this.#random;
    const seed = random.below(2 ** 31);
    const content = patternOf(random.pick(sizes) + random.pick([0, 0, -1, 1, 1234]), seed);
    // Only some frames can be compressed.
    content.fill(`${seed};`, 0, random.below(content.length));
    const key = random.chance(0.4) ? patternOf(32, seed) : undefined;
    return { path: `/${random.pick(buckets)}/${seed}`, content, key };
  }

  async #upload(object: StoredObject, endAt: number): Promise<ClientRequest> {
    const { path, content } = object;
    const outgoing = this.#send('PUT', path, {
      ...keyHeaders(object),
      'content-length': String(content.length),
      'content-md5': createHash('md5').update(content).digest('base64'),
    });
    const isSlow = this.#random.chance(0.3);
    for (let at = 0; at < endAt;) {
      const piece = content.subarray(at, Math.min(endAt, at + this.#random.around(content.length / 8)));
      await new Promise((resolve) => outgoing.write(piece, resolve));
      at += piece.length;
      if (isSlow) await sleep(20);
    }
    return outgoing;
  }

  async #put(object: StoredObject): Promise<void> {
    const outgoing = await this.#upload(object, object.content.length - 1);
    outgoing.write(object.content.subarray(-1));
    await text(await answerOf(outgoing));
    this.#objects.push(object);
  }

  async #abortPut(object: StoredObject): Promise<void> {
    const outgoing = await this.#upload(object, this.#random.between(1, object.content.length - 1));
    await once(outgoing.destroy(), 'error');
  }

  async #copy(source: StoredObject): Promise<void> {
    const copy = { ...this.#newObject(), content: source.content };
    const headers = {
      ...keyHeaders(copy),
      ...keyHeaders(source, 'x-amz-copy-source'),
      'x-amz-copy-source': source.path,
    };
    expect(await text(await answerOf(this.#send('PUT', copy.path, headers)))).toContain('<ETag>');
    this.#objects.push(copy);
  }

  async #get(
    object: StoredObject,
    { from = 0, to = object.content.length, abortAt = Infinity } = {},
  ): Promise<void> {
    const { path, content } = object;
    const range = to - from === content.length ? {} : { range: `bytes=${from}-${to - 1}` };
    const answer = await answerOf(this.#send('GET', path, { ...keyHeaders(object), ...range }));
    let pauseAt = this.#random.chance(0.3) ? from : Infinity;
    let at = from;
    for await (const chunk of answer as AsyncIterable<Buffer>) {
      if (!chunk.equals(content.subarray(at, at + chunk.length)))
        expect.fail(`${path}: wrong bytes after ${at}`);
      at += chunk.length;
      if (at > abortAt) return;
      if (at < pauseAt) continue;
      pauseAt = at + content.length / 4;
      await sleep(50);
    }
    expect(at, path).toBe(to);
  }
}

test.each([
  { backend: 'distributed', gateways: 1 },
  { backend: 'distributed', gateways: 3 },
  { backend: 'filesystem', gateways: 1 },
  { backend: 'filesystem', gateways: 3 },
])('$backend backend, gateways = $gateways: every byte is right', async ({ backend, gateways }) => {
  const parts = backend === 'distributed' ? { nodes: 5, databases: 1 } : { nodes: 0, databases: 0 };
  const config = await writeTestConfig({ ...parts, top: `gateways = ${gateways}`, extra });
  onTestFinished(() => config.remove());
  const logFile = join(config.directory, 'log');
  const args = ['-backend', backend, '-config', config.file];
  const server = await ServerProcess.start({ name: 's3d', args, logFile });
  onTestFinished(async () => expect((await server.kill('SIGTERM')).code).toBe(0));
  const agent = new Agent({ ca: await readFile(join(config.basePath, 'certs', 'ca.pem')), keepAlive: true });
  onTestFinished(() => agent.destroy());
  const send: Send = (method, path, more) => {
    const headers = { ...more, 'x-amz-content-sha256': 'UNSIGNED-PAYLOAD' };
    const target = { host: '127.0.0.1', port: config.port, service: 's3', region: testRegion };
    return request({ ...aws4.sign({ ...target, method, path, headers }, testKeys), agent });
  };
  for (const bucket of buckets) await text(await answerOf(send('PUT', `/${bucket}`)));

  const random = new Random(testSeed);
  await Promise.all(Array.from({ length: clients }, () => new Client(send, random.fork()).run()));
  // Parity would hide a single wrong shard from the clients.
  expect(
    (await readFile(logFile, 'utf8')).match(/"(msg|message)":"[^"]*(damaged|not read completely).*/g),
  ).toBeNull();
});
