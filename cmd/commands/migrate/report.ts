import type { Call } from '../../cli/call.ts';
import { Selection } from './selection.ts';

/** `s3d admin migrate report`. */
export async function report(call: Call): Promise<void> {
  const selection = await Selection.of(call);
  let count = 0;
  for (const { bucket, notes } of await selection.read()) {
    for (const message of notes) call.output.listing({ bucket, message }, `${bucket}: ${message}`);
    count += notes.length;
    let marker: string | undefined;
    do {
      const page = await selection.client.call('GET /migrations/{bucket}/report', {
        path: { bucket },
        query: { marker },
      });
      for (const problem of page.problems) {
        const version = problem.version_id === null ? '' : ` (version ${problem.version_id})`;
        call.output.listing({ bucket, ...problem }, `${bucket}/${problem.key}${version}: ${problem.message}`);
      }
      count += page.problems.length;
      marker = page.next_marker ?? undefined;
    } while (marker !== undefined);
  }
  for (const message of call.list('bucket').length === 0 ? (selection.disks?.notes ?? []) : []) {
    call.output.listing({ message }, `users: ${message}`);
    count += 1;
  }
  if (count === 0) call.output.note('there is nothing to report');
}
