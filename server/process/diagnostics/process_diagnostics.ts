import { MessageChannel, type MessagePort } from 'node:worker_threads';
import type { Collected, DiagnosticsSource, Feed, Topic } from '../../../admin/diagnostics/source.ts';
import type { Tracer } from '../../../base/tracing.ts';
import { Waiters } from '../../../base/async/waiting.ts';
import { LiveRequests } from '../../../s3/watch/live_requests.ts';
import { requestSpans } from '../../../s3/watch/request_spans.ts';
import type { Config } from '../../config/config.ts';
import { byTime, type LogHistory } from './log_history.ts';
import { PublicConfig } from './public_config.ts';
import { ThreadFeed, type Watched } from './thread_feed.ts';
import { ThreadLink } from './thread_link.ts';

/** Maximum time for streams to tell their readers that the process stops. */
const closeMs = 1000;
const maxChangedConfigs = 16;

/** The requests and the log of this thread. In the main thread, feeds also cover the gateway threads. */
export class ProcessDiagnostics implements DiagnosticsSource, Watched {
  readonly requests: LiveRequests;
  readonly log: LogHistory;
  readonly #config: Config;
  readonly #threads: ThreadLink[] = [];
  readonly #stop = new AbortController();
  readonly #openFeeds = new Map<number, Topic>();
  readonly #allClosed = new Waiters();
  #publicConfig: PublicConfig | undefined;
  #changedConfigs: readonly PublicConfig[] = [];
  #withheld: Config | undefined;
  #lastId = 0;

  constructor(parts: {
    readonly config: Config;
    readonly log: LogHistory;
    readonly tracer: Tracer | undefined;
  }) {
    const { config, log, tracer } = parts;
    this.#config = config;
    this.log = log;
    this.requests = new LiveRequests(
      tracer && requestSpans({ tracer, sampleRatio: config.tracing.sample_ratio, random: Math.random }),
    );
  }

  get stopping(): AbortSignal {
    return this.#stop.signal;
  }

  /** Returns the port that a new gateway thread passes to `answerMainThread`. */
  addThread(): MessagePort {
    const { port1, port2 } = new MessageChannel();
    const thread = new ThreadLink(port1);
    this.#threads.push(thread);
    for (const [id, topic] of this.#openFeeds) void thread.ask({ type: 'open', id, topic });
    return port2;
  }

  async open(topic: Topic): Promise<Feed> {
    const id = ++this.#lastId;
    const threads = this.#threads;
    const own = new ThreadFeed(this, topic);
    this.#openFeeds.set(id, topic);
    await Promise.all(threads.map((thread) => thread.ask({ type: 'open', id, topic })));
    return {
      take: async () =>
        combine([
          own.take(),
          ...(await Promise.all(threads.map((thread) => thread.ask({ type: 'take', id })))),
        ]),
      close: () => {
        own.close();
        for (const thread of threads) void thread.ask({ type: 'close', id });
        this.#openFeeds.delete(id);
        if (this.#openFeeds.size === 0) this.#allClosed.wakeAll();
      },
    };
  }

  async describe(): Promise<{ readonly config: object; readonly system: object }> {
    const system = await import('./system_facts.ts').then(({ systemFacts }) => systemFacts(this.#config));
    return { config: this.#public().shown, system };
  }

  scrub(text: string): string {
    return this.#changedConfigs.reduce((rest, config) => config.scrub(rest), this.#public().scrub(text));
  }

  /** Also withholds the secrets that were added at run time. The log can still have those of earlier changes. */
  withhold(config: Config): void {
    if (config === this.#withheld) return;
    this.#withheld = config;
    this.#changedConfigs = [new PublicConfig(config), ...this.#changedConfigs].slice(0, maxChangedConfigs);
  }

  /** Ends the streams. Call it before the admin listener closes their connections. */
  async close(): Promise<void> {
    this.#stop.abort();
    if (this.#openFeeds.size > 0) await this.#allClosed.wait(closeMs);
  }

  #public(): PublicConfig {
    return (this.#publicConfig ??= new PublicConfig(this.#config));
  }
}

function combine(parts: readonly Collected[]): Collected {
  return {
    requests: parts.flatMap(({ requests }) => requests),
    groups: parts.flatMap(({ groups }) => groups),
    runningCount: parts.reduce((sum, { runningCount }) => sum + runningCount, 0),
    running: parts.flatMap(({ running }) => running),
    recentLog: parts.flatMap(({ recentLog }) => recentLog).sort(byTime),
    log: parts.flatMap(({ log }) => log).sort(byTime),
    dropped: parts.reduce((sum, { dropped }) => sum + dropped, 0),
  };
}
