import { setTimeout as sleep } from 'node:timers/promises';
import { RESPONSE_ALREADY_SENT } from '@hono/node-server/utils/response';
import { Hono, type Context } from 'hono';
import { BackendError } from '../../backend/errors.ts';
import type { RequestRecord } from '../../s3/watch/request_record.ts';
import type { AdminEnv, AdminOptions } from '../options.ts';
import { answerRestError } from '../http/rest_errors.ts';
import { checkQuery } from '../http/rest_query.ts';
import { filterParameters, readChoice, readFilter, readInteger } from './queries.ts';
import { makeReport } from './report.ts';
import { groupings, RequestGroups, type RequestGroup } from './request_groups.ts';
import { logLevels, type Collected, type Feed, type LogEntry, type Topic } from './source.ts';
import { sendStream, type StreamLine } from './stream.ts';

/** Answer to `GET /diagnostics/top`. */
export interface TopAnswer {
  readonly interval_ms: number;
  readonly groups: readonly RequestGroup[];
  readonly running_count: number;
  readonly running: readonly RequestRecord[];
}

/** Each feed has its queues, and costs every request some time. */
const maxFeeds = 16;
const maxLogLines = 10_000;
const maxRunning = 100;

/** Routes that show what this process does: its requests, its log, and a report for whoever helps with a problem. */
export function diagnosticsRoutes(options: AdminOptions): Hono<AdminEnv> {
  const app = new Hono<AdminEnv>();
  const source = options.diagnostics;
  if (source === undefined) return app;

  let feeds = 0;
  const withFeed = async <T>(topic: Topic, use: (feed: Feed) => Promise<T>): Promise<T> => {
    if (feeds >= maxFeeds)
      throw new BackendError('SlowDown', `${maxFeeds} readers watch this gateway already`);
    feeds += 1;
    let feed: Feed | undefined;
    try {
      feed = await source.open(topic);
      return await use(feed);
    } finally {
      feed?.close();
      feeds -= 1;
    }
  };
  const stream = async (c: Context<AdminEnv>, topic: Topic): Promise<Response> => {
    if (c.env.incoming.method === 'HEAD') return c.body(null);
    const linesOf = (collected: Collected): StreamLine[] => [
      ...collected.requests.map((record) => ({ type: 'request', ...record }) as const),
      ...[...recentLog(collected, topic), ...collected.log].map((entry) => ({ type: 'log', entry }) as const),
    ];
    const confirmKey = c.get('confirmKey');
    await withFeed(topic, (feed) =>
      sendStream(c.env.outgoing, { feed, linesOf, confirmKey, stopping: source.stopping }),
    );
    return RESPONSE_ALREADY_SENT;
  };
  const readLog = (topic: Topic): Promise<LogEntry[]> =>
    withFeed(topic, async (feed) => recentLog(await feed.take(), topic));

  app.get('/diagnostics/trace', (c) => {
    checkQuery(c, filterParameters);
    return stream(c, { kind: 'requests', filter: readFilter(c) });
  });

  app.get('/diagnostics/top', async (c) => {
    checkQuery(c, [...filterParameters, 'by', 'interval_ms', 'limit']);
    const by = readChoice(c, 'by', groupings) ?? 'operation';
    const intervalMs = readInteger(c, 'interval_ms', { min: 100, max: 20_000 }) ?? 2000;
    const limit = readInteger(c, 'limit', { min: 1, max: maxRunning }) ?? 10;
    return withFeed({ kind: 'groups', filter: readFilter(c), by, limit }, async (feed) => {
      const startMs = performance.now();
      await sleep(intervalMs, undefined, { ref: false });
      const { groups, running, runningCount } = await feed.take();
      const answer: TopAnswer = {
        interval_ms: Math.round(performance.now() - startMs),
        groups: RequestGroups.merge(groups),
        running_count: runningCount,
        running: running.toSorted((a, b) => b.duration_ms - a.duration_ms).slice(0, limit),
      };
      return c.json(answer);
    });
  });

  app.get('/diagnostics/logs', async (c) => c.json({ entries: await readLog(logTopic(c)) }));
  app.get('/diagnostics/logs/follow', (c) => stream(c, logTopic(c)));

  app.get('/diagnostics/report', async (c) => {
    const log = await readLog({ kind: 'log', level: 'debug', limit: maxLogLines });
    return c.json(await makeReport(options, { source, log }));
  });

  app.onError(answerRestError);
  return app;
}

function logTopic(c: Context): Topic {
  checkQuery(c, ['level', 'limit']);
  return {
    kind: 'log',
    level: readChoice(c, 'level', logLevels) ?? 'debug',
    limit: readInteger(c, 'limit', { min: 0, max: maxLogLines }) ?? 100,
  };
}

/** Returns the last lines of all threads together. */
function recentLog({ recentLog: entries }: Collected, topic: Topic): LogEntry[] {
  return topic.kind === 'log' ? entries.slice(Math.max(0, entries.length - topic.limit)) : [];
}
