import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import type { ClientRequest, IncomingMessage } from 'node:http';
import { Agent, request } from 'node:https';
import { setTimeout as sleep } from 'node:timers/promises';
import aws4 from 'aws4';
import { otherKeys, testRegion } from '../../harness/test_config.ts';
import type { RunningStore } from '../peers/store.ts';

const bytesPerSecond = 16 * 1024;
/** Larger than the buffers of a connection, so that the server has to wait for its reader. */
const downloadBytes = 16 * 1024 * 1024;
const uploadBytes = 4 * 1024 * 1024;
/** Size of the start of an upload that is sent at once, so that the server's buffers for it are full early. */
const headBytes = 1472 * 1024;
/** Hexadecimal digits, which compression halves. */
const content = Buffer.from(randomBytes(downloadBytes / 2).toString('hex'));
const retryPauseMs = 5000;

/** Clients of the second account, which upload or download large objects at 16 KiB a second, again and again. */
export class SlowClients {
  finished = 0;
  readonly failures: string[] = [];
  readonly #url: URL;
  readonly #agent: Agent;
  readonly #running: Promise<void>[] = [];
  #stopped = false;

  constructor(store: Pick<RunningStore, 'urls' | 'caFile'>) {
    this.#url = new URL(store.urls[0] ?? '');
    this.#agent = new Agent({ keepAlive: true, ca: readFileSync(store.caFile) });
  }

  /** Starts the clients one after the other. Every second one uploads. */
  async start(count: number, { connectPauseMs = 50, repeats = true } = {}): Promise<void> {
    (await answerOf(this.#open('PUT', '', 0).end())).resume();
    (await answerOf(this.#open('PUT', '/source', downloadBytes).end(content))).resume();
    for (let i = 0; i < count; i++) {
      this.#running.push(
        this.#repeat(() => (i % 2 === 0 ? this.#download() : this.#upload(`/${i}`)), repeats),
      );
      await sleep(connectPauseMs);
    }
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    this.#agent.destroy();
    await Promise.all(this.#running);
  }

  async #repeat(transfer: () => Promise<void>, repeats: boolean): Promise<void> {
    do {
      await transfer().then(
        () => (this.finished += 1),
        (error: unknown) => {
          if (!this.#stopped) this.failures.push(String(error));
          return repeats ? sleep(retryPauseMs) : undefined;
        },
      );
    } while (repeats && !this.#stopped);
  }

  async #download(): Promise<void> {
    const answer: AsyncIterable<Buffer> = await answerOf(this.#open('GET', '/source', 0).end());
    for await (const chunk of answer) await sleep((1000 * chunk.length) / bytesPerSecond);
  }

  async #upload(key: string): Promise<void> {
    const upload = this.#open('PUT', key, uploadBytes);
    const send = async (): Promise<void> => {
      const piece = content.subarray(0, 4 * bytesPerSecond);
      upload.write(content.subarray(0, headBytes));
      for (let sent = headBytes; sent < uploadBytes && !upload.destroyed; sent += piece.length) {
        await sleep((1000 * piece.length) / bytesPerSecond);
        upload.write(piece);
      }
      upload.end();
    };
    upload.flushHeaders();
    const [answer] = await Promise.all([answerOf(upload), send()]);
    answer.resume();
  }

  #open(method: string, key: string, sizeBytes: number): ClientRequest {
    const { host, hostname, port } = this.#url;
    const path = `/slow${key}`;
    const unsigned = { 'content-length': String(sizeBytes), 'x-amz-content-sha256': 'UNSIGNED-PAYLOAD' };
    const { headers } = aws4.sign(
      { host, method, path, headers: unsigned, service: 's3', region: testRegion },
      otherKeys,
    );
    return request({ hostname, port, method, path, headers, agent: this.#agent });
  }
}

/** @throws unless the status is 200 */
async function answerOf(sent: ClientRequest): Promise<IncomingMessage> {
  const [answer] = (await once(sent, 'response')) as [IncomingMessage];
  sent.on('error', (error) => answer.destroy(error));
  if (answer.statusCode === 200) return answer;
  answer.destroy();
  throw new Error(`${sent.method} answered ${answer.statusCode}`);
}
