/** What a restore means for a store that is paired with another site. */
import { pairRow, type Pair } from '../../backend/engine/paired_buckets.ts';
import type { Operation } from '../../s3db/database.ts';

export interface RestoredPair {
  /** For the operator, before the restore. */
  readonly warnings: readonly string[];
  /** To be written to the restored metadata before s3d starts. */
  readonly operations: readonly Operation[];
  /** The operator's steps once s3d runs. */
  readonly steps: readonly string[];
}

/**
 * @param pair the pair in the restored metadata
 * @param options.unpairs whether the operator wants to end it. The other site isn't told, because this may be a drill.
 */
export function restoredPair(
  pair: Pair | undefined,
  { unpairs }: { readonly unpairs: boolean },
): RestoredPair {
  if (pair === undefined || pair.isEnding === true) return { warnings: [], operations: [], steps: [] };
  const { remote } = pair;
  if (!unpairs) {
    return {
      warnings: [
        `this store is paired with ${remote}, which will bring back all later changes of objects, buckets and users, including deletions; to undo them, run this command with -unpair`,
      ],
      operations: [],
      steps: [
        `Unless this is a drill, run 's3d admin site confirm', so that this site sends to ${remote} again.`,
      ],
    };
  }
  return {
    warnings: [`this store leaves its pair; ${remote} isn't told, and keeps all later changes`],
    // The first round of the exchange, which comes before the S3 port opens, does the rest.
    operations: [pairRow.put({ ...pair, isEnding: true })],
    // A command in single quotes would be completed with this site's config.
    steps: [
      `Unless this is a drill, move all clients here, and run \`s3d admin site unpair -force\` at ${remote}. Replace that site with an empty store before you pair again, or its later changes come back.`,
    ],
  };
}
