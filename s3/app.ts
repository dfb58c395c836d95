import { dialects } from '../base/dialect/dialect.ts';
import type { Logger } from '../base/logger.ts';
import { randomBytes } from 'node:crypto';
import { Hono } from 'hono';
import type { AccountDirectory, CredentialStore } from '../auth/credentials.ts';
import type { MinioAdminApi } from '../auth/minio_admin_api.ts';
import type { QueryApi } from '../auth/query_api.ts';
import { siteBucket, type SiteApi } from '../auth/site_calls.ts';
import type { Backend } from '../backend/backend.ts';
import type { ChangeFeed } from '../backend/change_feed.ts';
import { Checksums } from '../backend/content/checksums/checksums.ts';
import type { EventReporter } from '../backend/object_changes.ts';
import type { RateLimiter } from '../backend/rate_limits/rate_limiter.ts';
import { endOfTurn } from '../base/async/end_of_turn.ts';
import { refuseBeforeBody } from './access/early_refusal.ts';
import { accessPolicies } from './access/condition_keys.ts';
import { hidingMissingBucket } from './access/missing_bucket.ts';
import { CorsRules } from './cors/rules.ts';
import type { Call, Exchange, S3Env, RequestLog, Services } from './exchange.ts';
import { Query } from './http/query.ts';
import { isOtherSite } from './access/paired_sites.ts';
import { defaultLimits, type S3Limits } from './limits.ts';
import { watchRoute } from './minio/listen/route.ts';
import { defaultRequestLog, type RequestLogSettings } from './log_settings.ts';
import { Answerer } from './middleware/answer.ts';
import { identifyCaller } from './middleware/authentication.ts';
import { leadToConsole, type ConsolePlace } from './middleware/console_link.ts';
import { crossOrigin } from './middleware/cors.ts';
import { beginExchange } from './middleware/exchange.ts';
import { inFlightLimit } from './middleware/in_flight_limit.ts';
import { minioApi, type Health } from './minio/paths.ts';
import { isOwnRequest, translateRequest } from './dialect/translate_request.ts';
import { answerQueryCall } from './middleware/query_call.ts';
import { limitRates, pacedBody, pacedReply } from './middleware/rate_limit.ts';
import { sampleBodies } from './middleware/request_log.ts';
import { findResource } from './middleware/resource.ts';
import type { S3Metrics } from './observe.ts';
import { reportRequest } from './minio/request_events.ts';
import { replicationReport } from './minio/replication_report.ts';
import { siteCall } from './replication/site_call.ts';
import { refuseUnsupportedFeatures } from './request/unsupported.ts';
import { selectOperation } from './routes.ts';
import { serveWebsite } from './website/serve.ts';
import { memoryReserver, reserveForRequest } from './middleware/reserve_memory.ts';
import type { TransferMemory } from './transfer_memory.ts';
import { extensionOf, refuseMissingExtensions } from './minio/extensions.ts';

