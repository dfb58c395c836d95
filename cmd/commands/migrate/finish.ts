import { exitCodes } from '../../../server/errors.ts';
import type { Call } from '../../cli/call.ts';
import { finishBucket } from './finish_bucket.ts';
import { finishWhenVerified } from './finish_wait.ts';
import { Selection } from './selection.ts';
import { printStatus } from './status.ts';
import { warnOfUncheckedKeys } from './unchecked.ts';

/** `s3d admin migrate finish`. */
export async function finish(call: Call): Promise<number> {
  if (call.has('accept-losses') && call.list('bucket').length === 0)
    throw call.mistake('-accept-losses needs -bucket');
  if (call.has('accept-losses') && call.has('wait'))
    throw call.mistake('-accept-losses is for a report that you have read, so it excludes -wait');
  const selection = await Selection.of(call);
  // Whoever waits for hours should learn first what the verification can't see.
  warnOfUncheckedKeys(call, await selection.read());
  if (call.has('wait')) return finishWhenVerified(call, selection);
  for (const migration of await selection.required())
    await finishBucket(call, { ...migration, client: selection.client });
  const migrations = await selection.read();
  printStatus(call, migrations, selection.disks);
  return migrations.every(({ state }) => state === 'finished') ? exitCodes.ok : exitCodes.failure;
}
