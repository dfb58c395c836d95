import { slicesOf } from '../../base/async/in_slices.ts';
import { makeDirectory } from '../../base/files/durable_directories.ts';
import { announcement } from './announced_replicas.ts';
import { replicaListRow, type ReplicaList } from './replica_list.ts';
import type { Operation } from '../database.ts';
import type { SnapshotMeta } from '../raft/types.ts';
import { openUndamaged } from '../replica/replica_files.ts';
import { mintIdentity, saveIdentity, type ClusterIdentity } from '../replica/replica_identity.ts';
import { mintRequestId } from '../request_id.ts';
import { decodeBackup, putOf, type BackupRow } from '../state/backup_file.ts';
import type { StateMachine } from '../state/state_machine.ts';
import { encodeSnapshot, type SnapshotRow } from '../state/state_snapshot.ts';
import { sealValue, tablePrefix } from '../tables/level_tables.ts';
import { encodeBatch } from '../wire/command.ts';
import { withReplica } from '../backup/recover.ts';
import { haltedBy } from '../backup/restore.ts';

/*
 * Fills and changes a state that belongs to no replica, and makes a replica of it. No database runs meanwhile. Each step
 * takes time in proportion to the rows, and keeps only a few of them in memory.
 */

type NewReplica = Pick<ClusterIdentity, 'id' | 'former'> & {
  readonly directory: string;
  readonly slot: number;
};

const itemsPerRound = 2000;

/** Gives an empty state all that a stopped replica has in its log, committed or not. The replica stays as it is. */
export async function loadReplica(
  state: StateMachine,
  { directory, slot }: { readonly directory: string; readonly slot: number },
): Promise<void> {
  await withReplica(directory, slot, async (files, { log }) => {
    const { index, term } = files.state.applied;
    const snapshot = await files.state.openSnapshot(() => ({ ...log.snapshot, index, term }));
    try {
      await state.install(await state.stage(snapshot.pieces()));
    } finally {
      await snapshot.close();
    }
    const unapplied = log.entries.filter((entry) => entry.index > index);
    for (const entries of slicesOf(unapplied, itemsPerRound)) await state.apply(entries, () => undefined);
  });
}

/**
 * Gives an empty state the rows of a backup.
 * @throws BackupDamagedError
 */
export async function loadBackup(state: StateMachine, pieces: AsyncIterable<Uint8Array>): Promise<void> {
  let timeMs = 0;
  await decodeBackup(pieces, {
    head: ({ logTime, created }) => (timeMs = Date.parse(logTime ?? created)),
    rows: (rows) => writeOffline(state, rows.map(putOf), timeMs),
  });
}

/** Applies operations as further entries of the log. Log time stays where it is, unless `timestampMs` is later. */
export async function writeOffline(
  state: StateMachine,
  all: readonly Operation[],
  timestampMs = state.applied.logTimeMs,
): Promise<void> {
  for (const operations of slicesOf(all, itemsPerRound)) {
    const body = encodeBatch({ conditions: [], operations });
    const data = state.encodeCommand({ timestampMs, requestId: mintRequestId(timestampMs), body });
    const { index, term } = state.applied;
    await state.apply([{ index: index + 1, term, type: 'command', data }], (_, { kind }) => {
      if (kind !== 'applied') throw new Error(`a batch without conditions was not applied: ${kind}`);
    });
  }
}

/**
 * Creates the only voter of a new cluster in an empty directory. It has the rows that a backup of the state would have,
 * and deletion is halted. The directory is of no use if this is interrupted.
 * @param members how the replicas differ from those in the configs of the hosts
 */
export async function foundReplica(
  state: StateMachine,
  place: NewReplica,
  members: Pick<ReplicaList, 'replicas' | 'left'> = { replicas: [], left: [] },
): Promise<void> {
  await writeOffline(state, [haltedBy(place.id)]);
  await foundReplicaWith({ ...state.applied, rows: backupRowsOf(state) }, { ...place, members });
}

/** Like `foundReplica`, but with exactly these rows, which need not be sorted. */
export async function foundReplicaWith(
  source: Pick<StateMachine['applied'], 'index' | 'term' | 'logTimeMs'> & {
    readonly rows: AsyncIterable<BackupRow>;
  },
  place: NewReplica & { readonly members?: Pick<ReplicaList, 'replicas' | 'left'> },
): Promise<void> {
  const { directory, slot, id, former, members = { replicas: [], left: [] } } = place;
  const identity = mintIdentity(slot);
  const self = { slot, replicaId: identity.replicaId };
  const { index, term, logTimeMs, rows } = source;
  const configuration = { voters: [self.replicaId], learners: [], removed: [] };
  const meta: SnapshotMeta = { index, term: term + 1, configuration };
  const list: ReplicaList = { ...members, format: 1, cluster: id, former, version: 1 };
  await makeDirectory(directory);
  await saveIdentity(directory, identity);
  const files = await openUndamaged(directory, slot);
  try {
    await files.state.install(
      await files.state.stage(encodeSnapshot({ meta, logTimeMs }, rowsOf(rows, list))),
    );
    await files.storage.restart(meta, { term: meta.term, vote: 0n, commit: index });
  } finally {
    await files.state.close().finally(() => files.storage.close());
  }
  await saveIdentity(directory, { ...identity, cluster: { id, former, founders: [self] }, members: [self] });
}

async function* backupRowsOf(state: StateMachine): AsyncGenerator<BackupRow> {
  const rows = await state.openBackup();
  try {
    yield* rows.rows();
  } finally {
    await rows.close();
  }
}

async function* rowsOf(rows: AsyncIterable<BackupRow>, list: ReplicaList): AsyncGenerator<SnapshotRow> {
  for await (const [key, value] of rows) yield [key, sealValue(key, value)];
  for (const operation of list.replicas.flatMap((replica) => announcement(replica).operations)) {
    const key = Buffer.concat([tablePrefix(operation.table), operation.key]);
    if (operation.type === 'put') yield [key, sealValue(key, operation.value)];
  }
  // With the list, even the first snapshot in an archive says which databases this one has replaced.
  const key = Buffer.concat([tablePrefix(replicaListRow.table), replicaListRow.key]);
  yield [key, sealValue(key, Buffer.from(JSON.stringify(list)))];
}