export interface S3AppOptions {
  readonly backend: Backend;
  readonly credentials: CredentialStore;
  readonly accounts: AccountDirectory;
  /** Accounts whose users can be allowed to replicate to remotes. Default: none. */
  readonly adminAccounts?: readonly string[];
  /** Returns the store's dialect. Default: `aws`. */
  readonly dialect?: Services['dialect'];
  /** Reads the dialect, or returns undefined if it is known. */
  readonly learnDialect?: () => Promise<void> | undefined;
  /** Rejects if the store must not serve such a request now. Returns undefined if it may at once. */
  readonly admit?: (kind: 'read' | 'write') => Promise<void> | undefined;
  /** Resolves when sleeping disks have woken. Returns undefined if they are awake. Probes don't call it. */
  readonly wakeDisks?: () => Promise<void> | undefined;
  /** Region that requests must be signed for. */
  readonly region: string;
  /** Whether signatures and new buckets may name another region. Default: false. */
  readonly anyRegion?: boolean;
  /** Origins of web pages that may use buckets without CORS rules. Default: none. */
  readonly corsOrigins?: readonly string[];
  /** Where signature version 2 is accepted. Default: as the dialect says. */
  readonly olderSignatures?: ReturnType<Services['olderSignatures']> | undefined;
  /** For Veeam's `capacity.xml`. Default: the space is unknown. */
  readonly bucketSpace?: Services['bucketSpace'];
  /** Whether the content type of an object that is sent without one is guessed. Default: false. */
  readonly detectsContentType?: boolean;
  /** Default: a master key, and no storage classes. */
  readonly configured?: Services['configured'];
  /** Domain for virtual-hosted-style requests (`bucket.domain`). Unset: only path-style requests. */
  readonly domain?: string | undefined;
  /** Domain for websites: `bucket.websiteDomain` serves a bucket that has a website configuration. */
  readonly websiteDomain?: string | undefined;
  /** Host names, in lower case, that each serve the bucket of the same name as a website. */
  readonly websiteHosts?: ReadonlySet<string> | undefined;
  /** Returns the current time in milliseconds since 1970. */
  readonly clock: () => number;
  readonly logger: Pick<Logger, 'info' | 'warn' | 'error'>;
  readonly metrics?: S3Metrics | undefined;
  /** Returns which requests are logged, and how much of them. Default: one line for each. */
  readonly requestLog?: () => RequestLogSettings;
  /** Limits that differ from `defaultLimits`. */
  readonly limits?: Partial<S3Limits>;
  /** Limits the memory of uploads and downloads. Default: only their number is limited. */
  readonly transferMemory?: TransferMemory | undefined;
  /** Holds tenants to their rates. Default: they have no limits. */
  readonly rateLimiter?: RateLimiter | undefined;
  /** Records every answered request in the access log of its bucket. Absent: no access logs are written. */
  readonly accessLog?: RequestLog | undefined;
  /** For warnings about policies. Default: every provider and claim may exist. */
  readonly signIn?: Services['signIn'];
  /** Shows requests to operators, and traces them. Default: nobody does. */
  readonly watcher?: Services['watcher'];
  /**
   * Accepts customer-provided encryption keys (SSE-C) over plain HTTP. Safe only if a proxy in front of the server uses
   * TLS. Default: false.
   */
  readonly customerKeysOverHttp?: boolean;
  /** Destinations for event notifications: maps each name to its type, such as `webhook`. Default: none. */
  readonly notifications?: ReadonlyMap<string, string>;
  /** Queues MinIO's events for reads, tags and locks. Absent: there are none. */
  readonly reportEvent?: EventReporter | undefined;
  readonly removeBucketFolder?: Services['removeBucketFolder'];
  /** Answers the health checks below `/minio/health/`. Absent: these paths are only keys. */
  readonly health?: Health;
  /** Turns on MinIO's forms of replication and lifecycle rules, and answers its reports. Default: off. */
  readonly minioReplication?: Services['minioReplication'];
  /** Where a browser that asks for `/` is sent. Absent: it gets the answer of S3. */
  readonly console?: ConsolePlace;
  /** Answers the calls of IAM and STS. Absent: they are treated as requests to S3. */
  readonly queryApi?: QueryApi | undefined;
  /** Answers the calls of MinIO's admin API. Absent: they are refused. */
  readonly minioAdmin?: MinioAdminApi | undefined;
  /** Answers the calls of a paired site. Absent: they are treated as requests to S3. */
  readonly siteApi?: SiteApi | undefined;
  /** Source of MinIO's stream of events. Absent: that request is refused. */
  readonly changes?: ChangeFeed | undefined;
  /** Returns a new `x-amz-request-id`; default: random. */
  readonly requestId?: () => string;
}

const probePath = /^\/minio\/(?:health\/|(?:v2\/|prometheus\/)?metrics)/;
const readingMethods: ReadonlySet<string> = new Set(['GET', 'HEAD', 'OPTIONS']);

export type S3App = Hono<S3Env>;

/**
 * Creates the S3 API over HTTP in front of a backend. Serve it with `serveS3`, or call `app.request()` in process.
 *
 * Each request passes these steps in order: begin the exchange (id, log), find the resource, answer what is meant for
 * MinIO, add CORS headers, authenticate, check the limits on rates and on parallel requests, choose the operation, call the backend,
 * answer. Every error that is thrown on the way reaches `onError`, which answers with an S3 error.
 */
