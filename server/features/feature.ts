import type { Hono } from 'hono';
import type { Registry } from 'prom-client';
import type { Suggestion } from '../../admin/cluster/api.ts';
import type { ClusterView } from '../../admin/cluster/cluster_view.ts';
import type { Problem } from '../../admin/cluster/verdict.ts';
import type { AdminEnv, AdminOptions } from '../../admin/options.ts';
import type { EngineContext } from '../../backend/engine/context.ts';
import type { EnginePorts, EngineWorker } from '../../backend/engine/engine.ts';
import type { DiskSource } from '../../backend/migration/disks/source.ts';
import type { SendToHost } from '../../backend/minio_disks/host_calls.ts';
import type { ChangeObserver } from '../../backend/object_changes.ts';
import type { RemoteUses } from '../../backend/remotes/remote.ts';
import type { StoredRemotes } from '../../backend/remotes/stored_remotes.ts';
import type { GlobalState } from '../../backend/state/global_state.ts';
import type { ProcessContext } from '../process/context.ts';
import type { JobBoard } from '../process/job_board.ts';
import type { S3Mounts } from '../process/threads/offers.ts';
import type { Identities } from './identities.ts';
import type { StoredDialect } from '../process/stored_dialect.ts';

/**
 * Hooks by which a feature extends a gateway. `check`, `observer` and `worker` are called in each thread that has an
 * engine. The other hooks are called only in the main thread.
 */
export interface Feature<Worker extends EngineWorker | undefined = undefined, Part = unknown> {
  /** Runs before the engine opens. Throws a UsageError if the config can't be used. */
  check?(context: ProcessContext): void;
  /** Creates the observer, which adds rows to each change of an object. */
  observer?(ports: EnginePorts, thread: FeatureThread): ChangeObserver;
  /** Creates the background worker. Only the main thread starts it and lists its job. */
  worker?(engine: EngineContext, thread: FeatureThread): Worker & EngineWorker;
  /** Creates the part that the hooks below share. */
  open?(gateway: FeatureGateway<Worker>): Part;
  metrics?(gateway: FeatureGateway<Worker, Part>): void;
  /** Returns the function that reads the warnings for `/health`. Anybody can call that route, so they must be cheap and name no bucket. What a tenant's settings cause belongs in `suggestions`. */
  warnings?(gateway: FeatureGateway<Worker, Part>): () => Promise<Problem[]>;
  /** Returns the function that reads what `ClusterView` has as `writeObstacles` and `diversions`. Anybody can call it too. */
  writeReadiness?(gateway: FeatureGateway<Worker, Part>): () => Promise<WriteReadiness>;
  /** Returns the problems of this process alone, which `/health` shows last. With an obstacle, the process isn't ready. */
  ownHealth?(gateway: FeatureGateway<Worker, Part>): { obstacles(): string[]; warnings(): string[] };
  /** Returns the function that reads what `health` suggests to administrators. Suggestions don't change its verdict. */
  suggestions?(gateway: FeatureGateway<Worker, Part>): () => Promise<readonly Suggestion[]>;
  /** Runs before the admin listener opens. Returns what the routes of other subjects need from this feature. */
  start?(gateway: FeatureGateway<Worker, Part>): Pick<AdminOptions, 'history' | 'eventTargets'>;
  /** Runs before the S3 port opens, in a process that serves clients. Returns lines for the start's output. */
  prepare?(admin: AdminOptions, gateway: FeatureGateway<Worker, Part>): Promise<readonly string[]>;
  /** Returns routes that only administrators can call. */
  routes?(admin: AdminOptions, gateway: FeatureGateway<Worker, Part>): Hono<AdminEnv>;
  /** Returns APIs for the S3 port. They check their callers themselves. */
  mounts?(admin: AdminOptions, gateway: FeatureGateway<Worker, Part>): Partial<S3Mounts>;
  /** Finds what keeps a remote from being removed. */
  readonly remoteUses?: RemoteUses;
}

export type WriteReadiness = Readonly<Record<'obstacles' | 'diversions', readonly Problem[]>>;

/** Parts of a thread that exist before its engine. */
export interface FeatureThread {
  readonly context: ProcessContext;
  readonly registry: Registry;
  readonly jobs: JobBoard;
  /** Name of this process in the rows of leases. */
  readonly holder: string;
  /** Reaches MinIO's disks on other hosts. Absent on the filesystem backend. */
  readonly sendToHost?: SendToHost;
}

/** Parts of the main thread once its backend is open. */
export interface OpenBackend {
  /** Its `state` is the metadata of buckets and objects. */
  readonly engine: EngineContext;
  /** Database with the users and access keys. On the filesystem backend, it is not the engine's. */
  readonly state: GlobalState;
  readonly storedDialect: StoredDialect;
  readonly view: ClusterView;
  readonly usages: AdminOptions['usages'];
  readonly identities: Identities;
  readonly clientTrust: AdminOptions['clientTrust'];
  /** Yields a backup of the metadata. */
  readonly backupSource: (signal: AbortSignal) => AsyncIterable<Uint8Array>;
}

export interface FeatureGateway<Worker, Part = unknown> extends FeatureThread, OpenBackend {
  /** The feature's own worker. */
  readonly worker: Worker;
  /** The result of the feature's own `open`. */
  readonly part: Part;
  readonly remotes: StoredRemotes<DiskSource>;
  /** The `remoteUses` of all features. */
  readonly remoteUses: readonly RemoteUses[];
}

/** Anybody can ask for the health, so a warning that needs the metadata is read rarely and isn't waited for long. */
export const healthReading = { keepMs: (): number => 10_000, waitMs: 500 };
