import { RequestGroups } from '../../../admin/diagnostics/request_groups.ts';
import type { Collected, Topic } from '../../../admin/diagnostics/source.ts';
import type { LogEntry } from '../../../admin/diagnostics/terms.ts';
import type { LiveRequests } from '../../../s3/watch/live_requests.ts';
import { matches, type RequestRecord } from '../../../s3/watch/request_record.ts';
import { isAtLeast, isIn, parseLine, type LogHistory } from './log_history.ts';
import { detailsOf } from '../../../s3/watch/request_details.ts';

/** What can be watched in a thread. */
export interface Watched {
  readonly requests: LiveRequests;
  readonly log: LogHistory;
}

/** Limits of what waits for a reader. */
const maxQueuedRequests = 2000;
const maxQueuedCharacters = 1024 ** 2;
const maxDetailedCharacters = 8 * 1024 ** 2;

export const nothingCollected: Collected = {
  requests: [],
  groups: [],
  runningCount: 0,
  running: [],
  recentLog: [],
  log: [],
  dropped: 0,
};

/** The part of a feed that collects in one thread. */
export class ThreadFeed {
  readonly close: () => void;
  readonly #watched: Watched;
  readonly #topic: Topic;
  readonly #groups = new RequestGroups();
  readonly #requests: RequestRecord[] = [];
  readonly #recentLog: LogEntry[];
  readonly #lines: string[] = [];
  #characters = 0;
  #dropped = 0;

  constructor(watched: Watched, topic: Topic) {
    this.#watched = watched;
    this.#topic = topic;
    this.#recentLog = topic.kind === 'log' ? watched.log.recent(topic.level, topic.limit, topic.part) : [];
    this.close =
      topic.kind === 'log'
        ? watched.log.listen((line) => {
            if (isAtLeast(line, topic.level) && isIn(line, topic.part)) this.#addLine(line);
          })
        : watched.requests.listen((record, exchange) => {
            if (!matches(record, topic.filter)) return;
            if ('withDetails' in topic) this.#addDetailed({ ...record, details: detailsOf(exchange) });
            else this.#addRequest(record);
          });
  }

  get hasRequests(): boolean {
    return this.#requests.length > 0;
  }

  take(): Collected {
    const topic = this.#topic;
    const running =
      topic.kind === 'groups' ? this.#watched.requests.running(topic.filter, topic.limit) : undefined;
    const collected = {
      requests: this.#requests.splice(0),
      groups: this.#groups.take(),
      runningCount: running?.count ?? 0,
      running: running?.oldest ?? [],
      recentLog: this.#recentLog.splice(0),
      log: this.#lines.splice(0).map(parseLine),
      dropped: this.#dropped,
    };
    this.#characters = 0;
    this.#dropped = 0;
    return collected;
  }

  #addRequest(record: RequestRecord): void {
    if (this.#topic.kind === 'groups') this.#groups.count(record, this.#topic.by);
    else if (this.#requests.length < maxQueuedRequests) this.#requests.push(record);
    else this.#dropped += 1;
  }

  #addDetailed(record: RequestRecord): void {
    this.#characters += JSON.stringify(record).length;
    if (this.#characters <= maxDetailedCharacters) this.#requests.push(record);
    else this.#dropped += 1;
  }

  #addLine(line: string): void {
    this.#characters += line.length;
    if (this.#characters <= maxQueuedCharacters) this.#lines.push(line);
    else this.#dropped += 1;
  }
}
