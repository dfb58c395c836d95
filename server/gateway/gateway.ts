import { getCACertificates } from 'node:tls';
import type { Registry } from 'prom-client';
import { PolicySurvey } from '../../admin/access/policy_survey.ts';
import type { AuditControl, ClusterControl } from '../../admin/cluster/cluster_control.ts';
import { healthOf } from '../../admin/cluster/health_routes.ts';
import type { Problem } from '../../admin/cluster/verdict.ts';
import { administrators } from '../../admin/http/authenticate.ts';
import { Sessions } from '../../admin/http/sessions.ts';
import type { ClusterMaintenance, Scrubbing } from '../../admin/maintenance/ports.ts';
import type { AdminOptions, JoinEndpoint } from '../../admin/options.ts';
import type { RecoveryKeyControl } from '../../admin/recovery_key/ports.ts';
import { serveAdmin } from '../../admin/server.ts';
import type { SignInFacts } from '../../auth/policy/warnings.ts';
import type { Engine } from '../../backend/engine/engine.ts';
import { resetTagIndex } from '../../backend/engine/objects/tag_backfill.ts';
import { readUsages } from '../../backend/state/read_usage.ts';
import { formatAddress, linkTo } from '../../base/http/address.ts';
import { visibleText } from '../../base/text/visible_text.ts';
import type { S3App } from '../../s3/app.ts';
import { LockService } from '../../s3db/locks/lock_service.ts';
import { listenAny } from '../../transport/listen_any.ts';
import { expiryMetric, expiryWarnings } from '../certificates/expiry.ts';
import { recoveryDisksOf } from '../config/command_line.ts';
import { adminAddress, adminUsesTls, hostOf, servedBuckets } from '../config/roles.ts';
import type { OpenBackend, WriteReadiness } from '../features/feature.ts';
import { idlePolicyLines, signInFacts } from '../features/policy_warnings.ts';
import type { ThreadFeatures } from '../features/thread_features.ts';
import { metadataMetrics } from '../metrics/backlogs.ts';
import { jobMetrics } from '../metrics/jobs.ts';
import { adminLoginMetric, s3Metrics } from '../metrics/requests.ts';
import type { ProcessContext } from '../process/context.ts';
import { knownKeyNotes, toCredential } from '../process/credentials.ts';
import { clientTrust } from '../certificates/client_trust.ts';
import { openListeners, s3Listener } from '../process/listener_failure.ts';
import type { Started } from '../process/started.ts';
import type { StateGate } from '../process/state_gate.ts';
import { StopNotice } from '../process/stop_notice.ts';
import type { GatewayHost } from '../process/threads/gateway_threads.ts';
import { readVersion } from '../version.ts';
import type { JobBoard } from '../process/job_board.ts';
import { healthLine, linkLine } from './brief_lines.ts';
import { metricsReaders } from './metrics_token.ts';
import { providerChecks, ruleWarnings } from './provider_checks.ts';
import { warnOfUnreadableFiles } from './providers.ts';
import { openPublicCertificates } from './public_certificates.ts';
import { openQueryApi } from './query_api.ts';
import { openUsers } from './runtime_users.ts';
import { drainMs, openS3App, serveClients } from './s3_listener.ts';
import { connectionControl } from './stored_connections.ts';
import type { StoredSettings } from './stored_settings.ts';
import type { PortSharer } from '../../base/threads/connection_spread.ts';
import type { S3Server, TlsIdentity } from '../../s3/server.ts';

/** Maximum number of rows to read when the usage of all buckets is requested. The rest is left out. */
const maxUsageRows = 100_000;

