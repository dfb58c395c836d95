import { setMaxListeners } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { RESPONSE_ALREADY_SENT } from '@hono/node-server/utils/response';
import type { Context, Hono } from 'hono';
import { parseJson } from '../../base/parsing/json.ts';
import { awsActions } from '../../auth/policy/aws_actions.ts';
import { BackendError } from '../../backend/errors.ts';
import { preflight } from '../../s3/cors/preflight.ts';
import { controlOperations } from '../../s3/operations/buckets/control_tags.ts';
import { routes } from '../../s3/routes.ts';
import type { RequestFilter } from '../../s3/watch/request_record.ts';
import { serveWebsite } from '../../s3/website/serve.ts';
import type { AdminEnv, AdminOptions } from '../options.ts';
import { Router } from '../http/router.ts';
import { invalidParameter } from '../http/validation.ts';
import { diagnostics, maxLogLines, type RequestTotals, type StreamLine } from './api.ts';
import { chooseGateways, followPeers, type Peer } from './relay.ts';
import { makeReport } from './report.ts';
import { RequestGroups } from './request_groups.ts';
import type { Collected, Feed, Topic } from './source.ts';
import { sendStream } from './stream.ts';
import type { LogEntry } from './terms.ts';

/** Each feed has its queues, and costs every request some time. */
const maxFeeds = 16;
/** Time that another gateway may take for `top` beyond its interval. */
const relayMs = 3000;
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
  'AssumeRoleWithClientGrants',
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
  const stream = async (
    c: Context<AdminEnv>,
    { gateway, ...topic }: Topic & { readonly gateway?: string | undefined },
  ): Promise<Response> => {
    const { incoming, outgoing } = c.env;
    if (incoming.method === 'HEAD') return c.body(null);
    const { own, peers } = await chooseGateways(options, { incoming, gateway });
    const linesOf = (collected: Collected): StreamLine[] => [
      ...collected.requests.map((record) => ({ type: 'request', ...record, ...own }) as const),
      ...[...recentLog(collected, topic), ...collected.log].map(
        (entry) => ({ type: 'log', entry, ...own }) as const,
      ),
      ...(collected.dropped === 0 ? [] : [{ type: 'dropped', count: collected.dropped } as const]),
    ];
    // A stream of another gateway has a feed too, so that it counts against the limit.
    await withFeed(topic, async (feed) => {
      const end = new AbortController();
      setMaxListeners(0, end.signal);
      const takeRelayed = followPeers(peers, end.signal);
      const take = async (): Promise<StreamLine[]> => [
        ...(own === undefined ? [] : linesOf(await feed.take())),
        ...takeRelayed(),
      ];
      await sendStream(outgoing, {
        take,
        confirmKey: c.get('confirmKey'),
        stopping: source.stopping,
      }).finally(() => end.abort());
    });
    return RESPONSE_ALREADY_SENT;
  };
  const readLog = (topic: Topic): Promise<LogEntry[]> =>
    withFeed(topic, async (feed) => recentLog(await feed.take(), topic));

  router.serveRaw('GET /diagnostics/trace', ({ query: { gateway, ...filter } }, c) =>
    stream(c, { kind: 'requests', filter: checked(filter), gateway }),
  );

  router.serve('GET /diagnostics/top', async ({ query }, c) => {
    const { by, interval_ms: intervalMs, limit, gateway, ...filter } = query;
    const { own, peers } = await chooseGateways(options, { incoming: c.env.incoming, gateway });
    return withFeed({ kind: 'groups', filter: checked(filter), by, limit }, async (feed) => {
      const startMs = performance.now();
      const relayed = Promise.all(peers.map((peer) => totalsOf(peer, intervalMs)));
      await sleep(intervalMs, undefined, { ref: false });
      const { groups, running, runningCount } = await feed.take();
      const measuredMs = Math.round(performance.now() - startMs);
      const answers = await relayed;
      const parts = [
        ...(own === undefined ? [] : [{ groups, running, running_count: runningCount }]),
        ...answers.filter((totals) => totals !== undefined),
      ];
      return {
        interval_ms: measuredMs,
        groups: RequestGroups.merge(parts.flatMap((part) => part.groups)),
        running_count: parts.reduce((sum, part) => sum + part.running_count, 0),
        running: parts
          .flatMap((part) => part.running)
          .sort((a, b) => b.duration_ms - a.duration_ms)
          .slice(0, limit),
        unreachable:
          gateway === undefined
            ? undefined
            : peers.filter((_, at) => answers[at] === undefined).map(({ name }) => name),
      };
    });
  });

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

/** Returns undefined for a gateway that fails or is late. The answer names it, and has the figures of the others. */
async function totalsOf(peer: Peer, intervalMs: number): Promise<RequestTotals | undefined> {
  return Array.fromAsync(peer.ask(AbortSignal.timeout(intervalMs + relayMs)))
    .then((lines) => parseJson(lines.join('')) as RequestTotals)
    .catch(() => undefined);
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
