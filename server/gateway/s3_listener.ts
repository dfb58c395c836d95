import { randomBytes } from 'node:crypto';
import type { ServedRequest } from '../../base/async/admission.ts';
import type { QueryApi } from '../../auth/query_api.ts';
import type { Engine } from '../../backend/engine/engine.ts';
import { RateLimiter } from '../../backend/rate_limits/rate_limiter.ts';
import type { GlobalState } from '../../backend/state/global_state.ts';
import type { CertificateFor } from '../../base/http/server_names.ts';
import type { PortSharer } from '../../base/threads/connection_spread.ts';
import { systemClock } from '../../base/time/clock.ts';
import type { UserCredentials } from '../../iam/credentials/user_credentials.ts';
import { AccessLog } from '../../s3/access_log/access_log.ts';
import { createS3App, type S3App } from '../../s3/app.ts';
import type { Health } from '../../s3/minio/paths.ts';
import type { RequestObservation, S3Metrics } from '../../s3/observe.ts';
import { siteCallName } from '../../s3/replication/site_call.ts';
import { serveS3, type S3Server, type TlsIdentity } from '../../s3/server.ts';
import { listenAny, requireFreePort } from '../../transport/listen_any.ts';
import { adminAddress, adminUsesTls } from '../config/roles.ts';
import { accessLogMetrics } from '../metrics/backlogs.ts';
import { signInFacts } from '../features/policy_warnings.ts';
import type { ProcessContext } from '../process/context.ts';
import { openListeners, s3Listener } from '../process/listener_failure.ts';
import type { JobBoard } from '../process/job_board.ts';
import { notificationTypes } from '../features/events.ts';
import { openTransferMemory } from './transfer_memory.ts';
import type { S3Mounts } from '../process/threads/offers.ts';
import type { StateGate } from '../process/state_gate.ts';
import type { StoredDialect } from '../process/stored_dialect.ts';
import { translateErrors } from '../../backend/engine/translate_errors.ts';
import { removeBucketFolder } from '../disks/bucket_folder.ts';

/** Maximum time for running requests to finish when the process stops. */
export const drainMs = 20_000;
/** The duration of a larger upload depends on the client's network. */
const maxTimedBytes = 1024 ** 2;