/** Starts the S3 listener and the admin listener for a backend. */
export async function startGateway(
  context: ProcessContext,
  served: Omit<OpenBackend, 'usages' | 'identities' | 'clientTrust'> & {
    readonly backend: Engine;
    readonly features: ThreadFeatures;
    readonly registry: Registry;
    readonly control?: ClusterControl | AuditControl;
    readonly cluster?: ClusterMaintenance;
    readonly fileScrub?: Scrubbing;
    readonly join?: JoinEndpoint | undefined;
    readonly recoveryKey?: RecoveryKeyControl;
    readonly jobs: JobBoard;
    readonly gate?: StateGate;
    readonly storedSettings: StoredSettings;
    readonly shareStorage: GatewayHost['shareStorage'];
  },
): Promise<Started> {
  const { config, roles, identity, shutdown, logger, clock, onReload, threads } = context;
  const { backend, engine, state, registry, control, join, jobs, storedDialect, gate } = served;
  const notice = new StopNotice();
  // The admin listener opens first, and must not invite clients to a closed port.
  let starting = context.flags.shardsOnly ? [] : ['this process is starting: its S3 port is not open yet'];
  const ofStore = {
    ...served.view,
    obstacles: async () => [...(await served.view.obstacles()), ...backend.keyProblems()],
  };
  const signIn = (): SignInFacts => signInFacts(context.settings);
  const policySurvey = new PolicySurvey({ engine, state, signIn });
  const ofFeatures = async (kind: keyof WriteReadiness): Promise<Problem[]> =>
    (await Promise.all(features.writeReadiness.map((read) => read()))).flatMap((found) => found[kind]);
  const view = {
    ...ofStore,
    writeObstacles: async () =>
      (await Promise.all([ofStore.writeObstacles(), ofFeatures('obstacles')])).flat(),
    diversions: () => ofFeatures('diversions'),
    dialect: () => storedDialect.name,
    checkedBeforeSleepMs: () => context.diskSleep?.checkedMs,
    policies: idlePolicyLines(policySurvey),
    suggestions: async () =>
      (
        await Promise.all([
          context.suggestions?.() ?? [],
          ofStore.suggestions?.() ?? [],
          ...features.suggestions.map((read) => read()),
        ])
      ).flat(),
    ...(knownKeyNotes(config).length > 0 && {
      notes: async () => [...knownKeyNotes(config), ...((await ofStore.notes?.()) ?? [])],
    }),
    obstacles: () =>
      notice.obstacles(async () => [
        ...starting,
        ...(await ofStore.obstacles()),
        ...features.ownHealth.flatMap((own) => own.obstacles()),
      ]),
    warnings: async () => [
      ...(
        await Promise.all([
          ofStore.warnings?.() ?? [],
          jobs.delays(),
          // During the start, `[apply]` may still make what the rules name.
          starting.length === 0 ? checkRules() : [],
          ...features.warnings.map((read) => read()),
        ])
      ).flat(),
      ...expiryWarnings(identity.used(), clock()),
      ...jobs.warnings(),
      ...features.ownHealth.flatMap((own) => own.warnings()),
    ],
  };
  expiryMetric(registry, identity.used);
  jobMetrics(registry, () => jobs.known(), context.admission);
  const gcDelayMs = (): number => context.settings.current.gc.delay;
  jobs.link('gc', { progress: metadataMetrics(registry, { state: engine.state, gcDelayMs, clock }) });
  const host = hostOf(roles, config);
  const relayPort = config.admin.relay_port;
  const isAdminSecure = adminUsesTls(config);
  const certificate = isAdminSecure ? await identity.certificate(host) : undefined;
  const clients: { tls?: TlsIdentity; server?: Pick<S3Server, 'reloadCertificates'> } = {};
  const certificateFor = await openPublicCertificates(context, (tls) => {
    clients.tls = tls;
    clients.server?.reloadCertificates(tls);
  });
  await warnOfUnreadableFiles(context);
  const identities = openUsers(context, state);
  const { directory, users, credentials } = identities;
  const checkRules = ruleWarnings(context, identities);
  const locks = new LockService({ database: gate?.guardingLocks(state) ?? state, logger });
  shutdown.add('locks', async () => locks.close());

  const { port } = config;
  const adminAt = adminAddress(config);
  const metrics = s3Metrics(registry);
  const health = healthOf(view);
  const queryApi = openQueryApi(context, { identities, backend, gate });
  const app: S3App = openS3App(context, {
    backend,
    state,
    credentials,
    storedDialect,
    gate,
    queryApi,
    mounts: () => mounts,
    metrics,
    health,
    jobs,
  });
  jobs.include(() => context.threads?.figures.flatMap((thread) => thread.jobs) ?? []);
  const usages: OpenBackend['usages'] = () => readUsages(engine.state, { maxRows: maxUsageRows });
  const trustOf: AdminOptions['clientTrust'] =
    config.tls && certificate !== undefined
      ? (name) =>
          clientTrust(config, { host: name, own: { cert: certificate.cert, caFile: context.flags.tlsCa } })
      : undefined;
  const features = served.features.start({
    ...{ engine, state, usages, identities, storedDialect },
    view: ofStore,
    clientTrust: trustOf,
    backupSource: served.backupSource,
  });
  let s3App: S3App | undefined;
  const adminOptions = {
    ...features.admin,
    view,
    control,
    // All routes ask this, except those that only show the state of the store.
    outdated: async (kind: 'read' | 'write') => {
      await context.diskSleep?.wake();
      return gate?.refusal(kind);
    },
    join,
    locks,
    recoveryKey: served.recoveryKey,
    diagnostics: context.diagnostics,
    users,
    directory,
    allowsExampleKeys: config.minio.well_known_keys,
    access: { configured: config.auth.map(toCredential), clock },
    signIn,
    dialect: () => context.settings.dialect,
    policySurvey,
    clientTrust: trustOf,
    configuredBuckets: config.buckets,
    website: config.website,
    tiers: backend.tiers,
    undo: backend.undo,
    maintenance: {
      version: readVersion,
      inspector: backend.inspector,
      servedBuckets: served.cluster === undefined ? servedBuckets(config) : [],
      cluster: served.cluster,
      fileScrub: served.fileScrub,
    },
    jobs,
    peerAuthorities:
      isAdminSecure || relayPort !== undefined
        ? async () => [
            (await identity.certificate(host)).ca,
            ...(certificateFor === undefined ? [] : getCACertificates()),
          ]
        : undefined,
    config: served.storedSettings,
    connections: connectionControl(served.storedSettings, context.settings, {
      ...providerChecks(context, directory),
      requireFormat: engine.requireFormat,
    }),
    backend,
    s3: app,
    accounts: credentials,
    resetTagIndex: (bucket: string) => resetTagIndex(engine, bucket),
    usages,
    registry,
    region: config.region,
    logger,
    authenticate: administrators({
      credentials,
      region: config.region,
      clock,
      hosts: config.admin.hosts,
      logger,
    }),
    hosts: config.admin.hosts,
    mayReadMetrics: await metricsReaders(context),
    loginThrottle: identities.loginThrottle,
    onFailedLogin: adminLoginMetric(registry),
    console: {
      sessions: new Sessions({
        clusterSecret: identity.secret,
        credentials,
        state,
        clock,
        lifetimeMs: config.admin.session_duration,
      }),
      credentials,
      directory,
      passwords: identities.passwords,
      providers: identities.providers,
      temporary: identities.sessions,
      sealer: identities.sealer,
      ownHosts: [
        ...config.admin.hosts,
        ...[host, config.host, adminAt.host, 'localhost', '127.0.0.1', '::1'].map((name) =>
          formatAddress({ host: name, port: adminAt.port }),
        ),
      ],
      rootUser: recoveryDisksOf(config.file) === undefined ? undefined : config.auth[0]?.access_key_id,
      clock,
      s3App: () => s3App,
      s3Listener: { port, tls: config.tls, url: config.proxy.s3_url },
    },
    port: adminAt.port,
    identity: certificate,
    certificateFor,
    proxy: config.proxy,
  };
  const mounts = features.mounts(adminOptions);
  const s3 = s3Listener(config);
  const setBy =
    config.admin.port === undefined
      ? { name: 'admin, 1000 above S3' }
      : { name: 'admin', key: '[admin] port', flag: false };
  const listeners = [s3, { ...s3, ...adminAt, ...setBy }];
  const admin = await openListeners(config, listeners, () =>
    listenAny(adminAt, (host) => serveAdmin({ ...adminOptions, host })),
  );
  shutdown.add('admin listener', () => admin.close());
  if (relayPort !== undefined) {
    const relayAt = { host, bind: roles.nodes[0]?.bind ?? config.bind, port: relayPort };
    const own = await identity.certificate(host);
    const relay = await openListeners(
      config,
      [{ ...relayAt, name: 'relay', key: '[admin] relay_port', flag: false }],
      () =>
        listenAny(relayAt, (address) => admin.serveRelay({ host: address, port: relayPort, identity: own })),
    );
    shutdown.add('relay listener', () => relay.close());
    onReload('relay listener', async () => relay.reloadCertificates(await identity.certificate(host)));
  }
  shutdown.add('streams of diagnostics', async () => context.diagnostics?.close());

  const reloadCertificatesOf = (secured: readonly Pick<typeof admin, 'reloadCertificates'>[]): void => {
    if (certificate === undefined) return;
    onReload('gateway', async () => {
      const next = await identity.certificate(host);
      for (const listener of secured) listener.reloadCertificates(next);
    });
  };
  const adminUrl = `${isAdminSecure ? 'https' : 'http'}://${formatAddress({ host: adminAt.host, port: admin.port })}`;
  // Shard nodes need the rest of a gateway, because they take part in repair and report their health.
  if (context.flags.shardsOnly) {
    reloadCertificatesOf([admin]);
    return { url: adminUrl, lines: [`admin ${adminUrl}`] };
  }

  const prepared = await features.prepare(adminOptions);
  // PostgreSQL may have connections only for the main thread.
  const gatewayThreads = threads?.gateways === 1 ? undefined : threads;
  if (threads !== undefined && (config.tls || config.backend === 'distributed')) {
    threads.share({ certificate: certificate ?? (await identity.certificate(host)) });
    onReload('certificate of the threads', async () =>
      threads.share({ certificate: await identity.certificate(host) }),
    );
  }
  const listen = (sharer?: PortSharer): Promise<S3Server> =>
    serveClients(context, {
      app,
      certificateFor,
      sharer,
      tls: config.tls ? (clients.tls ?? certificate) : undefined,
    });
  const server = await (gatewayThreads?.serveClients({
    metrics,
    health,
    listen,
    shareStorage: served.shareStorage,
    verifyPassword: (login) => identities.providers.verifyPassword(login),
    checkGuess: identities.checkGuess,
    mounts,
  }) ?? listen());
  clients.server = server;
  s3App = app;
  starting = [];
  void checkRules();
  shutdown.add(
    'S3 listener',
    async () => {
      server.dismissClients();
      await notice.announce();
      s3App = undefined;
      await server.close(drainMs);
    },
    { drainsRequests: true },
  );
  reloadCertificatesOf(config.tls && clients.tls === undefined ? [server, admin] : [admin]);

  const scheme = config.tls ? 'https' : 'http';
  const url = `${scheme}://${formatAddress({ host: config.host, port: server.port })}`;
  const s3At = { isSecure: config.tls, host: config.host, port: server.port };
  return {
    url,
    brief: async () => ({
      url: linkTo(s3At),
      lines: [
        ...prepared.map(visibleText),
        linkLine('S3', s3At),
        linkLine('console', {
          isSecure: isAdminSecure,
          host: adminAt.host,
          port: admin.port,
          path: '/console/',
        }),
        visibleText(await healthLine(view)),
      ],
    }),
    lines: [
      `S3 ${url} (region ${config.region}${config.any_region ? ', or any other' : ''})`,
      `admin ${adminUrl}`,
      `console ${adminUrl}/console/`,
      ...prepared.map(visibleText),
    ],
  };
}
