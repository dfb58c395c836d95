import { join } from 'node:path';
import { findFreedSince, readMove } from '../../backend/migration/disks/before_freeing.ts';
import { messageOf } from '../../base/text/error_causes.ts';
import { identityFile } from '../../s3db/replica/replica_identity.ts';
import {
  inspectReplica,
  mostAdvanced,
  recoverFrom,
  supersede,
  withReplica,
  type Survivor,
} from '../../s3db/backup/recover.ts';
import type { Config } from '../../server/config/config.ts';
import { isThere } from '../../base/files/is_there.ts';
import { UsageError } from '../../server/errors.ts';
import type { Reporter } from '../reporter.ts';
import { minioPaths } from '../../server/config/minio_disks.ts';

interface InPlaceOptions {
  /** IDs of the surviving replicas to choose from. Undefined: every [[db]] whose directory is on this host. */
  readonly ids: readonly number[] | undefined;
  /** Unless this resolves with true, nothing is changed. */
  readonly confirm: (question: string) => Promise<boolean>;
  readonly reporter: Reporter;
  readonly nowMs: number;
}

/**
 * Creates a new database cluster from the surviving replica with the newest data on this host, after a majority of the
 * voters was lost for good. The surviving replicas must be stopped. First reports what may be missing, and asks for
 * confirmation.
 * @returns the ID of the new cluster's only voter, or undefined if the operator declines
 */
export async function recoverInPlace(config: Config, options: InPlaceOptions): Promise<number | undefined> {
  const { reporter, nowMs } = options;
  const survivors = await survivorsOf(config, options.ids);
  const chosen = mostAdvanced(survivors);
  if (chosen === undefined) {
    throw new UsageError(`${config.file}: none of its [[db]] has a directory on this host`);
  }
  for (const survivor of survivors) reporter.note(describe(survivor));
  const clusters = new Set(survivors.map(({ clusterId }) => clusterId));
  if (clusters.size > 1) {
    throw new UsageError('they are not of one cluster: name those to choose from with -db-node I,J');
  }
  const majority = Math.floor(chosen.voters / 2) + 1;
  if (votersAmong(survivors) >= majority) {
    throw new UsageError(
      `${votersAmong(survivors)} of ${chosen.voters} voters are here, a majority: start them, nothing needs to be recovered`,
    );
  }
  for (const line of consequences(chosen, survivors)) reporter.note(line);
  // The applied state may be a little behind the log, which can only cause a warning too many.
  const move = await withReplica(chosen.directory, chosen.slot, ({ state }) => readMove(state));
  for (const warning of (await findFreedSince(move, { paths: minioPaths(config) })).warnings)
    reporter.note(`warning: ${warning}`);
  if (!(await options.confirm(`Give up the lost replicas and go on with db ${chosen.slot}?`)))
    return undefined;
  await recoverFrom(chosen, nowMs);
  for (const other of survivors) if (other !== chosen) await supersede(other, chosen, nowMs);
  return chosen.slot;
}

async function survivorsOf(config: Config, ids: readonly number[] | undefined): Promise<Survivor[]> {
  const survivors: Survivor[] = [];
  for (const id of ids ?? []) {
    if (!config.db.some((db) => db.id === id)) {
      throw new UsageError(`-db-node: ${config.file} has no [[db]] with id ${id}`);
    }
  }
  for (const { id, path } of config.db) {
    if (ids !== undefined && !ids.includes(id)) continue;
    if (ids === undefined && !(await isThere(join(path, identityFile)))) continue;
    try {
      survivors.push(await inspectReplica(path, id));
    } catch (error) {
      throw new UsageError(`db ${id} can't be looked at: ${messageOf(error)}`);
    }
  }
  return survivors;
}

function votersAmong(survivors: readonly Survivor[]): number {
  return survivors.filter(({ isLearner }) => !isLearner).length;
}

function describe(survivor: Survivor): string {
  const { slot, lastIndex, lastTerm, commit, directory } = survivor;
  return `db ${slot}: last entry ${lastIndex} of term ${lastTerm}, known to be committed up to ${commit}, last write ${timeOf(survivor)} (${directory})`;
}

function consequences(chosen: Survivor, survivors: readonly Survivor[]): string[] {
  const others = survivors.filter((one) => one !== chosen).map(({ slot }) => slot);
  return [
    `${votersAmong(survivors)} of ${chosen.voters} voters are here. A new cluster would be made of db ${chosen.slot}, with all that its log holds.`,
    `What was written after entry ${chosen.lastIndex} of term ${chosen.lastTerm} (${timeOf(chosen)}) is lost, also if it was acknowledged; nothing here tells how much that is.`,
    ...(others.length === 0
      ? []
      : [`db ${others.join(', ')} will set aside what it has, and be filled anew.`]),
    'Replicas of the old cluster that are found again do the same when they meet the new one: switch them off until then.',
    "Nothing is deleted as an orphan until 's3d admin audit resume'.",
  ];
}

function timeOf({ lastWriteMs }: Survivor): string {
  return lastWriteMs === 0 ? 'never' : new Date(lastWriteMs).toISOString();
}
