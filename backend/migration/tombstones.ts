import { NULL_VERSION } from '../engine/versions/versioning.ts';
import type { Operation } from '../../s3db/database.ts';
import type { ChangeRows, ObjectChange } from '../object_changes.ts';
import { migrationOf, ROWS } from './rows.ts';

/** Observer that records what clients change in a migrating bucket, so that it wins over the source. */
export function recordChange(change: ObjectChange, storeMs?: number): ChangeRows {
  const migration = migrationOf(change.bucket);
  if (migration === undefined || change.foreign === 'import' || change.foreign === 'content')
    return { operations: [] };
  const { key, versionId = NULL_VERSION, event } = change;
  // The request has adopted the key, but that leaves no row for a key that the source doesn't have.
  const operations: Operation[] = [ROWS.arrived(migration, key).put({})];
  if (versionId === NULL_VERSION || event === 'ObjectRemoved:Delete') {
    const name = { key, versionId };
    operations.push(
      ROWS.tombstone(migration, name).put({ atMs: storeMs, wallMs: change.atMs }),
      ROWS.link(migration, name).delete(),
    );
  }
  return { operations };
}
