import type { Admission } from '../../base/async/admission.ts';
import type { Driver, ServerTls } from '../../transport/driver.ts';
import type { DbAddress } from '../cluster/db_address.ts';
import type { ReplicaList } from '../cluster/replica_list.ts';
import type { Registry } from 'prom-client';
import type { DriverName } from '../../transport/drivers/select.ts';
import type { CommandForms } from '../wire/command.ts';
import type { DriverTiming } from '../driver/driver.ts';
import type { ReplicaFailedError } from '../driver/driver_errors.ts';
import type { FileSystem } from '../../base/files/file_system.ts';
import type { Logger } from '../../base/logger.ts';
import type { Tracer } from '../../base/tracing.ts';
import type { Retention } from '../driver/log_retention.ts';
import type { ComparisonTiming } from '../state/state_comparer.ts';
import type { TablesMemory } from '../tables/level_tables.ts';
import type { RowChanges } from '../tables/row_changes.ts';

/** The cluster with which the last recovery of this host went on. */
export interface RecoveredCluster {
  readonly id: string;
  /** File that says so, for messages. */
  readonly file: string;
}

export interface S3dbServerOptions extends DbAddress {
  /** IP address to listen on instead of `host`, which stays the address that peers connect to. */
  readonly bind?: string | undefined;
  /** Directory of the replica. Created if it does not exist. */
  readonly directory: string;
  /** Every `[[db]]` of the configuration. May include this replica. */
  readonly peers: readonly DbAddress[];
  /** If given, this replica publishes the replica list while it leads. */
  readonly discovery?: {
    /** Further replicas to ask for the cluster: those that a seed has named, or that the host remembers. */
    readonly hints?: readonly DbAddress[];
    /** Reason why this replica must not found a cluster, for the log. Absent: it may. */
    readonly mustJoin?: string | undefined;
    /** Called about twice a second with the newest known list. */
    readonly remember?: (list: ReplicaList) => Promise<void>;
  };
  /** If given, the replica takes part only in this cluster, or in one that was recovered from it. */
  readonly recovered?: RecoveredCluster | undefined;
  /** Reason why an empty replica must not found a cluster. Unlike `mustJoin`, it doesn't imply that one is running. */
  readonly mustNotFound?: string | undefined;
  /**
   * Certificate, key and CA in PEM format. The certificate must be valid for the name under which other replicas know
   * this one, `db-<id>.<cluster>.s3d`, and for the host name of the REST service.
   */
  readonly tls: ServerTls;
  readonly region: string;
  readonly credentials: { readonly accessKeyId: string; readonly secretAccessKey: string };
  readonly transport: {
    readonly driver: DriverName | Driver;
    /** The transport's own name for the cluster. It is part of the names in certificates. */
    readonly clusterId: string;
    readonly secret: Uint8Array;
    readonly tracer?: Tracer | undefined;
  };
  readonly logger: Logger;
  /**
   * Called once if the log or the state has failed. Nothing is served any more, and the replica must be closed.
   */
  readonly onFatal: (error: ReplicaFailedError) => void;
  /**
   * Whether the process goes on without this replica. Data that the disk can't read is then left as it is, so that the
   * disk is reported as failed. Default: it is quarantined like damaged data, and the replica is rebuilt from its peers.
   */
  readonly canFailAlone?: boolean;
  readonly timing?: DriverTiming;
  readonly retention?: Retention;
  /** Free disk space below which only deletes are accepted. Default 256 MiB. */
  readonly reserveBytes?: number;
  /** Sizes of the state's caches. */
  readonly memory?: TablesMemory;
  /** Registry for the metrics. Default: a new one. */
  readonly registry?: Registry;
  /** Returns whether an Authorization header may read `/metrics` without a signature. Default: none may. */
  readonly mayReadMetrics?: (authorization: string | undefined) => boolean;
  /** File system of the log. Default: the real one. */
  readonly fileSystem?: FileSystem;
  /** Slots (`id` in the configuration) of the replicas that should lead whenever they can. Default: none. */
  readonly preferredLeaders?: readonly number[];
  /** Delays before leadership is transferred to a preferred replica. */
  readonly preference?: { readonly settleMs: number; readonly pauseMs: number };
  /** Delays and intervals for comparing the replicas' states. */
  readonly comparison?: ComparisonTiming;
  /** Lets a comparison of the replicas rest for the clients of this process. */
  readonly admission?: Admission | undefined;
  /** Wakes sleeping disks. A leader whose write has to wait for them would step down. */
  readonly wakeDisks?: (() => Promise<void> | undefined) | undefined;
  /** Shared by the replicas of this database in this process, and by the threads that keep copies of its rows. */
  readonly rowChanges?: RowChanges | undefined;
  /** Encodings of the commands that this program supports. */
  readonly commandForms?: CommandForms;
  /** Size at which a new segment of the log begins. The log is compacted by whole segments. Default 32 MiB. */
  readonly logSegmentBytes?: number;
}
