/** Lets a client delete a bucket that is still moving in from MinIO's disks, because it knows nothing of the move. */
import { mapConcurrently } from '../../../base/async/concurrently.ts';
import type { Batch } from '../../../s3db/database.ts';
import { refuse } from '../../engine/context.ts';
import { finished } from '../control.ts';
import { migrationRows, ROWS, storeMigration } from '../rows.ts';
import { listHistories, maxPageKeys } from '../source.ts';
import type { Transfer } from '../transfer.ts';
import { emptyProof, withHistories } from './digest.ts';
import { freedKeys } from './rows.ts';

const readsAtOnce = 32;

/**
 * Verifies that clients have deleted each version of the source, and returns the batch that finishes the migration. It
 * stores the proof that `free` needs. The bucket's stage stays `started`, so no start moves it in again.
 * @throws BackendError BucketNotEmpty
 */
export async function finishEmptied({ context, migration, source }: Transfer): Promise<Batch> {
  const { state } = context;
  let proof = emptyProof(context.clock());
  const freed = await freedKeys.at(migration.bucket).find(state);
  const pending = new Set(freed?.row.pending.map(({ key }) => key));
  for await (const page of listHistories(source, { maxKeys: maxPageKeys })) {
    const histories = page.histories.filter(({ key }) => !pending.has(key));
    const versions = histories.flatMap((history) => history.versions);
    await mapConcurrently(versions, readsAtOnce, async (version) => {
      if (await state.exists('state', ROWS.tombstone(migration, version).key)) return;
      refuse('BucketNotEmpty', 'The bucket you tried to delete is not empty', {
        BucketName: migration.bucket,
      });
    });
    proof = withHistories(proof, histories);
  }
  const own = migrationRows.at(migration.bucket);
  const found = await own.find(state);
  if (found?.row.id !== migration.id)
    refuse('ServiceUnavailable', 'The migration of the bucket has ended. Please try again.');
  return {
    conditions: [own.unchanged(found), freedKeys.at(migration.bucket).unchanged(freed)],
    operations: storeMigration(finished(context, { ...found.row, problems: 0, proof })),
  };
}
