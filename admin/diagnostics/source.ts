import type { RequestFilter, RequestRecord } from '../../s3/watch/request_record.ts';
import type { RequestGroup } from './request_groups.ts';
import type { Grouping, LogEntry, LogLevel, LogPart } from './terms.ts';

/** Kind and filter of the records that a feed collects. */
export type Topic =
  | { readonly kind: 'requests'; readonly filter: RequestFilter; readonly withDetails?: true }
  | { readonly kind: 'groups'; readonly filter: RequestFilter; readonly by: Grouping; readonly limit: number }
  /** Begins with the last `limit` lines that the process remembers. */
  | {
      readonly kind: 'log';
      readonly level: LogLevel;
      readonly part?: LogPart | undefined;
      readonly limit: number;
    };

/** Records that a feed has collected. Only the fields of its topic are filled. */
export interface Collected {
  readonly requests: readonly RequestRecord[];
  readonly groups: readonly RequestGroup[];
  /** For the topic `groups`: the number of running requests, and the oldest `limit` of each thread. */
  readonly runningCount: number;
  readonly running: readonly RequestRecord[];
  /** Lines from before the feed was opened, at most `limit` of each thread. */
  readonly recentLog: readonly LogEntry[];
  readonly log: readonly LogEntry[];
  /** Number of requests or lines that found the feed's queue full. */
  readonly dropped: number;
}

/** Collects in all threads of a process, within a fixed amount of memory, until it is closed. */
export interface Feed {
  /** Returns what was collected since the last call. */
  take(): Promise<Collected>;
  close(): void;
}

/** Shows what a process does. `server/` implements it. */
export interface DiagnosticsSource {
  /** Resolves when all threads collect. */
  open(topic: Topic): Promise<Feed>;
  /** Returns the config without secrets, the versions, and facts about the machine. */
  describe(): Promise<{ readonly config: object; readonly system: object }>;
  /** Removes the secrets of the config from a text. */
  scrub(text: string): string;
  /** Aborts when the process stops. */
  readonly stopping: AbortSignal;
}
