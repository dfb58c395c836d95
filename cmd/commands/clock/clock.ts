import { hasCode } from '../../../base/system_errors.ts';
import { readableSeconds } from '../../../base/text/durations.ts';
import { isoTime } from '../../../base/time/iso_time.ts';
import { runningConfig } from '../../../provision/volumes/running.ts';
import { loadConfig } from '../../../server/config/load.ts';
import { UsageError } from '../../../server/errors.ts';
import { clockProof, leaveProof } from '../../../server/process/host_proof.ts';
import type { Call } from '../../cli/call.ts';
import { confirm } from '../../cli/confirm.ts';
import { AdminClient } from '../client/admin_client.ts';
import { accessConfig } from '../client/store_access.ts';

/** `s3d admin clock`. */
export async function showClock(call: Call): Promise<void> {
  const status = await (await AdminClient.open(call)).call('GET /clock');
  call.output.listing(status, clockLines(status));
}

/** `s3d admin clock confirm`. */
export async function confirmClock(call: Call): Promise<void> {
  const file = (await accessConfig(call)) ?? runningConfig(call.env);
  if (file === undefined)
    throw call.mistake('run this on a host of the store, and name its config with -config');
  const config = await loadConfig(file, { basePath: call.text('base-path') });
  const client = await AdminClient.open(call);
  const seen = await client.call('GET /clock');
  for (const line of clockLines(seen)) call.output.report(line);
  const time = isoTime(seen.host_ms);
  const question = `Rules delete objects and locks end by this time, and that can't be undone. Is it ${time} (UTC) now?`;
  if (!call.has('yes') && !(await confirm(question)))
    throw new UsageError('the time is not confirmed; -yes confirms it without a question', {
      kind: 'refused',
    });
  const withdraw = await leaveProof(config, clockProof(seen.host_ms)).catch((error: unknown) => {
    if (!hasCode(error, 'EACCES', 'EPERM', 'EROFS', 'ENOENT')) throw error;
    throw new UsageError(
      `can't write to ${config.base_path}; run this on a host of the store, as root or as the user that runs s3d`,
    );
  });
  const status = await client
    .call('POST /clock/confirm', { body: { time_ms: seen.host_ms } })
    .finally(withdraw);
  call.output.result(status, `the store's clock has reached ${time}`);
}

function clockLines(status: { readonly host_ms: number; readonly store_ms: number }): string[] {
  const seconds = Math.trunc((status.host_ms - status.store_ms) / 1000);
  const difference = `${readableSeconds(Math.abs(seconds))} ${seconds > 0 ? 'behind' : 'ahead'}`;
  return [
    `host   ${isoTime(status.host_ms)}`,
    `store  ${isoTime(status.store_ms)}${seconds === 0 ? '' : `, ${difference}`}`,
  ];
}
