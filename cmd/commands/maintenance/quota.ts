import { given } from '../../../base/given.ts';
import type { Call } from '../../cli/call.ts';
import { AdminClient } from '../client/admin_client.ts';
import { bucketPath } from './bucket_path.ts';

/** Sets or removes the quota if a flag says so, then prints the bucket's quota and usage. */
export async function quota(call: Call): Promise<void> {
  const limits = given({ max_bytes: call.bytes('max-bytes'), max_objects: call.number('max-objects') });
  const client = await AdminClient.open(call);
  const path = bucketPath(call.arg(0), { route: 'quota' });
  if (call.has('clear')) await client.send('DELETE', path);
  else if (Object.keys(limits).length > 0) await client.send('PUT', path, limits);
  const answer = await client.get<Record<string, number | string | null>>(path);
  const shown = (field: string): string => String(answer[field] ?? 'no limit');
  call.output.result(answer, [
    `bytes    ${shown('used_bytes')} of ${shown('max_bytes')}`,
    `objects  ${shown('used_objects')} of ${shown('max_objects')}`,
  ]);
}
