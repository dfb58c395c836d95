import { given } from '../../../base/given.ts';
import { UsageError } from '../../../server/errors.ts';
import type { Call } from '../../cli/call.ts';
import { AdminClient } from '../client/admin_client.ts';
import { bucketPath } from './bucket_path.ts';

/** Sets or removes the quota if a flag says so, then prints the bucket's quota and usage. */
export async function quota(call: Call): Promise<void> {
  const limits = given({
    max_bytes: call.bytes('max-bytes'),
    max_objects: call.number('max-objects'),
    count_uploads: call.has('count-uploads') || undefined,
  });
  if (limits.count_uploads !== undefined && limits.max_bytes === undefined)
    throw new UsageError('-count-uploads needs -max-bytes');
  const client = await AdminClient.open(call);
  const path = bucketPath(call.arg(0));
  if (call.has('clear')) await client.call('DELETE /buckets/{bucket}/quota', { path });
  else if (Object.keys(limits).length > 0)
    await client.call('PUT /buckets/{bucket}/quota', { path, body: limits });
  const answer = await client.call('GET /buckets/{bucket}/quota', { path });
  call.output.result(answer, [
    `bytes    ${answer.used_bytes} of ${answer.max_bytes ?? 'no limit'}`,
    `objects  ${answer.used_objects} of ${answer.max_objects ?? 'no limit'}`,
    ...(answer.count_uploads || answer.upload_parts > 0
      ? [
          `uploads  ${answer.upload_bytes} bytes, which ${answer.count_uploads ? 'count too' : 'do not count'}`,
        ]
      : []),
  ]);
}
