import type { Input } from '../../../admin/api.ts';
import type { MigrationPlan } from '../../../admin/migration/api.ts';
import { exitCodes } from '../../../server/errors.ts';
import type { Call } from '../../cli/call.ts';
import { AdminClient } from '../client/admin_client.ts';
import { readStoreAccess } from '../client/store_access.ts';
import { Selection } from './selection.ts';
import { printStatus, waitFor } from './status.ts';

/** The gateway answers when it has read the settings of all buckets. */
const silenceMs = 10 * 60_000;
const outcomes = {
  ready: 'can move',
  started: 'started',
  unchanged: 'was started before',
  refused: 'refused',
};

/** `s3d admin migrate start`. */
export async function start(call: Call): Promise<number> {
  const remote = call.arg(0);
  const isDryRun = call.has('dry-run');
  if (isDryRun && call.has('wait')) throw call.mistake('-dry-run leaves nothing to wait for');
  const access = { ...(await readStoreAccess(call, 'admin')), silenceMs };
  const client = new AdminClient(access);
  const answer = await client.call('POST /migrations', {
    body: {
      remote,
      buckets: call.list('bucket').length > 0 ? call.list('bucket') : undefined,
      account_id: call.text('account'),
      without: call.list('without') as Input<'POST /migrations'>['body']['without'],
      dry_run: isDryRun,
      // A gateway of an earlier release refuses the field.
      continues: call.has('continue') ? true : undefined,
    },
  });
  call.output.listing(answer, answer.buckets.flatMap(planLines));
  if (answer.buckets.length === 0)
    call.output.warn("the remote's key lists no bucket; name one with -bucket");
  const buckets = answer.buckets.filter(({ outcome }) => outcome !== 'refused').map(({ bucket }) => bucket);
  if (buckets.length === 0) return exitCodes.failure;
  const code = buckets.length === answer.buckets.length ? exitCodes.ok : exitCodes.failure;
  if (isDryRun) {
    call.output.note('nothing was changed; leave out -dry-run to start');
    return code;
  }
  if (answer.buckets.some(({ outcome }) => outcome === 'started'))
    call.output.note(`switch the clients to this store now, with keys of the account ${answer.account_id}`);
  if (!call.has('wait')) {
    call.output.note("'s3d admin migrate status -wait' shows the progress and the next step");
    return code;
  }
  const selection = new Selection(client, { remote, buckets });
  const interrupted = await waitFor(call, selection);
  if (interrupted === undefined) printStatus(call, await selection.read());
  return interrupted ?? code;
}

function planLines({ bucket, outcome, settings, notes, obstacles }: MigrationPlan): string[] {
  const names = settings.map((name) => (name === 'lifecycle' ? 'lifecycle (from the finish on)' : name));
  const carried = names.length === 0 || outcome === 'refused' ? '' : `, with ${names.join(', ')}`;
  return [
    `${bucket}: ${outcomes[outcome]}${carried}`,
    ...[...obstacles, ...notes].map((line) => `  ${line}`),
  ];
}
