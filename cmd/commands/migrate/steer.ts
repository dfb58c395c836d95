import { exitCodes } from '../../../server/errors.ts';
import type { Call } from '../../cli/call.ts';
import { Selection } from './selection.ts';
import { printStatus, waitFor } from './status.ts';
import { warnOfUncheckedKeys } from './unchecked.ts';

/** `s3d admin migrate pause` and `resume`. */
export async function steer(call: Call): Promise<void> {
  const selection = await Selection.of(call);
  await order(selection, call.verb as 'pause' | 'resume');
  printStatus(call, await selection.read());
}

/** `s3d admin migrate verify`. It first waits for the copying. */
export async function verify(call: Call): Promise<number> {
  const selection = await Selection.of(call);
  const before = await selection.required();
  const finished = before.filter(({ state }) => state === 'finished');
  for (const { bucket } of finished)
    call.output.warn(
      `${bucket} is not compared, because its migration is finished; 's3d admin migrate compare' checks what has arrived`,
    );
  // Buckets that moved long ago must not fail the verification of later ones, unless they were asked for.
  const isSkipped = call.list('bucket').length > 0 ? finished.length > 0 : finished.length === before.length;
  const interrupted =
    (await waitFor(call, selection)) ??
    (await order(selection, 'verify').then(() => waitFor(call, selection)));
  if (interrupted !== undefined) return interrupted;
  const migrations = await selection.read();
  printStatus(call, migrations);
  warnOfUncheckedKeys(call, migrations);
  return !isSkipped && migrations.every(({ state }) => state === 'verified' || state === 'finished')
    ? exitCodes.ok
    : exitCodes.failure;
}

/** `s3d admin migrate cancel`. */
export async function cancel(call: Call): Promise<void> {
  const selection = await Selection.of(call);
  for (const { bucket } of await selection.read()) {
    const answer = await selection.client.call('DELETE /migrations/{bucket}', { path: { bucket } });
    call.output.result(
      { bucket, ...answer },
      `${bucket}: cancelled; what had not arrived is only at the source${selection.disks?.frees_as_copied === true ? ', and what was freed is only here' : ''}`,
    );
  }
}

async function order(selection: Selection, verb: 'pause' | 'resume' | 'verify'): Promise<void> {
  for (const { bucket } of await selection.unfinished())
    await selection.client.call(`POST /migrations/{bucket}/${verb}`, { path: { bucket } });
}
