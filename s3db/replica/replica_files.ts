import { makeDirectory } from '../../base/files/durable_directories.ts';
import type { FileSystem } from '../../base/files/file_system.ts';
import { seeksAt } from '../../base/files/rotation.ts';
import { given } from '../../base/given.ts';
import { join } from 'node:path';
import { Log } from '../../wal/log.ts';
import type { CommandForms } from '../wire/command.ts';
import { needsQuarantine, OnlyCopyDamagedError } from './damage.ts';
import { UsageOfDirectoryError } from '../driver/driver_errors.ts';
import type { Logger } from '../../base/logger.ts';
import type { RaftOptions } from '../raft/core.ts';
import { reconcileLog } from '../raft/reconcile.ts';
import type { Configuration } from '../raft/types.ts';
import { RaftLogDamagedError, WalRaftStorage, type RecoveredLog } from '../driver/raft_storage.ts';
import {
  loadIdentity,
  saveIdentity,
  type ClusterIdentity,
  type ReplicaIdentity,
} from './replica_identity.ts';
import type { TablesMemory } from '../tables/level_tables.ts';
import { logRebuild } from '../tables/rebuilt_tables.ts';
import { isReplacedCopy, noteDamage, notedDamage, setAside, setStateAside } from './set_aside.ts';
import { StateMachine } from '../state/state_machine.ts';

/** The files of a replica: `identity.json`, `log/`, `state-.../`, and quarantined data in `damaged-.../`. */
export interface ReplicaFiles {
  readonly state: StateMachine;
  readonly storage: WalRaftStorage;
  /** The state to start the Raft core with; undefined until the replica belongs to a cluster. */
  readonly start: StartingPoint | undefined;
  readonly identity: ReplicaIdentity;
}

/** Hard state and log, reconciled with the state machine. */
export type StartingPoint = Pick<RaftOptions, 'hardState' | 'log'>;

interface OpenOptions {
  readonly directory: string;
  readonly slot: number;
  /** Whether there are other replicas to rebuild this one from. */
  readonly hasPeers: boolean;
  /** Whether data that the disk can't read causes an error, instead of being quarantined. */
  readonly canFailAlone?: boolean;
  readonly logger: Logger;
  readonly nowMs: number;
  /** Size of a log segment. Default 32 MiB. */
  readonly logSegmentBytes?: number;
  readonly commandForms?: CommandForms;
  readonly memory?: TablesMemory;
  /** File system of the log. Default: the real one. */
  readonly fileSystem?: FileSystem;
}

/** Options for opening the files. Without `logger`, damaged data causes an error instead of being quarantined. */
type WholeOptions = Pick<
  OpenOptions,
  'directory' | 'slot' | 'logSegmentBytes' | 'commandForms' | 'memory' | 'fileSystem' | 'canFailAlone'
> &
  Partial<Pick<OpenOptions, 'logger'>>;

const defaultSegmentBytes = 32 * 1024 * 1024;
const preallocatedLogBytes = 256 * 1024;
/**
 * Maximum size of the data that waits to be written to the log. It is never reached, because Raft has lower limits. If the
 * log refused an append, the replica would stop.
 */
const maxWaitingLogBytes = 128 * 1024 * 1024;

/**
 * Opens a replica's directory, or creates it. If the data is damaged, it is quarantined, and the replica starts empty
 * with a new ID, to be rebuilt from its peers. It never votes under its old ID again.
 * @throws OnlyCopyDamagedError if the data is damaged and there are no peers. Other errors do not mean damage; they are
 * passed on, and nothing is changed.
 */
export async function openReplicaFiles(options: OpenOptions): Promise<ReplicaFiles> {
  const { directory, slot, hasPeers, logger, nowMs } = options;
  await makeDirectory(directory);
  let damage = await notedDamage(directory);
  if (damage === undefined) {
    try {
      return await openWhole(options);
    } catch (error) {
      if (!needsQuarantine(error, options)) throw error;
      const reason = error instanceof Error ? error.message : String(error);
      if (!hasPeers) throw onlyCopy(directory, reason, error);
      damage = await noteDamage(directory, reason, nowMs);
    }
  }
  if (!hasPeers) throw onlyCopy(directory, damage.reason);
  const aside = await setAside(directory, slot, damage);
  logger.error(
    { reason: damage.reason, aside },
    'this replica cannot be trusted any more: it is set aside and filled anew by the others',
  );
  return openWhole(options);
}

/** Opens the existing directory of a replica. Damaged data causes an error and is not quarantined. */
export async function openUndamaged(directory: string, slot: number): Promise<ReplicaFiles> {
  const noted = await notedDamage(directory);
  if (noted !== undefined && !isReplacedCopy(directory, noted))
    throw new UsageOfDirectoryError(`${directory} is to be set aside: ${noted.reason}`);
  await loadIdentity(directory, slot, { mint: false });
  const files = await openWhole({ directory, slot });
  try {
    await files.state.checked();
    return files;
  } catch (error) {
    await files.state.close();
    await files.storage.close();
    throw error;
  }
}

