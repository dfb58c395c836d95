/** Program of a thread that serves S3 beside the main thread; see `process/gateway_threads.ts`. */
import { parentPort, workerData, type MessagePort } from 'node:worker_threads';
import type { RequestObservation, S3Metrics } from '../s3/observe.ts';
import { threadDriver } from '../transport/drivers/threads.ts';
import { openIdentity } from './certificates/cluster_identity.ts';
import { OwnDisks } from './disks/own_disks.ts';
import { openDistributed } from './cluster/distributed.ts';
import { Settings } from './config/settings.ts';
import { openPublicCertificates } from './gateway/public_certificates.ts';
import { openQueryApi } from './gateway/query_api.ts';
import { openUsers } from './gateway/runtime_users.ts';
import { openS3App, serveClients } from './gateway/s3_listener.ts';
import { isAddedByThreads, threadMeters } from './metrics/meters.ts';
import type { ProcessContext } from './process/context.ts';
import { LogHistory } from './process/diagnostics/log_history.ts';
import { ProcessDiagnostics } from './process/diagnostics/process_diagnostics.ts';
import { openTracer } from './process/tracing/open_tracer.ts';
import { answerMainThread } from './process/diagnostics/thread_link.ts';
import { openLogger } from './process/logger.ts';
import { Reloads } from './process/reloads.ts';
import { Shutdown } from './process/shutdown.ts';
import { healthOfMainThread } from './process/thread_health.ts';
import type { FromThread, ThreadStart, ToThread } from './process/thread_messages.ts';

/** Interval of the reports to the main thread, which also show that this thread doesn't hang. */
const reportEveryMs = 1000;
/** Time limits for running requests, and for all parts, when the process stops. */
const drainMs = 20_000;
const closeMs = 25_000;

const main = parentPort;
if (main === null) throw new Error('this program runs as a thread of s3d');
const tell = (message: FromThread, ports: MessagePort[] = []): void => main.postMessage(message, ports);

const { name, config, flags, port, certificateHost, peers, diagnosticsPort, identityChanges } =
  workerData as ThreadStart;
const log = new LogHistory();
const logger = openLogger(flags.logLevel, { isShared: true, history: log });
const shutdown = new Shutdown(logger);
const reloads = new Reloads(logger);
const roles = { gateway: true, nodes: [], dbs: [], isWholeStore: false, certificateHost };
const tracer = await openTracer({ config, roles, logger, shutdown });
const diagnostics = new ProcessDiagnostics({ config, log, tracer });
if (diagnosticsPort !== undefined) answerMainThread(diagnosticsPort, diagnostics);
const meters = threadMeters(name);
const context: ProcessContext = {
  meters,
  flags,
  config,
  settings: new Settings(config),
  roles,
  identity: await openIdentity(flags, config, { make: false }),
  logger,
  tracer,
  diagnostics,
  shutdown,
  clock: Date.now,
  fatal: (error) => tell({ type: 'failed', error }),
  onReload: (name, reload) => reloads.add(name, reload),
  mainThread: {
    peers: new Set(peers),
    identityChanges,
    driver: threadDriver((request) => tell({ type: 'connect', request }, [request.port])),
  },
};

const disks = await OwnDisks.check(config, roles);
const { backend, state, jobs } = await openDistributed(context, { disks, metrics: meters.registry });
const identities = openUsers(context, state);
const { credentials } = identities;
const server = await serveClients(context, {
  app: openS3App(context, {
    backend,
    credentials,
    queryApi: openQueryApi(context, { identities, backend }),
    metrics: reportedMetrics(),
    health: healthOfMainThread(tell),
    jobs,
  }),
  port,
  tls: config.tls ? await context.identity.certificate(certificateHost) : undefined,
  certificateFor: await openPublicCertificates(context),
});
if (config.tls) {
  reloads.add('gateway of a thread', async () =>
    server.reloadCertificates(await context.identity.certificate(certificateHost)),
  );
}
shutdown.add('S3 listener of a thread', () => server.close(drainMs), { drainsRequests: true });

main.on('message', ({ type }: ToThread) => {
  if (type === 'reload') reloads.request();
  else if (type === 'metrics') void sendMetrics();
  else void stop();
});
tell({ type: 'ready' });

async function sendMetrics(): Promise<void> {
  tell({ type: 'metrics', families: await meters.registry.families(isAddedByThreads) });
}

async function stop(): Promise<void> {
  reloads.close();
  await shutdown.close(closeMs);
  logger.flush();
  process.exit();
}

/** Returns metrics that the main thread counts, since Prometheus asks it. */
function reportedMetrics(): S3Metrics {
  let started = 0;
  let finished: RequestObservation[] = [];
  const report = (): void => {
    tell({ type: 'requests', started, finished, content: backend.content.stats() });
    started = 0;
    finished = [];
  };
  setInterval(report, reportEveryMs).unref();
  shutdown.add('metrics of a thread', async () => report());
  return {
    requestStarted: () => {
      started += 1;
    },
    requestFinished: (request) => {
      finished.push(request);
    },
  };
}
