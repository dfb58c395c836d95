import type { DescribedTier } from '../../../admin/tiers/api.ts';
import { readableBytes } from '../../../base/text/byte_sizes.ts';
import { counted } from '../../../base/text/counted.ts';
import { exitCodes, UsageError } from '../../../server/errors.ts';
import type { Call } from '../../cli/call.ts';
import { columns } from '../../cli/columns.ts';
import { follow } from '../../cli/follow.ts';
import { AdminClient, change } from '../client/admin_client.ts';

/** `s3d admin tier add`. */
export async function addTier(call: Call): Promise<void> {
  const flag = (name: string): string => call.text(name) ?? '';
  const body = { name: call.arg(0), remote: flag('remote'), bucket: flag('bucket'), prefix: flag('prefix') };
  const tier = await (await AdminClient.open(call)).call('POST /tiers', { body });
  call.output.result(tier, `tier ${tier.name} was added; lifecycle rules can name it as their StorageClass`);
}

/** `s3d admin tier alias`. */
export async function aliasTier(call: Call): Promise<void> {
  const path = { name: call.arg(0), alias: call.arg(1) };
  const removes = call.has('remove');
  const client = await AdminClient.open(call);
  const answer = await client.call(`${removes ? 'DELETE' : 'PUT'} /tiers/{name}/aliases/{alias}`, { path });
  call.output.result(
    answer,
    `lifecycle rules ${removes ? "can't" : 'can'} name tier ${path.name} as ${path.alias}`,
  );
}

/** `s3d admin tier list`. */
export async function listTiers(call: Call): Promise<void> {
  const answer = await (await AdminClient.open(call)).call('GET /tiers');
  const rows = answer.tiers.map((tier) => [
    [tier.name, ...(tier.aliases ?? [])].join('='),
    tier.remote,
    `${tier.bucket}/${tier.prefix}`,
    tier.state,
    String(tier.versions),
    readableBytes(tier.bytes),
    `${readableBytes(tier.remote_bytes)} in ${counted(tier.remote_objects, 'object')}`,
    checkText(tier),
  ]);
  const header = ['CLASS', 'REMOTE', 'PLACE', 'STATE', 'VERSIONS', 'SIZE', 'AT THE REMOTE', 'CHECK'];
  const errors = answer.tiers.flatMap(({ name, last_error: error, problems }) =>
    // A gateway of an earlier release sends no `problems`.
    [error, problems]
      .flat()
      .filter(Boolean)
      .map((problem) => `${name}: ${problem}`),
  );
  call.output.listing(
    answer,
    rows.length === 0 ? 'there are no tiers' : [...columns([header, ...rows]), ...errors],
  );
}

/** `s3d admin tier check`. */
export async function checkTier(call: Call): Promise<number> {
  const name = call.arg(0);
  const client = await AdminClient.open(call);
  await client.call('POST /tiers/{name}/check', { path: { name } });
  const interrupted = await follow(call.output, {
    again: 's3d admin tier list',
    read: async () => {
      const { check, versions = 0 } = (await findTier(client, name)) ?? {};
      if (check?.error !== null || (!check.running && check.finished !== null))
        return { stage: 'done', text: '' };
      const { jobs } = await client.call('GET /jobs');
      if (jobs.some((job) => job.name === 'tier-check' && job.paused))
        throw new UsageError("the check waits for 's3d admin jobs resume tier-check'", { kind: 'refused' });
      return { stage: 'running', text: `${check.checked} of ${counted(versions, 'version')} checked` };
    },
  });
  if (interrupted !== undefined) return interrupted;
  const tier = await findTier(client, name);
  if (tier === undefined) throw new UsageError(`tier ${name} was removed meanwhile`, { kind: 'refused' });
  const isOk = tier.check.state === 'ok' && !tier.check.running;
  const summary = `tier ${name}: ${checkText(tier)}; ${counted(tier.check.checked, 'version')} checked`;
  call.output.listing(tier, [summary, ...tier.problems]);
  return isOk ? exitCodes.ok : exitCodes.failure;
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
  const interrupted = await follow(call.output, {
    again: 's3d admin tier list',
    read: async () => {
      const {
        state,
        versions = 0,
        bytes = 0,
        last_error: error = null,
      } = (await findTier(client, name)) ?? {};
      const left = `${counted(versions, 'version')} with ${readableBytes(bytes)} left`;
      return {
        stage: state === 'recalling' ? 'running' : 'done',
        text: error === null ? left : `${left}; ${error}`,
      };
    },
  });
  if (interrupted !== undefined) return interrupted;
  const tier = await findTier(client, name);
  if (tier?.state !== 'recalled') {
    call.output.warn(`tier ${name} was resumed or removed meanwhile`);
    return exitCodes.failure;
  }
  call.output.result(tier, `everything is back from tier ${name}`);
  return exitCodes.ok;
}

/** `s3d admin tier resume`. */
export function resumeTier(call: Call): Promise<void> {
  const name = call.arg(0);
  const done = `tier ${name} takes content again, from the next pass of the lifecycle rules`;
  return change(call, 'POST /tiers/{name}/resume', { path: { name }, done });
}

/** `s3d admin tier take-over`. */
export function takeOverTier(call: Call): Promise<void> {
  const name = call.arg(0);
  const done = `this store owns tier ${name}, and deletes there what it doesn't need`;
  return change(call, 'POST /tiers/{name}/take-over', { path: { name }, done });
}

/** `s3d admin tier remove`. */
export function removeTier(call: Call): Promise<void> {
  const name = call.arg(0);
  return change(call, 'DELETE /tiers/{name}', { path: { name }, done: `tier ${name} was removed` });
}

async function findTier(client: AdminClient, name: string): Promise<DescribedTier | undefined> {
  return (await client.call('GET /tiers')).tiers.find((listed) => listed.name === name);
}

function checkText({ check }: Partial<DescribedTier>): string {
  return check?.running === true ? `${check.state} (running)` : (check?.state ?? 'unknown');
}
