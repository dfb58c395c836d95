/** Interfaces of the calls between the threads of a process. */
import type { Socket } from 'node:net';
import type { MessagePort } from 'node:worker_threads';
import type { OwnServers } from '../../../transport/drivers/in_process.ts';
import type { MinioAdminApi } from '../../../auth/minio_admin_api.ts';
import type { SiteApi } from '../../../auth/site_calls.ts';
import type { ContentStats } from '../../../backend/engine/content/content_control.ts';
import type { JobStatus } from '../../../base/async/job.ts';
import type { CheckGuess } from '../../../iam/login/password_guesses.ts';
import type { Providers } from '../../../iam/providers/providers.ts';
import type { SharedFiles } from '../../../backend/filesystem/filesystem_backend.ts';
import type { BucketSpace } from '../../../s3/exchange.ts';
import type { HealthCheck } from '../../../s3/minio/paths.ts';
import type { RequestObservation } from '../../../s3/observe.ts';
import type { Config } from '../../config/config.ts';
import type { Flags } from '../../config/flags.ts';
import type { Roles } from '../../config/roles.ts';
import type { Family } from '../../metrics/registry.ts';
import type { MemoryPlan } from '../../config/memory.ts';
import type { PortSharer } from '../../../base/threads/connection_spread.ts';
import type { ClusterIdentity } from '../../certificates/cluster_identity.ts';
import type { Identity } from '../../certificates/identity.ts';
import type { CertificateCopy } from '../../certificates/public_certificate.ts';
import type { Load } from './demand.ts';
import type { Layout } from '../layout.ts';

export interface SharedByThreads {
  /** Number of changes to identities, in memory that all threads share. */
  readonly identityChanges: Int32Array;
  /** Number of gateway threads, when all of them run. */
  readonly gateways: number;
  /** Number of threads among which the cache and the memory for transfers are divided now, in shared memory. */
  readonly sharers: Int32Array;
  /** Minute since 1970 in which a thread last could not queue an event, or 0, in shared memory. */
  readonly eventLossMinute: Int32Array;
  /** Memory of the process's `StateGate`. */
  readonly stateGate: SharedArrayBuffer;
}

/** Arguments of a thread. */
export interface ThreadStart {
  /** Name in the metrics and in `top -H`, such as `gateway-1`. */
  readonly name: string;
  readonly config: Config;
  readonly flags: Flags;
  readonly memory: MemoryPlan | undefined;
  readonly roles: Roles;
  /** State of the process's `Admission`. */
  readonly admission: Int32Array | undefined;
  /** State of the process's `DiskSleep`. */
  readonly diskSleep: Int32Array | undefined;
  /** Memory of the process's `RowChanges`. */
  readonly rowChanges: SharedArrayBuffer | undefined;
  readonly ownServers: OwnServers | undefined;
  readonly cluster: Pick<ClusterIdentity, 'clusterId' | 'secret'>;
  readonly shared: SharedByThreads;
  /** Port for the calls to and from the main thread. */
  readonly port: MessagePort;
  /** Port over which the main thread reads this thread's requests and log. */
  readonly diagnosticsPort: MessagePort | undefined;
}

/** Offer of every thread to the main thread. */
export interface ThreadOffer {
  ping(): void;
  metrics(): Promise<readonly Family[]>;
  reload(): void;
  useSettings(config: Config, ignored: ReadonlyMap<string, string>, layout: Layout): void;
  /** Closes all parts, and resolves with whether they closed cleanly. The thread ends with its port. */
  stop(): Promise<boolean>;
}

/** Offer of the main thread to every thread. */
export interface MainOffer {
  failed(error: Error): void;
  /** Returns the metrics of the whole process. */
  scrape(): Promise<string>;
}

export interface StorageOffer {
  /** Runs a shard node or a replica for as long as the port is open; see `disks/hosted_part.ts`. */
  host(port: MessagePort): void;
}

/** Connection to a database replica that runs on another thread. */
export interface ReplicaAccess {
  readonly id: number;
  readonly port: MessagePort;
  /** Whether the replica is healthy and whether it leads, in shared memory. */
  readonly standing: Int32Array;
}

/** Content directory of the filesystem backend, and ports to its two databases on the main thread. */
export interface FilesystemAccess {
  readonly files: SharedFiles;
  readonly metadata: MessagePort;
  readonly users: MessagePort;
}

/**
 * Secrets that the main thread uses. Gateway threads don't read the files: by the time one starts, these may be gone, or
 * hold a key that the other threads lack.
 */
export interface Secrets {
  readonly certificate?: Identity;
  readonly publicCertificates?: readonly CertificateCopy[];
  /** Content of the key file, or output of the key command. */
  readonly keys?: Uint8Array;
}

export interface GatewayOffer {
  /** Replaces the secrets that are given. */
  useSecrets(secrets: Secrets): void;
  /** Passes on a shard node of this process that has entered service. It leaves by closing the port. */
  useNode(id: number, port: MessagePort): void;
  useReplica(access: ReplicaAccess): void;
  useFilesystem(access: FilesystemAccess): void;
  open(): Promise<void>;
  listen(place: Omit<PortSharer, 'pass'>): Promise<void>;
  adopt(socket: Socket): void;
  rebalance(): void;
  dismissClients(): void;
}

/** State of a gateway thread's cache, jobs and load. */
export interface GatewayFigures {
  readonly load: Load;
  readonly content: ContentStats;
  readonly jobs: readonly JobStatus[];
}

/** APIs that features mount on the S3 port. They run only on the main thread. */
export interface S3Mounts {
  readonly minioAdmin: MinioAdminApi;
  readonly siteApi: SiteApi;
  readonly bucketSpace: BucketSpace;
}

/** Offer of the main thread to a gateway thread. */
export interface GatewayHostOffer extends S3Mounts {
  /** Counts the requests since the last report, for the metrics and the history. */
  report(
    figures: GatewayFigures & {
      readonly started: number;
      readonly finished: readonly RequestObservation[];
    },
  ): void;
  /** All threads ask the main one, so that they give a probe the same answer. */
  health(check: HealthCheck): Promise<boolean>;
  /** The main thread counts wrong passwords for all, so that more threads don't allow more guesses. */
  verifyPassword: Providers['verifyPassword'];
  checkGuess: CheckGuess;
  pass(socket: Socket, to: number): void;
}
