import type { Migration } from '../../../admin/migration/api.ts';
import { idleRuleNote, pairedRulesNote } from '../../../backend/lifecycle/rules.ts';
import { readableBytes } from '../../../base/text/byte_sizes.ts';
import type { Call } from '../../cli/call.ts';
import type { AdminClient } from '../client/admin_client.ts';

const effects = [
  ['deleted', 'versions that are deleted permanently'],
  ['hidden', 'objects that get a delete marker'],
  ['markers', 'delete markers that are removed'],
  ['uploads', 'unfinished uploads that are aborted'],
  ['locked', 'versions that are deleted when their lock ends'],
] as const;

type Subject = Migration & { readonly client: AdminClient; readonly signal?: AbortSignal };

/** Finishes a bucket, or says why not. Returns whether it has done so. Once `signal` is aborted, it changes nothing. */
export async function finishBucket(call: Call, subject: Subject): Promise<boolean> {
  const { client, bucket, state } = subject;
  if (state === 'finished') {
    call.output.warn(`${bucket} was finished before, and nothing has been copied since`);
    return false;
  }
  const acceptsLosses = state === 'different' && call.has('accept-losses');
  if (state !== 'verified' && !acceptsLosses) {
    call.output.warn(`${bucket} stays unfinished until a verification is clean`);
    return false;
  }
  const choice = call.text('lifecycle') as 'start' | 'drop' | undefined;
  if (
    subject.has_lifecycle &&
    choice !== 'drop' &&
    (await showLifecycle(call, subject)) &&
    choice === undefined
  ) {
    call.output.warn(`${bucket} stays unfinished; repeat this with -lifecycle start or -lifecycle drop`);
    return false;
  }
  if (subject.signal?.aborted === true) return false;
  await client.call('POST /migrations/{bucket}/finish', {
    path: { bucket },
    body: { lifecycle: choice ?? 'start', accept_losses: acceptsLosses },
  });
  return true;
}

/** Prints what the held lifecycle rules would do now, and returns whether that is anything, or a note puts them in doubt. */
async function showLifecycle({ output }: Call, { client, bucket, notes, signal }: Subject): Promise<boolean> {
  const totals = effects.map(([effect, meaning]) => ({
    effect,
    meaning,
    count: 0,
    bytes: 0,
    examples: [] as string[],
  }));
  let marker: string | undefined;
  do {
    const step = await client.call('GET /migrations/{bucket}/lifecycle-preview', {
      path: { bucket },
      query: { marker },
    });
    // A count that was cut short would understate what the rules delete.
    if (signal?.aborted === true) return false;
    for (const total of totals) {
      const { count, bytes, examples } = step[total.effect];
      total.count += count;
      total.bytes += bytes;
      total.examples = [...total.examples, ...examples].slice(0, 3);
    }
    marker = step.next_marker ?? undefined;
  } while (marker !== undefined);
  const due = totals.filter(({ count }) => count > 0);
  output.listing({ bucket, lifecycle: due }, [
    `${bucket}: its lifecycle rules ${due.length === 0 ? 'find nothing to delete yet' : 'take effect at once'}`,
    ...due.map(
      ({ meaning, count, bytes, examples }) =>
        `  ${meaning}: ${count} (${readableBytes(bytes)}), such as ${examples.join(', ')}`,
    ),
  ]);
  const doubts = notes.filter((note) => note.endsWith(idleRuleNote) || note === pairedRulesNote);
  for (const note of doubts) output.warn(`${bucket}: ${note}`);
  return due.length + doubts.length > 0;
}
