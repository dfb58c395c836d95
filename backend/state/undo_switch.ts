/** Whether the store shares content between copies and keeps what is deleted. docs/internals/undo.md has the design. */
import type { Operation } from '../../s3db/database.ts';
import { integer } from './fields.ts';
import { undoBarrier } from './release_barriers.ts';
import { defineRow } from './row.ts';

export const undoSwitch = defineRow({
  key: 'engine:undo:enabled',
  kind: 'switch of undo',
  version: 1,
  fields: { sinceMs: integer },
});

/** Returns the operations that turn it on. Nothing turns it off again. */
export function switchUndoOn(sinceMs: number): Operation[] {
  return [undoSwitch.put({ sinceMs }), undoBarrier];
}
