/** Records that the metadata is outdated, and an operator's decision to go on with it. */
import { diskArchiveRow } from '../../../backend/state/archive_rows.ts';
import type { GlobalState } from '../../../backend/state/global_state.ts';
import { leftBehindRow, secondHistoryIn } from '../../../backend/state/left_behind.ts';
import { acceptedHalt, auditHaltedKey } from '../../../backend/state/lineage.ts';
import { putRow, tryBatch, unchanged } from '../../../backend/state/state_rows.ts';
import { ControlRefusedError } from '../../../control/refused_error.ts';
import { givenUpReplicas, haltedAsOutdated, reasonOfOutdated } from '../../../s3db/backup/restore.ts';
import { readGivenUp } from '../../../s3db/cluster/log_comparison.ts';
import { decodeReplicaList, replicaListRow, type ReplicaList } from '../../../s3db/cluster/replica_list.ts';
import { essential } from '../../../s3db/database.ts';
import { UnavailableError } from '../../../s3db/errors.ts';
import type { ConnectedDatabase } from '../../database/databases.ts';

export const replacedReason = "'s3d recover' has replaced it on other disks";

const attempts = 8;
const maxReasonLength = 300;
const maxGivenUp = 64;

/** Returns the text of the 503, the log and `health`. */
export function describeOutdated(reason: string): string {
  const shown = reason.length > maxReasonLength ? `${reason.slice(0, maxReasonLength)}...` : reason;
  const other = secondHistoryIn(reason);
  if (other !== undefined)
    return `the store has two histories (${shown}), so nothing is served or deleted; only if you give the changes of that database up, run 's3d admin db accept-older'; to give those of the recovered one up instead, stop s3d and run 's3d recover -database ${other}'`;
  const advice = `the metadata is outdated (${shown}), so nothing is served; mount all disks, stop s3d and run 's3d recover', which goes on with the newest state`;
  return reason === replacedReason
    ? advice
    : `${advice}; only if you give the newer changes up, run 's3d admin db accept-older' instead`;
}

/** Follows `describeOutdated`. It names no bucket, because clients without a key get it too. */
export const freedFilesWarning =
  "MinIO's files may have been freed after this state was current, so their objects would be missing if you go on with it";

/** Records the verdict for all gateways, unless the row has changed from `halt`. Resolves with whether it was written. */
export function recordOutdated(
  state: GlobalState,
  { reason, halt }: { readonly reason: string; readonly halt: Uint8Array | undefined },
): Promise<boolean> {
  return tryBatch(state, {
    conditions: [essential, unchanged(auditHaltedKey, halt)],
    operations: [haltedAsOutdated(reason)],
  });
}

export async function readReplicaList(database: ConnectedDatabase): Promise<ReplicaList | undefined> {
  const row = await database.get(replicaListRow.table, replicaListRow.key);
  return row && decodeReplicaList(row);
}

/**
 * Goes on with outdated metadata as after a restore: deletion stays halted, and the archive begins another history.
 * Does nothing if the metadata isn't outdated.
 * @throws ControlRefusedError
 */
export async function acceptOlder(state: GlobalState, database: ConnectedDatabase): Promise<void> {
  for (let attempt = 0; attempt < attempts; attempt += 1) {
    const halt = await state.get('state', auditHaltedKey);
    const reason = halt && reasonOfOutdated(halt);
    if (reason === undefined) return;
    if (reason === replacedReason) throw new ControlRefusedError('replaced', describeOutdated(reason));
    const present = (await database.control?.answers())?.map(({ incarnation }) => incarnation) ?? [];
    const away = ((await readReplicaList(database))?.replicas ?? []).flatMap(({ incarnation }) =>
      incarnation === null || present.includes(incarnation) ? [] : incarnation,
    );
    const givenUp = [...new Set([...(await readGivenUp(database)).map(String), ...away])].slice(-maxGivenUp);
    const report = await diskArchiveRow.read(state);
    const fresh = {
      state: 'starting',
      history: undefined,
      database: undefined,
      index: 0,
      untilMs: 0,
    } as const;
    const operations = [
      putRow(auditHaltedKey, Buffer.from(acceptedHalt)),
      leftBehindRow.delete(),
      putRow(givenUpReplicas.key, Buffer.from(givenUp.join(' '))),
      ...(report === undefined ? [] : [diskArchiveRow.put({ ...report, ...fresh })]),
    ];
    if (await tryBatch(state, { conditions: [essential, unchanged(auditHaltedKey, halt)], operations }))
      return;
  }
  throw new UnavailableError('the verdict is being changed by others; try again');
}
