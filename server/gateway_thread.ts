/** Program of a thread that serves S3; see `process/threads/threads.ts`. */
import { flushCompileCache } from 'node:module';
import type { Socket } from 'node:net';
import type { MessagePort } from 'node:worker_threads';
import type { Engine } from '../backend/engine/engine.ts';
import type { GlobalState } from '../backend/state/global_state.ts';
import type { Calls } from '../base/threads/calls.ts';
import { ProviderError } from '../iam/providers/errors.ts';
import { UserRefusedError } from '../iam/store/user_refusals.ts';
import type { S3App } from '../s3/app.ts';
import type { Health, HealthCheck } from '../s3/minio/paths.ts';
import type { RequestObservation, S3Metrics } from '../s3/observe.ts';
import type { S3Server, TlsIdentity } from '../s3/server.ts';
import { UnavailableError, UnknownOutcomeError } from '../s3db/errors.ts';
import { ThreadStorage } from '../shards/thread_storage.ts';
import { hostOf } from './config/roles.ts';
import { replicaThrough, type NearbyReplica } from './database/hosted_replica.ts';
import { OwnDisks } from './disks/own_disks.ts';
import type { JobBoard } from './process/job_board.ts';
import { openQueryApi } from './gateway/query_api.ts';
import { openUsers } from './gateway/runtime_users.ts';
import { drainMs, openS3App, serveClients } from './gateway/s3_listener.ts';
import { isAddedByGateways } from './metrics/meters.ts';
import { sharedReading } from './metrics/reading.ts';
import type { FilesystemAccess, GatewayHostOffer, GatewayOffer } from './process/threads/offers.ts';
import { runThread, type RoleContext } from './process/threads/run_thread.ts';
import type { NearbyNode } from './shard_host/own_node.ts';
import type { Identity } from './certificates/identity.ts';
import { chooseByName, defaultCertificate, withContext } from './certificates/public_certificate.ts';
import { LoadMeter } from './process/threads/demand.ts';
import { Handed } from './process/threads/handed.ts';
import type { StateGate } from './process/state_gate.ts';
import type { StoredDialect } from './process/stored_dialect.ts';

const reportEveryMs = 1000;
/** Time after which a health check fails if the main thread hasn't answered. */
const healthMs = 10_000;

await runThread({
  offer: gateway,
  errors: [ProviderError, UnavailableError, UnknownOutcomeError, UserRefusedError],
  addsMetric: isAddedByGateways,
});