export function createS3App(options: S3AppOptions): S3App {
  const services: Services = {
    backend: options.backend,
    credentials: options.credentials,
    accounts: options.accounts,
    adminAccounts: options.adminAccounts ?? [],
    dialect: options.dialect ?? (() => dialects.aws),
    policies: accessPolicies(),
    signIn: options.signIn,
    cors: new CorsRules(options.corsOrigins),
    region: options.region,
    anyRegion: options.anyRegion,
    olderSignatures: () => options.olderSignatures ?? (services.dialect().signatureV2 ? 'all' : 'presigned'),
    bucketSpace: options.bucketSpace,
    removeBucketFolder: options.removeBucketFolder,
    detectsContentType: options.detectsContentType ?? false,
    configured: options.configured ?? { hasMasterKey: true, storageClasses: [] },
    hostId: randomBytes(24).toString('base64'),
    domain: options.domain,
    clock: options.clock,
    logger: options.logger,
    metrics: options.metrics,
    accessLog: options.accessLog,
    watcher: options.watcher,
    requestLog: options.requestLog ?? (() => defaultRequestLog),
    limits: { ...defaultLimits, ...options.limits },
    customerKeysOverHttp: options.customerKeysOverHttp ?? false,
    notifications: options.notifications ?? new Map<string, string>(),
    minioReplication: options.minioReplication,
    siteApi: options.siteApi,
    checksums: once(() => Checksums.load()),
  };
  const answerer = new Answerer(services);
  // Object keys may contain any characters, so Hono's path matching isn't used: every request takes the same route.
  const app = new Hono<S3Env>({ getPath: () => '/' });
  app.use(
    beginExchange({
      services,
      requestId: options.requestId,
      corsOrigins: options.corsOrigins,
      transferMemory: options.transferMemory,
    }),
  );
  const limitInFlight = inFlightLimit({ max: services.limits.maxInFlight });
  const admin = options.minioAdmin && { api: options.minioAdmin, limitInFlight };
  const answerForMinio = minioApi({ backend: options.backend, health: options.health, answerer, admin });
  const findWatch = options.changes && watchRoute(options.changes);
  const ofSite = options.siteApi && siteCall(options.siteApi);
  // The steps are plain calls, because each of Hono's middlewares costs a request several promises.
  app.all('/', async (c) => {
    const exchange = c.get('exchange');
    if (c.env.incoming !== undefined) await endOfTurn();
    // Probes, and the start's check of a declaration, must work while the database is away.
    if (c.env.translated === undefined && !probePath.test(exchange.target.rawPath)) {
      const learning = options.learnDialect?.();
      if (learning !== undefined) await learning;
    }
    findResource(exchange, c.env, options);
    const forBrowser = leadToConsole(exchange, c.env, options.console);
    if (forBrowser !== undefined) {
      exchange.operation = 'ConsoleLink';
      return answerer.answer(c, forBrowser);
    }
    const listen = findWatch?.(exchange, c.env);
    const answered = listen === undefined ? await answerForMinio(c) : undefined;
    if (answered !== undefined) return answered;
    const waking = options.wakeDisks?.();
    if (waking !== undefined) await waking;
    // IAM and STS refuse in their own format, and the start's check of a declaration has no client.
    if (exchange.isQueryCall !== true && c.env.incoming !== undefined) {
      const admitting = options.admit?.(readingMethods.has(exchange.method) ? 'read' : 'write');
      if (admitting !== undefined) await admitting;
    }
    await crossOrigin(exchange, services);
    await identifyCaller(exchange, c.env, services);
    if (exchange.caller !== undefined && isOtherSite(exchange.caller))
      await options.backend.admitOtherSite?.();
    if (options.rateLimiter !== undefined) {
      const refreshing = options.rateLimiter.refresh();
      if (refreshing !== undefined) await refreshing;
      limitRates(exchange, c.env, options.rateLimiter);
    }
    limitInFlight(exchange);
    if (exchange.isQueryCall === true && options.queryApi !== undefined) {
      return answerer.answer(c, await answerQueryCall(exchange, options.queryApi, c.env));
    }
    const { method, resource, query = Query.empty, headers } = exchange;
    const operation =
      c.env.translated?.operation ??
      listen ??
      (resource?.bucket === siteBucket && method === 'POST' ? ofSite : undefined) ??
      (resource?.website === true && method !== 'OPTIONS'
        ? serveWebsite
        : (replicationReport(exchange, services.minioReplication) ??
          selectOperation({
            method,
            level: resource?.level ?? 'service',
            query,
            headers,
            isControl: resource?.control,
            dialect: services.dialect(),
          })));
    exchange.operation = operation.name;
    exchange.isOwn = isOwnRequest(exchange, c.env);
    sampleBodies(exchange, services.requestLog());
    const reserveMemory = memoryReserver(exchange, {
      memory: options.transferMemory,
      outgoing: c.env.outgoing,
    });
    const call = await translateRequest(exchange, callOf(exchange, { services, reserveMemory }));
    try {
      await refuseBeforeBody(call);
      refuseUnsupportedFeatures(call);
      refuseMissingExtensions(call);
      await reserveForRequest(exchange, call);
      const reply = await (extensionOf(call) ?? operation.handle)(call);
      if (call.access.bucket?.settings.has('notification') === true)
        await reportRequest(call, { reply, report: options.reportEvent });
      return await answerer.answer(c, pacedReply(exchange, reply));
    } catch (error) {
      throw hidingMissingBucket(call, error);
    }
  });
  app.onError((error, c) => answerer.answerError(c, error));
  return app;
}

/** Combines what the middlewares found into one complete `Call`. */
function callOf(
  exchange: Exchange,
  { services, reserveMemory }: Pick<Call, 'services' | 'reserveMemory'>,
): Call {
  const { resource, query, caller, payload, takeSlot, operation } = exchange;
  if (
    operation === undefined ||
    resource === undefined ||
    query === undefined ||
    caller === undefined ||
    payload === undefined ||
    takeSlot === undefined
  ) {
    throw new Error('A middleware is missing.');
  }
  return {
    services,
    operation,
    requestId: exchange.requestId,
    method: exchange.method,
    scheme: exchange.scheme,
    tls: exchange.tls,
    remoteAddress: exchange.remoteAddress,
    claimedAddresses: exchange.claimedAddresses,
    isPrivate: exchange.isPrivate,
    headers: exchange.headers,
    query,
    bucket: resource.bucket,
    key: resource.key,
    caller,
    payload,
    isOwn: exchange.isOwn,
    body: pacedBody(exchange),
    access: exchange.access,
    takeSlot,
    reserveMemory,
    signal: exchange.signal,
  };
}

function once<T>(make: () => Promise<T>): () => Promise<T> {
  let made: Promise<T> | undefined;
  return () => (made ??= make());
}
