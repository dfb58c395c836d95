import type { OwnServers } from '../../transport/drivers/in_process.ts';
import type { Admission } from '../../base/async/admission.ts';
import type { Logger } from '../../base/logger.ts';
import type { Tracer } from '../../base/tracing.ts';
import type { RowChanges } from '../../s3db/tables/row_changes.ts';
import type { SharedThread } from '../../shards/store/disk_pace.ts';
import type { Config } from '../config/config.ts';
import type { Settings } from '../config/settings.ts';
import type { Flags } from '../config/flags.ts';
import type { ClusterIdentity } from '../certificates/cluster_identity.ts';
import type { DiskSleep } from './disk_sleep.ts';
import type { ProcessDiagnostics } from './diagnostics/process_diagnostics.ts';
import type { Meters } from '../metrics/meters.ts';
import type { Shutdown } from './shutdown.ts';
import type { Roles } from '../config/roles.ts';
import type { MemoryPlan } from '../config/memory.ts';

/** Config, identity and services that all parts of a thread share. */
export interface ThreadContext {
  readonly flags: Flags;
  readonly config: Config;
  /** The config with the values that were changed at run time. */
  readonly settings: Settings;
  readonly roles: Roles;
  readonly identity: ClusterIdentity;
  readonly logger: Logger;
  /** Absent while tracing is off. */
  readonly tracer?: Tracer | undefined;
  /** Requests and log for `s3d admin trace`, `top` and `logs`. Absent if s3d is used as a library. */
  readonly diagnostics?: ProcessDiagnostics;
  readonly shutdown: Shutdown;
  /** Returns milliseconds since 1970. */
  readonly clock: () => number;
  /**
   * Reports that a part can't continue safely, for example after a disk failure. The process then ends with the first
   * error that was reported.
   */
  readonly fatal: (error: Error) => void;
  /** Registers a function that runs on SIGHUP, never twice at the same time. */
  readonly onReload: (name: string, reload: () => Promise<void>) => void;
  /** Absent if s3d runs as a library or for a single command. */
  readonly memory?: MemoryPlan | undefined;
  /** Metrics of this thread. Absent if s3d runs as a library or for a single command. */
  readonly meters?: Meters;
  /** Shared by the background jobs of all threads. Absent if s3d runs for a single command. */
  readonly admission?: Admission | undefined;
  /** Absent unless `[disks] sleep_after` is set. */
  readonly diskSleep?: DiskSleep | undefined;
  /** Replicas that the threads of this process reach without the network. */
  readonly ownServers?: OwnServers | undefined;
  /** Counts the writes of this process's replicas, for the caches of rows in all threads. */
  readonly rowChanges?: RowChanges | undefined;
  /** Tells the shard nodes of this thread about its clients. Absent: each node knows only its own. */
  readonly sharedThread?: SharedThread;
}