function gateway(ofProcess: RoleContext, main: Calls<GatewayHostOffer>): GatewayOffer {
  const { config, roles, shutdown, logger } = ofProcess;
  const certificate = new Handed<Identity>(logger);
  const handedKeys = new Handed<Uint8Array>(logger);
  let publicCertificates: ReturnType<typeof withContext>[] = [];
  const byAddress = (): TlsIdentity | undefined =>
    defaultCertificate(config.public_certificates, publicCertificates);
  // The main thread looks after the shard nodes. This one only uses them.
  const context = {
    ...ofProcess,
    identity: { ...ofProcess.identity, certificate: certificate.read },
    onReload: certificate.onReload,
    handedKeys,
    roles: { ...roles, nodes: [], isWholeStore: false, certificateHost: hostOf(roles, config) },
  };
  const nodes = {
    get ids() {
      return roles.nodes.map(({ id }) => id);
    },
    current: new Map<number, NearbyNode>(),
  };
  const replicas = new Map<number, NearbyReplica>();
  let filesystem: FilesystemAccess | undefined;
  // Each thread compiles what it imports, so it loads only its own backend.
  const openBackend = async (): Promise<{
    backend: Engine;
    state: GlobalState;
    jobs: JobBoard;
    storedDialect?: StoredDialect;
    gate?: StateGate;
  }> => {
    if (filesystem !== undefined) {
      const parts = { access: filesystem, registry: context.meters.registry };
      return import('./backends/filesystem.ts').then(({ joinFilesystem }) => joinFilesystem(context, parts));
    }
    const { openDistributed } = await import('./backends/distributed.ts');
    return openDistributed(context, {
      disks: await OwnDisks.check(config, { nodes: [], dbs: [] }),
      nodes,
      databases: { ids: [...replicas.keys()], current: replicas },
      metrics: context.meters.registry,
    });
  };
  let app: S3App | undefined;
  let server: S3Server | undefined;
  return {
    useSecrets: (secrets) => {
      if (secrets.certificate !== undefined) certificate.use(secrets.certificate);
      if (secrets.keys !== undefined) handedKeys.use(secrets.keys);
      publicCertificates = secrets.publicCertificates?.map(withContext) ?? publicCertificates;
      const tls = byAddress();
      if (tls !== undefined) server?.reloadCertificates(tls);
    },
    useNode: (id: number, port: MessagePort) =>
      void nodes.current.set(id, { store: new ThreadStorage(port) }),
    useReplica: (access) => void replicas.set(access.id, replicaThrough(access)),
    useFilesystem: (access) => void (filesystem = access),
    open: async () => {
      const { backend, state, jobs, storedDialect, gate } = await openBackend();
      // Frees this thread's copy of the compiler's cache.
      flushCompileCache();
      const identities = openUsers(context, state);
      app = openS3App(context, {
        backend,
        state,
        storedDialect,
        gate,
        credentials: identities.credentials,
        queryApi: openQueryApi(context, {
          identities: { ...identities, checkGuess: (guess) => main.call('checkGuess', guess) },
          backend,
          gate,
          ldap: { verifyPassword: (login) => main.call('verifyPassword', login) },
        }),
        mounts: () => ({
          minioAdmin: (request) => main.call('minioAdmin', request),
          bucketSpace: (bucket) => main.call('bucketSpace', bucket),
          siteApi: (call) => main.call('siteApi', call),
        }),
        metrics: reportedMetrics(context, { main, backend, jobs }),
        health: healthOf(main),
        jobs,
      });
    },
    listen: async (place) => {
      if (app === undefined) throw new Error('the gateway is not open');
      const pass = (socket: Socket, to: number): void => {
        main.tell('pass', socket, to);
        // A socket can move only until its first byte is read.
        main.flush();
      };
      const certificateFor =
        publicCertificates.length === 0
          ? undefined
          : (name: string) => chooseByName(publicCertificates, name)?.context;
      const tls = config.tls ? (byAddress() ?? (await certificate.read())) : undefined;
      const listening = await serveClients(context, { app, tls, certificateFor, sharer: { ...place, pass } });
      server = listening;
      if (config.tls && byAddress() === undefined)
        context.onReload('gateway of a thread', async () =>
          listening.reloadCertificates(await certificate.read()),
        );
      shutdown.add('S3 listener of a thread', () => listening.close(drainMs), { drainsRequests: true });
    },
    adopt: (socket) => server?.adopt(socket),
    rebalance: () => server?.rebalance(),
    dismissClients: () => server?.dismissClients(),
  };
}

/** Returns metrics that the main thread counts, because it records the history. */
function reportedMetrics(
  { shutdown }: RoleContext,
  {
    main,
    backend,
    jobs,
  }: { readonly main: Calls<GatewayHostOffer>; readonly backend: Engine; readonly jobs: JobBoard },
): S3Metrics {
  const meter = new LoadMeter();
  let started = 0;
  let finished: RequestObservation[] = [];
  const report = (): void => {
    main.tell('report', {
      started,
      finished,
      load: meter.take(),
      content: backend.content.stats(),
      jobs: jobs.statuses(),
    });
    started = 0;
    finished = [];
  };
  setInterval(report, reportEveryMs).unref();
  shutdown.add('metrics of a thread', async () => report());
  return {
    requestStarted: () => {
      meter.requestStarted();
      started += 1;
    },
    requestFinished: (request) => {
      meter.requestFinished();
      finished.push(request);
    },
  };
}

/** A check that throws has failed; `/health` shows its error. */
function healthOf(main: Calls<GatewayHostOffer>): Health {
  const reading = (check: HealthCheck): (() => Promise<boolean | undefined>) =>
    sharedReading(() => main.call('health', check), { waitMs: healthMs });
  const readings = { ready: reading('ready'), write: reading('write') };
  return async (check) => (await readings[check]()) === true;
}
