import { decodeMembers, membersKey } from '../../backend/distributed/members/members.ts';
import { pairRow } from '../../backend/engine/paired_buckets.ts';
import { routeOfKey, routeProgress } from '../../backend/engine/rows/replication_rows.ts';
import { tierRows } from '../../backend/engine/rows/tier_rows.ts';
import type { FreedSince, Move } from '../../backend/migration/disks/before_freeing.ts';
import { migrationRows, type MigrationRow } from '../../backend/migration/rows.ts';
import type { Operation } from '../../s3db/database.ts';
import { restoredPair } from '../database/restored_pair.ts';
import type { Rows } from './check_content.ts';
import type { Wanted } from './options.ts';

/** Warnings and steps for the operator, because the state is older than the disks and remotes that it names. */
interface FollowUp {
  readonly warnings: readonly string[];
  /** The operator's steps once s3d runs, in this order. */
  readonly steps: readonly string[];
  /** To be written to the state. */
  readonly operations: readonly Operation[];
}

/**
 * Returns what follows from a new database with this state.
 * @param options.released the shard nodes whose disks `s3d disk remove` has let go
 */
export async function followUpOf(
  state: Rows,
  { released, wanted }: { readonly released: readonly number[]; readonly wanted: Wanted },
): Promise<FollowUp> {
  const pair = await pairRow.read(state);
  const ofPair = restoredPair(pair, wanted);
  // Whoever recovers the newest state wants the later changes back.
  const undoes = wanted.backup !== undefined || typeof wanted.moment?.to === 'number';
  const members = await state.get('state', membersKey);
  const gone = (members === undefined ? [] : decodeMembers(members).members).filter(
    (member) => member.state !== 'removed' && released.includes(member.id),
  );
  const tiers = await Array.fromAsync(tierRows.scan(state), ({ row }) => row.name);
  const routes = await Array.fromAsync(routeProgress.scan(state), ({ key }) => routeOfKey(key));
  // A pair compares its buckets by itself.
  const replicated = routes.filter(({ remote }) => remote !== pair?.remote).map(({ bucket }) => bucket);
  const migrations = await Array.fromAsync(migrationRows.scan(state), ({ row }) => row);
  return {
    operations: ofPair.operations,
    warnings: [
      ...(undoes ? ofPair.warnings : []),
      ...gone.map(
        ({ id }) =>
          `this state still has shard node ${id}, whose disk was removed later; it will be down, and objects will lack its shards until it is removed again`,
      ),
      ...migrations
        .filter(isUnfinished)
        .map(
          ({ bucket, remote }) =>
            `in this state, the migration of bucket ${bucket} is not finished, so remote ${remote} must still have its objects`,
        ),
    ],
    steps: [
      ...ofPair.steps,
      ...tiers.map(
        (name) =>
          `Run 's3d admin tier check ${name}'. Unless this is a drill, also run 's3d admin tier take-over ${name}'.`,
      ),
      ...[...new Set(replicated)].map(
        (bucket) => `Run 's3d admin replication compare ${bucket}': its destination may have later writes.`,
      ),
      "No space is freed until you have checked your objects and run 's3d admin audit resume'.",
      ...gone
        .filter((member) => member.state !== 'removing')
        .map(({ id }) => `After that, run 's3d admin node remove ${id}'.`),
    ],
  };
}

/** The objects that a migration has not reached yet have no rows, so no count includes them. */
export async function isMigrating(
  state: Rows,
  { move, freed }: { readonly move: Move; readonly freed: FreedSince },
): Promise<boolean> {
  if (move.open.length > 0 || freed.warnings.length > 0) return true;
  for await (const { row } of migrationRows.scan(state)) if (isUnfinished(row)) return true;
  return false;
}

function isUnfinished({ phase }: MigrationRow): boolean {
  return phase === 'copy' || phase === 'verify';
}
