import type { DescribedRateLimit } from '../../../admin/rate_limits/api.ts';
import { given } from '../../../base/given.ts';
import { parseBytes, readableBytes } from '../../../base/text/byte_sizes.ts';
import type { Call } from '../../cli/call.ts';
import { columns } from '../../cli/columns.ts';
import { AdminClient } from '../client/admin_client.ts';

/** `s3d admin limit set`. */
export async function setLimit(call: Call): Promise<void> {
  const path = tenantPath(call);
  const body = given({ requests_per_second: call.number('requests'), bytes_per_second: byteRate(call) });
  if (Object.keys(body).length === 0) throw call.mistake('give -requests, -bytes or both');
  const limit = await (await AdminClient.open(call)).call('PUT /rate-limits/{kind}/{name}', { path, body });
  call.output.result(limit, table([limit]));
}

/** `s3d admin limit list`. */
export async function listLimits(call: Call): Promise<void> {
  const answer = await (await AdminClient.open(call)).call('GET /rate-limits');
  call.output.listing(answer, answer.limits.length === 0 ? 'there are no rate limits' : table(answer.limits));
}

/** `s3d admin limit remove`. */
export async function removeLimit(call: Call): Promise<void> {
  const path = tenantPath(call);
  const answer = await (await AdminClient.open(call)).call('DELETE /rate-limits/{kind}/{name}', { path });
  call.output.result(answer, `${path.kind} ${call.arg(1)} has no rate limit any more`);
}

function tenantPath(call: Call): { readonly kind: string; readonly name: string } {
  const kind = call.arg(0);
  if (!['account', 'user', 'bucket'].includes(kind))
    throw call.mistake(`KIND must be account, user or bucket, got '${kind}'`);
  return { kind, name: call.arg(1) };
}

function byteRate(call: Call): number | undefined {
  const text = call.text('bytes');
  if (text === undefined) return undefined;
  const bytes = parseBytes(text.replace(/\/s$/, ''));
  if (bytes === undefined) throw call.mistake(`-bytes expects a rate such as 50MiB/s, got '${text}'`);
  return bytes;
}

function table(limits: readonly DescribedRateLimit[]): string[] {
  const rows = limits.map((limit) => [
    limit.kind,
    limit.exists ? limit.name : `${limit.name} (gone)`,
    limit.account_id,
    limit.requests_per_second === null ? 'no limit' : `${limit.requests_per_second}/s`,
    limit.bytes_per_second === null ? 'no limit' : `${readableBytes(limit.bytes_per_second)}/s`,
  ]);
  return columns([['KIND', 'NAME', 'ACCOUNT', 'REQUESTS', 'BYTES'], ...rows]);
}
