import { workerData } from 'node:worker_threads';
import { Admission } from '../../../base/async/admission.ts';
import { Calls, type Functions } from '../../../base/threads/calls.ts';
import type { ErrorKinds } from '../../../base/threads/errors.ts';
import { RowChanges } from '../../../s3db/tables/row_changes.ts';
import { identityWith } from '../../certificates/cluster_identity.ts';
import { Settings } from '../../config/settings.ts';
import { DiskSleep } from '../disk_sleep.ts';
import { threadMeters, type Meters } from '../../metrics/meters.ts';
import type { ProcessContext } from '../context.ts';
import { LogHistory } from '../diagnostics/log_history.ts';
import { ProcessDiagnostics } from '../diagnostics/process_diagnostics.ts';
import { answerMainThread } from '../diagnostics/thread_link.ts';
import { keepMemoryBudget } from '../memory_pressure.ts';
import { openLogger } from '../logger.ts';
import { Reloads } from '../reloads.ts';
import { Shutdown } from '../shutdown.ts';
import { openTracer } from '../tracing/open_tracer.ts';
import type { MainOffer, ThreadOffer, ThreadStart } from './offers.ts';
import { useLayout } from '../layout.ts';

/** Time limit for all parts when the process stops. */
const closeMs = 25_000;

export type RoleContext = ProcessContext & { readonly meters: Meters };

interface Role<Main extends Functions<Main>> {
  /** Returns the functions by which the main thread puts this thread to work. */
  readonly offer: (context: RoleContext, main: Calls<Main>) => object;
  /** Errors of the main thread's functions that this thread tells apart. */
  readonly errors?: ErrorKinds;
  /** Chooses the metrics that this thread adds to those of the process. Default: all. */
  readonly addsMetric?: (name: string) => boolean;
}

/** Opens the log, the metrics and the settings of a thread beside the main one, and obeys the main thread. */
export async function runThread<Main extends Functions<Main> = object>(role: Role<Main>): Promise<void> {
  const { name, config, flags, memory, roles, shared, port, diagnosticsPort } = workerData as ThreadStart;
  const { admission, diskSleep, ownServers, rowChanges, cluster } = workerData as ThreadStart;
  const log = new LogHistory();
  const logger = openLogger(flags, { isShared: true, history: log, configFile: config.file });
  const shutdown = new Shutdown(logger);
  const reloads = new Reloads(logger);
  const tracer = await openTracer({ config, roles, logger, shutdown });
  const diagnostics = new ProcessDiagnostics({ config, log, tracer });
  if (diagnosticsPort !== undefined)
    shutdown.add('feeds of a thread', answerMainThread(diagnosticsPort, diagnostics));
  if (memory !== undefined) keepMemoryBudget(memory);
  const context: RoleContext = {
    meters: threadMeters(name, () => main.call('scrape')),
    flags,
    memory,
    config,
    settings: new Settings(config),
    roles,
    identity: identityWith(cluster, { flags, config }),
    logger,
    tracer,
    diagnostics,
    shutdown,
    clock: Date.now,
    fatal: (error) => main.tell('failed', error),
    onReload: (part, reload) => reloads.add(part, reload),
    mainThread: shared,
    ownServers,
    rowChanges: rowChanges && new RowChanges(rowChanges),
    admission: admission && new Admission({ shared: admission }),
    diskSleep: diskSleep && new DiskSleep(diskSleep),
  };
  const offer: ThreadOffer = {
    ping: () => undefined,
    metrics: () => context.meters.registry.families(role.addsMetric),
    reload: () => reloads.request(),
    useSettings: (current, ignored, layout) => {
      useLayout(context, layout);
      diagnostics.withhold(current);
      context.settings.use(current, ignored);
    },
    stop: () => {
      reloads.close();
      return shutdown.close(closeMs).finally(() => logger.flush());
    },
  };
  const main: Calls<MainOffer> = new Calls(port, {
    offer,
    errors: role.errors ?? [],
    onClose: () => process.exit(),
  });
  Object.assign(offer, role.offer(context, main));
}
