import type { MessagePort } from 'node:worker_threads';
import type { Collected, Topic } from '../../../admin/diagnostics/source.ts';
import { nothingCollected, ThreadFeed, type Watched } from './thread_feed.ts';
import { Waiters } from '../../../base/async/waiting.ts';

/** Message of the main thread about a feed. The other thread answers each with a `Collected`, in the same order. */
type Question =
  | { readonly type: 'open'; readonly id: number; readonly topic: Topic }
  | { readonly type: 'take' | 'close'; readonly id: number };

const handOverMs = 1000;

/**
 * Lets the main thread open feeds in this gateway thread.
 * @returns a function that waits until the main thread has taken the last requests, which an audit must not miss
 */
export function answerMainThread(port: MessagePort, watched: Watched): () => Promise<void> {
  const answered = new Waiters();
  const feeds = new Map<number, ThreadFeed>();
  port.on('message', (question: Question) => {
    const feed = feeds.get(question.id);
    if (question.type === 'open') feeds.set(question.id, new ThreadFeed(watched, question.topic));
    if (question.type === 'close') {
      feed?.close();
      feeds.delete(question.id);
    }
    port.postMessage(question.type === 'take' && feed !== undefined ? feed.take() : nothingCollected);
    answered.wakeAll();
  });
  return async () => {
    const endMs = performance.now() + handOverMs;
    while (performance.now() < endMs && feeds.values().some((feed) => feed.hasRequests))
      await answered.wait(endMs - performance.now());
  };
}

/**
 * The main thread's end of the port to a gateway thread. Questions need no time limit: a thread that hangs is ended, which
 * closes the port.
 */
export class ThreadLink {
  readonly #port: MessagePort;
  readonly #waiting: ((collected: Collected) => void)[] = [];
  #isClosed = false;

  constructor(port: MessagePort) {
    this.#port = port;
    port.on('message', (collected: Collected) => this.#waiting.shift()?.(collected));
    port.once('close', () => {
      this.#isClosed = true;
      for (const resolve of this.#waiting.splice(0)) resolve(nothingCollected);
    });
    port.unref();
  }

  ask(question: Question): Promise<Collected> {
    if (this.#isClosed) return Promise.resolve(nothingCollected);
    this.#port.postMessage(question);
    return new Promise((resolve) => this.#waiting.push(resolve));
  }
}
