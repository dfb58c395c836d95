import type { Condition } from '../../../s3db/database.ts';
import type { LoadedBucket } from '../bucket_settings.ts';
import { refuse, type EngineContext } from '../context.ts';
import type { ReadRow } from '../read_bucket.ts';
import { queueEntries, queuePrefix } from '../rows/replication_rows.ts';
import { deletingRoutes } from '../versions/deleted_versions.ts';

const pollMs = 250;
const maxPolls = 20;

/**
 * Returns the conditions that no deletion of an empty bucket waits for replication. They would end with the bucket's
 * rules, and their versions would stay at the other site. Programs delete a bucket right after its last version, so this
 * gives the sender a few seconds. A paired site that keeps deleted versions gets those seconds too, but refuses nothing.
 * @throws BackendError BucketNotEmpty
 */
export async function noDeletionsWait(
  context: EngineContext,
  bucket: ReadRow<LoadedBucket>,
): Promise<Condition[]> {
  const prefixes = deletingRoutes(bucket.row).map(queuePrefix);
  const isRequired = bucket.row.sendsDeletions === true;
  let polls = 0;
  for (const prefix of prefixes) {
    for (;;) {
      const [first] = (await context.state.scan({ table: 'state', prefix, limit: 1 })).items;
      if (first === undefined) break;
      if (++polls > maxPolls || queueEntries.decode(first.value).failure !== undefined) {
        if (!isRequired) return [];
        refuse(
          'BucketNotEmpty',
          "Deletions of the bucket's versions still wait for replication. Try again later; 's3d admin replication status' says why. To leave these versions at the other site, turn the replication of deletions off.",
          { BucketName: bucket.row.name },
        );
      }
      await context.sleep(pollMs);
    }
  }
  if (!isRequired) return [];
  const guard = { table: 'buckets', key: bucket.key };
  return prefixes.map((prefix) => ({ table: 'state', prefix, empty: true, guard }));
}
