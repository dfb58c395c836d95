import type { Migration } from '../../../admin/migration/api.ts';
import { isAboutUncheckedKeys } from '../../../backend/migration/notes.ts';
import type { Call } from '../../cli/call.ts';

/** Names what a verification doesn't cover, so that nobody takes `verified` for complete and removes the source. */
export function warnOfUncheckedKeys({ output }: Call, migrations: readonly Migration[]): void {
  const all = migrations.flatMap(({ bucket, notes }) =>
    notes.filter(isAboutUncheckedKeys).map((note) => ({ bucket, note })),
  );
  for (const [note, same] of Map.groupBy(all, (one) => one.note))
    output.warn(`${same.map(({ bucket }) => bucket).join(', ')}: ${note}`);
}