/** Returns the error for damage that no other replica can repair. */
export function onlyCopy(directory: string, reason: string, cause?: unknown): OnlyCopyDamagedError {
  return new OnlyCopyDamagedError(
    `${directory} is damaged (${reason}), and the configuration names no other [[db]] to rebuild it from. Nothing ` +
      "was changed. Keep a copy of it; then 's3d admin db restore' into an empty directory brings back a backup",
    { cause },
  );
}

async function openWhole(options: WholeOptions): Promise<ReplicaFiles> {
  const { directory, slot } = options;
  const identity = await loadIdentity(directory, slot);
  const log = await Log.open({
    directory: join(directory, 'log'),
    segmentSizeBytes: options.logSegmentBytes ?? defaultSegmentBytes,
    maxWaitingBytes: maxWaitingLogBytes,
    seeks: await seeksAt(directory),
    preallocatedBytes: preallocatedLogBytes,
    ...given({ fileSystem: options.fileSystem }),
  });
  const { storage, recovered } = await WalRaftStorage.open(log);
  let state: StateMachine | undefined;
  try {
    const { cluster } = identity;
    if (cluster !== undefined && recovered.snapshot === undefined) {
      throw new RaftLogDamagedError(`${directory}: the replica belongs to a cluster, but its log is gone`);
    }
    state = await openState(options, {
      isAllInLog: recovered.snapshot?.index === 0,
      wasSeized: log.disk.wasSeized,
    });
    if (cluster === undefined && state.applied.index > 0) {
      throw new RaftLogDamagedError(`${directory}: there is a state, but the replica belongs to no cluster`);
    }
    const start = cluster === undefined ? undefined : await startingPoint({ state, storage }, recovered);
    return { state, storage, start, identity };
  } catch (error) {
    await state?.close();
    await storage.close();
    throw error;
  }
}

/**
 * Opens the state. If it is damaged but the log still has all entries since the first, quarantines the state and
 * rebuilds it from the log.
 */
async function openState(
  options: WholeOptions,
  { isAllInLog, wasSeized }: { readonly isAllInLog: boolean; readonly wasSeized: boolean },
): Promise<StateMachine> {
  const { directory, logger, commandForms } = options;
  const stateOptions = {
    wasSeized,
    ...given({ memory: options.memory }),
    ...given({ forms: commandForms }),
    ...(logger === undefined ? {} : { onRebuild: logRebuild(logger) }),
  };
  try {
    return await StateMachine.open(directory, stateOptions);
  } catch (error) {
    if (!needsQuarantine(error, options) || !isAllInLog || logger === undefined) throw error;
    const aside = await setStateAside(directory);
    const reason = error instanceof Error ? error.message : String(error);
    logger.error({ reason, aside }, 'the state is damaged: it is set aside and rebuilt from the log');
    return StateMachine.open(directory, stateOptions);
  }
}

/** Records the cluster that this replica belongs to. Resolves when that is durable; only then may the replica vote. */
export async function enterCluster(
  directory: string,
  files: ReplicaFiles,
  entry: { readonly cluster: ClusterIdentity; readonly founder: boolean },
): Promise<{ readonly identity: ReplicaIdentity; readonly start: StartingPoint }> {
  const { cluster, founder } = entry;
  const voters = founder ? cluster.founders.map((member) => member.replicaId) : [];
  const configuration: Configuration = { voters: voters.toSorted(byValue), learners: [], removed: [] };
  // Start the log first: an identity with a cluster implies that a log exists.
  const snapshot = { index: 0, term: 0, configuration };
  const hardState = { term: 0, vote: 0n, commit: 0 };
  await files.storage.restart(snapshot, hardState);
  const members = cluster.founders;
  const identity: ReplicaIdentity = { ...files.identity, cluster, members, joinsOnly: undefined };
  await saveIdentity(directory, identity);
  return { identity, start: { hardState, log: { snapshot, entries: [] } } };
}

/**
 * Returns the hard state and the log to start with, after reconciling the log with the state.
 * @throws RaftLogDamagedError if they do not match
 */
export async function startingPoint(
  files: Pick<ReplicaFiles, 'state' | 'storage'>,
  recovered: RecoveredLog,
): Promise<StartingPoint> {
  const { state, storage } = files;
  const { snapshot, entries, hardState } = recovered;
  if (snapshot === undefined) throw new RaftLogDamagedError('the log has no beginning');
  const { index, term } = state.applied;
  const installed = await state.installedMeta();
  const configuration = installed?.index === index ? installed.configuration : undefined;
  if (index < snapshot.index) {
    throw new RaftLogDamagedError(`the state ends at ${index}, the log begins after ${snapshot.index}`);
  }
  const log = reconcileLog(
    { snapshot, entries },
    { index, term, configuration: configuration ?? snapshot.configuration },
  );
  if (log.changed) {
    // Only an installed snapshot may be ahead of the log or differ from it.
    if (configuration === undefined) {
      throw new RaftLogDamagedError(`the log lacks the entry ${index} of term ${term}, which was applied`);
    }
    const kept = { ...hardState, commit: index, term: Math.max(hardState.term, term) };
    const vote = kept.term === hardState.term ? hardState.vote : 0n;
    await storage.restart(log.snapshot, { ...kept, vote });
    return { hardState: { ...kept, vote }, log };
  }
  return { hardState, log };
}

function byValue(a: bigint, b: bigint): number {
  return a < b ? -1 : a > b ? 1 : 0;
}
