import { setTimeout as sleep } from 'node:timers/promises';
import { RESPONSE_ALREADY_SENT } from '@hono/node-server/utils/response';
import type { Context, Hono } from 'hono';
import { awsActions } from '../../auth/policy/aws_actions.ts';
import { BackendError } from '../../backend/errors.ts';
import { preflight } from '../../s3/cors/preflight.ts';
import { controlOperations } from '../../s3/operations/bucket_settings/control_tags.ts';
import { routes } from '../../s3/routes.ts';
import type { RequestFilter } from '../../s3/watch/request_record.ts';
import { serveWebsite } from '../../s3/website/serve.ts';
import type { AdminEnv, AdminOptions } from '../options.ts';
import { Router } from '../http/router.ts';
import { invalidParameter } from '../http/validation.ts';
import { diagnostics, maxLogLines } from './api.ts';
import { makeReport } from './report.ts';
import { RequestGroups } from './request_groups.ts';
import type { Collected, Feed, LogEntry, Topic } from './source.ts';
import { sendStream, type StreamLine } from './stream.ts';

/** Each feed has its queues, and costs every request some time. */
const maxFeeds = 16;
const operations = [
  'none',
  ...[
    ...routes.map(({ operation }) => operation),
    ...controlOperations.values(),
    preflight,
    serveWebsite,
  ].map(({ name }) => name),
  ...[...awsActions].flatMap((action) => /(?<=^(?:iam|sts):).*/.exec(action) ?? []),
  'AssumeRoleWithLDAPIdentity',
];

/** Routes that show what this process does: its requests, its log, and a report for whoever helps with a problem. */
export function diagnosticsRoutes(options: AdminOptions): Hono<AdminEnv> {
  const router = new Router(diagnostics);
  const source = options.diagnostics;
  if (source === undefined) return router;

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

  router.serveRaw('GET /diagnostics/trace', ({ query }, c) =>
    stream(c, { kind: 'requests', filter: checked(query) }),
  );

  router.serve('GET /diagnostics/top', ({ query: { by, interval_ms: intervalMs, limit, ...filter } }) =>
    withFeed({ kind: 'groups', filter: checked(filter), by, limit }, async (feed) => {
      const startMs = performance.now();
      await sleep(intervalMs, undefined, { ref: false });
      const { groups, running, runningCount } = await feed.take();
      return {
        interval_ms: Math.round(performance.now() - startMs),
        groups: RequestGroups.merge(groups),
        running_count: runningCount,
        running: running.toSorted((a, b) => b.duration_ms - a.duration_ms).slice(0, limit),
      };
    }),
  );

  router.serve('GET /diagnostics/logs', async ({ query }) => ({
    entries: await readLog({ kind: 'log', ...query }),
  }));
  router.serveRaw('GET /diagnostics/logs/follow', ({ query }, c) => stream(c, { kind: 'log', ...query }));

  router.serve('GET /diagnostics/report', async () => {
    const log = await readLog({ kind: 'log', level: 'debug', limit: maxLogLines });
    return makeReport(options, { source, log });
  });
  return router;
}

/** Refuses a filter that can't match anything, because silence would look like an idle store. */
function checked(filter: RequestFilter): RequestFilter {
  if (filter.operation === undefined || operations.includes(filter.operation)) return filter;
  throw invalidParameter(
    'operation',
    'expected the name of an operation of S3, IAM or STS, such as PutObject',
  );
}

/** Returns the last lines of all threads together. */
function recentLog({ recentLog: entries }: Collected, topic: Topic): LogEntry[] {
  return topic.kind === 'log' ? entries.slice(Math.max(0, entries.length - topic.limit)) : [];
}