/** Creates the S3 API of a thread, with its access log. Call it before the listeners that use the API are opened. */
export function openS3App(
  context: ProcessContext,
  gateway: {
    readonly backend: Engine;
    /** Database with the users. */
    readonly state: GlobalState;
    readonly credentials: UserCredentials;
    /** Absent if the dialect is known already. */
    readonly storedDialect: StoredDialect | undefined;
    /** Absent with the filesystem backend. */
    readonly gate?: StateGate | undefined;
    readonly queryApi: QueryApi;
    /** Called for each request, because the features that answer need this app first. */
    readonly mounts: () => S3Mounts;
    readonly metrics: S3Metrics;
    readonly health: Health;
    readonly jobs: Pick<JobBoard, 'add'>;
  },
): S3App {
  const { config, shutdown, logger, clock } = context;
  const { backend, credentials, metrics, health } = gateway;
  const accessLog = new AccessLog({
    backend,
    clock,
    logger,
    randomBytes,
    intervalMs: config.logging.interval,
  });
  gateway.jobs.add(accessLog.job);
  if (context.meters !== undefined) accessLogMetrics(context.meters.registry, accessLog);
  // Parts are closed in reverse order. Register the log before the listener, so that it also gets the last requests.
  shutdown.add('access log', () => accessLog.close());
  const rateLimiter = new RateLimiter({ state: gateway.state, clock: systemClock, logger });
  shutdown.add('rate limits', () => rateLimiter.close());
  return createS3App({
    backend,
    credentials,
    accounts: credentials,
    adminAccounts: config.auth.filter(({ admin }) => admin).map((key) => key.account_id),
    dialect: () => context.settings.dialect,
    learnDialect: () => {
      const reading = gateway.storedDialect?.known();
      return reading && translateErrors(context, () => reading);
    },
    admit: (kind) => {
      const admitting = gateway.gate?.admit(kind);
      return admitting && translateErrors(context, () => admitting);
    },
    wakeDisks: () => context.diskSleep?.wake(),
    region: config.region,
    anyRegion: config.any_region,
    corsOrigins: config.minio.cors_origins,
    signIn: () => signInFacts(context.settings),
    olderSignatures: config.signature_v2,
    detectsContentType: config.objects.detect_content_type,
    configured: {
      hasMasterKey:
        config.encryption.key_file !== '' ||
        config.encryption.key_command.length > 0 ||
        config.minio.key_file !== '',
      storageClasses: config.storage_classes.map(({ name }) => name),
    },
    domain: config.domain === '' ? undefined : config.domain,
    websiteDomain: config.website.domain === '' ? undefined : config.website.domain,
    websiteHosts: new Set(config.website.hosts.map((host) => host.toLowerCase())),
    clock,
    logger,
    metrics: {
      requestStarted: () => {
        // Also a request that needs no disk waits for this thread.
        context.sharedThread?.clients.saw();
        context.threads?.mainLoad.requestStarted();
        context.admission?.requestStarted();
        metrics.requestStarted();
      },
      requestFinished: (observation) => {
        context.admission?.requestFinished(servedRequest(observation));
        context.threads?.mainLoad.requestFinished();
        metrics.requestFinished(observation);
      },
    },
    health,
    minioReplication: config.minio.api ? backend.replication : undefined,
    console: {
      scheme: adminUsesTls(config) ? 'https' : 'http',
      host: config.host,
      port: adminAddress(config).port,
      hosts: config.admin.hosts,
    },
    queryApi: gateway.queryApi,
    bucketSpace: (bucket) => gateway.mounts().bucketSpace(bucket),
    siteApi: (call) => gateway.mounts().siteApi(call),
    minioAdmin: config.minio.api ? (request) => gateway.mounts().minioAdmin(request) : undefined,
    changes: config.minio.api ? backend.changes : undefined,
    accessLog,
    rateLimiter,
    transferMemory: openTransferMemory(context),
    watcher: context.diagnostics?.requests,
    requestLog: () => {
      const { requests: level, rules, body_size: bodyBytes } = context.settings.current.logging;
      return { level, rules, bodyBytes };
    },
    removeBucketFolder: (bucket) => removeBucketFolder(context, bucket),
    reportEvent: backend.reportEvent,
    notifications: notificationTypes(context.settings),
    customerKeysOverHttp: config.encryption.customer_keys_over_http,
  });
}

/** Returns what a request tells about clients. Probes, refused strangers and tenants at their limits must not slow repair down. */
function servedRequest(request: RequestObservation): ServedRequest | undefined {
  const { operation, method, status, durationMs, firstByteMs = durationMs, receivedBytes } = request;
  if (operation === 'MinioMetrics' || operation === siteCallName) return undefined;
  if (request.rateRefusal !== undefined || request.wasPaced === true) return undefined;
  if (request.isSigned !== true && status < 500 && (operation === 'none' || status >= 400)) return undefined;
  const kind = method === 'GET' || method === 'HEAD' ? 'read' : 'write';
  return { kind, durationMs, latencyMs: receivedBytes > maxTimedBytes ? undefined : firstByteMs };
}

/** Serves S3 to clients on this thread. The caller closes the server, and gives it new certificates. */
export async function serveClients(
  context: ProcessContext,
  gateway: {
    readonly app: S3App;
    /** Certificate for HTTPS. Undefined: plain HTTP. */
    readonly tls: TlsIdentity | undefined;
    /** Chooses among the certificates of `[tls]`. */
    readonly certificateFor: CertificateFor | undefined;
    readonly sharer?: PortSharer | undefined;
  },
): Promise<S3Server> {
  const { config, logger } = context;
  const { port, proxy } = config;
  const limits = { ...context.memory?.ofThread };
  // The main thread must take a rush of clients until the gateway threads have started.
  if (limits.maxConnections !== undefined) limits.maxConnections *= context.threads?.gateways ?? 1;
  return openListeners(config, [s3Listener(config)], () =>
    listenAny({ host: config.host, bind: config.bind, port }, async (host) => {
      // Another process of this user could otherwise share the port as well, and would get a part of the connections.
      if (gateway.sharer?.isFirst === true) await requireFreePort(port, host);
      return serveS3({ ...gateway, host, port, proxy, logger, limits });
    }),
  );
}
