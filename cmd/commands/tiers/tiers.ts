import { setTimeout as sleep } from 'node:timers/promises';
import type { DescribedTier } from '../../../admin/tiers/api.ts';
import { readableBytes } from '../../../base/byte_sizes.ts';
import { counted } from '../../../base/counted.ts';
import { exitCodes } from '../../../server/errors.ts';
import type { Call } from '../../cli/call.ts';
import { columns } from '../../cli/columns.ts';
import { AdminClient } from '../client/admin_client.ts';

const pollMs = 1000;

/** `s3d admin tier add`. */
export async function addTier(call: Call): Promise<void> {
  const flag = (name: string): string => call.text(name) ?? '';
  const body = { name: call.arg(0), remote: flag('remote'), bucket: flag('bucket'), prefix: flag('prefix') };
  const tier = await (await AdminClient.open(call)).call('POST /tiers', { body });
  call.output.result(tier, `tier ${tier.name} was added; lifecycle rules can name it as their StorageClass`);
}

/** `s3d admin tier list`. */
export async function listTiers(call: Call): Promise<void> {
  const answer = await (await AdminClient.open(call)).call('GET /tiers');
  const rows = answer.tiers.map((tier) => [
    tier.name,
    tier.remote,
    `${tier.bucket}/${tier.prefix}`,
    tier.state,
    String(tier.versions),
    readableBytes(tier.bytes),
    `${readableBytes(tier.remote_bytes)} in ${counted(tier.remote_objects, 'object')}`,
  ]);
  const header = ['CLASS', 'REMOTE', 'PLACE', 'STATE', 'VERSIONS', 'SIZE', 'AT THE REMOTE'];
  const errors = answer.tiers.flatMap(({ name, last_error: error }) =>
    error === null ? [] : `${name}: ${error}`,
  );
  call.output.listing(
    answer,
    rows.length === 0 ? 'there are no tiers' : [...columns([header, ...rows]), ...errors],
  );
}

/** `s3d admin tier recall`. */
export async function recallTier(call: Call): Promise<number> {
  const name = call.arg(0);
  const client = await AdminClient.open(call);
  const answer = await client.call('POST /tiers/{name}/recall', { path: { name } });
  if (!call.has('wait')) {
    call.output.result(answer, `tier ${name} is being recalled; 's3d admin tier list' shows what is left`);
    return exitCodes.ok;
  }
  for (let before: DescribedTier | undefined; ; await sleep(pollMs)) {
    const tier = (await client.call('GET /tiers')).tiers.find((listed) => listed.name === name);
    if (tier?.state === 'recalled') {
      call.output.result(tier, `everything is back from tier ${name}`);
      return exitCodes.ok;
    }
    if (tier?.state !== 'recalling') {
      call.output.warn(`tier ${name} was resumed or removed meanwhile`);
      return exitCodes.failure;
    }
    if (tier.versions !== before?.versions)
      call.output.note(`${counted(tier.versions, 'version')} with ${readableBytes(tier.bytes)} left`);
    if (tier.last_error !== null && tier.last_error !== before?.last_error) call.output.warn(tier.last_error);
    before = tier;
  }
}

/** `s3d admin tier resume`. */
export async function resumeTier(call: Call): Promise<void> {
  const name = call.arg(0);
  const answer = await (await AdminClient.open(call)).call('POST /tiers/{name}/resume', { path: { name } });
  call.output.result(answer, `tier ${name} takes content again, from the next pass of the lifecycle rules`);
}

/** `s3d admin tier remove`. */
export async function removeTier(call: Call): Promise<void> {
  const name = call.arg(0);
  const answer = await (await AdminClient.open(call)).call('DELETE /tiers/{name}', { path: { name } });
  call.output.result(answer, `tier ${name} was removed`);
}
