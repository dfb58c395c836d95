import { setTimeout as delay } from 'node:timers/promises';
import type { RecoveryStatus } from '../../../admin/recovery_key/api.ts';
import { nameOf } from '../../../server/disks/directories.ts';
import { exitCodes } from '../../../server/errors.ts';
import type { Call } from '../../cli/call.ts';
import { AdminClient } from '../client/admin_client.ts';
import { keyLines } from './key_lines.ts';

const waitMs = 20_000;
const pollMs = 250;

/** `s3d admin recovery-key new`. */
export async function newKey(call: Call): Promise<number> {
  const client = await AdminClient.open(call);
  const body = { replace: call.has('replace'), administrators: call.list('admin') };
  const made = await client.call('POST /recovery-key', { body }).catch((error: unknown) => {
    if (body.replace)
      call.output.warn(
        "if the store didn't answer, it may have replaced the old key; repeat this until it prints a new one",
      );
    throw error;
  });
  // The key is in effect already, so it is printed before anything else can fail.
  call.output.verbatim(made, keyLines(made.recovery_key).join('\n'));
  const endMs = performance.now() + waitMs;
  let status: RecoveryStatus;
  do {
    await delay(pollMs);
    status = await client.call('GET /recovery-key');
  } while (status.lacking.length > 0 && performance.now() < endMs);
  statusLines(status).forEach(call.output.note);
  if (status.lacking.length > 0 && body.replace)
    call.output.note("keep the old key too, until 's3d admin recovery-key status' passes");
  return exitCodeOf(status);
}

/** `s3d admin recovery-key status`. */
export async function keyStatus(call: Call): Promise<number> {
  const status = await (await AdminClient.open(call)).call('GET /recovery-key');
  call.output.result(status, statusLines(status));
  return exitCodeOf(status);
}

function statusLines({ created, administrators, lacking }: RecoveryStatus): string[] {
  if (created === null) return ["this store has no recovery key; make one with 's3d admin recovery-key new'"];
  return [
    administrators.length === 0
      ? `only the recovery key of ${created} opens the recovery files`
      : `the recovery key of ${created} opens the recovery files, and so does the secret of ${administrators.join(' or ')}`,
    ...(lacking.length === 0 ? ['each disk has a current recovery file'] : []),
    ...lacking.map((disk) => `${nameOf(disk)} on ${disk.host} lacks a current recovery file: ${disk.reason}`),
  ];
}

function exitCodeOf({ created, lacking }: RecoveryStatus): number {
  return created !== null && lacking.length === 0 ? exitCodes.ok : exitCodes.failure;
}
