import type { SitePair, SiteState } from '../../../admin/sites/api.ts';
import type { RemoteFields } from '../../../admin/remotes/api.ts';
import { given } from '../../../base/given.ts';
import { lackText, parseExpiryDays, troublesOf } from '../../../base/text/site_status.ts';
import { exitCodes, UsageError } from '../../../server/errors.ts';
import type { Call } from '../../cli/call.ts';
import { follow } from '../../cli/follow.ts';
import { AdminClient } from '../client/admin_client.ts';
import { readAuthority, readFields } from '../remotes/remotes.ts';
import { sampleShareOf } from '../replication/replication.ts';
import { statusLines } from './status_text.ts';

/** `s3d admin site pair`. */
export async function pairSite(call: Call): Promise<void> {
  const ownCa = call.text('own-ca');
  const compareMs = call.text('compare') === 'off' ? 0 : await call.durationMs('compare');
  const body = {
    own_name: call.arg(0),
    name: call.arg(1),
    // The parser has checked that the required flags are there.
    ...((await readFields(call)) as Omit<RemoteFields, 'region'>),
    own_endpoint: call.text('own-endpoint') ?? '',
    ...given({
      own_ca: ownCa === undefined ? undefined : await readAuthority(ownCa),
      allow_http: call.has('allow-http'),
      delete_versions: switchOf(call, 'deletions'),
      read_through: switchOf(call, 'reads'),
      compare_interval_seconds: compareMs === undefined ? undefined : Math.ceil(compareMs / 1000),
      compare_sample: sampleShareOf(call),
      expire_versions_days: expiryDays(call),
    }),
  };
  const client = await AdminClient.open(call.without('access-key'));
  const answer = await client.call('POST /site/pair', { body });
  call.output.listing(answer, [
    `${body.own_name} and ${body.name} are paired; 's3d admin site status -wait' waits until both have the same`,
    'every bucket now keeps its old versions, until a lifecycle rule or -expire-versions expires them',
  ]);
  for (const note of answer.notes) call.output.warn(note);
}

/** `s3d admin site status`. */
export async function siteStatus(call: Call): Promise<number> {
  const client = await AdminClient.open(call);
  if (call.has('wait')) {
    const left = await waitFor(call, client, (pair) => {
      const isSent = ({ lacks }: SiteState): boolean =>
        lacks?.is_complete === true && lacks.versions === lacks.failed;
      return [pair.here, pair.there].every((side) => side.has_caught_up && isSent(side));
    });
    if (left !== undefined) return left;
  }
  const answer = await client.call('GET /site');
  const { pair } = answer;
  call.output.listing(
    answer,
    pair === null ? "this store isn't paired with another site" : statusLines(pair),
  );
  return pair === null || troublesOf(pair).length === 0 ? exitCodes.ok : exitCodes.failure;
}

/** `s3d admin site confirm`. */
export async function confirmSite(call: Call): Promise<void> {
  const answer = await (await AdminClient.open(call)).call('POST /site/confirm');
  call.output.result(
    answer,
    answer.was_needed
      ? "this store is now the real site; 's3d admin site status -wait' waits until both sites have the same"
      : 'this store is the real site already',
  );
}

/** `s3d admin site failover`. */
export function failOver(call: Call): Promise<number> {
  const force = call.has('force');
  const arrival = call.has('accept') ? 'has_all_sendable' : 'has_caught_up';
  return steer(call, 'POST /site/failover', {
    isDone: ({ here, there }) =>
      isOpen(here) && (force || (there.writes === 'fenced' && there.is_confirmed && here[arrival])),
    done: ({ name, there, needs_confirmation: isHeld }) =>
      isHeld
        ? `this site takes writes; ${name} is fenced only after 's3d admin site confirm'`
        : there.is_confirmed
          ? `this site has taken over, and ${name} is fenced`
          : `this site has taken over; ${name} is fenced as soon as the two reach each other`,
  });
}

/** `s3d admin site failback`. */
export function failBack(call: Call): Promise<number> {
  return steer(call, 'POST /site/failback', {
    isDone: ({ here, there }) => isOpen(here) && (call.has('force') || isOpen(there)),
    done: ({ name, there }) =>
      isOpen(there)
        ? 'both sites take writes'
        : `this site takes writes, and ${name} does as soon as the two reach each other`,
  });
}

/** `s3d admin site unpair`. */
export async function unpairSite(call: Call): Promise<number> {
  const client = await AdminClient.open(call);
  await client.call('POST /site/unpair', { body: { force: call.has('force') } });
  const left = await follow(call.output, {
    again: 's3d admin site status',
    read: async () => ({
      stage: (await client.call('GET /site')).pair === null ? 'done' : 'running',
      text: 'the buckets leave the pair',
    }),
  });
  const advice = call.has('force')
    ? "; unless this is a drill, unpair the other site too if it wasn't reached"
    : '';
  if (left === undefined) call.output.result({ status: 'done' }, `this store is no longer paired${advice}`);
  return left ?? exitCodes.ok;
}

async function steer(
  call: Call,
  line: 'POST /site/failover' | 'POST /site/failback',
  { isDone, done }: { isDone: (pair: SitePair) => boolean; done: (pair: SitePair) => string },
): Promise<number> {
  const accept = call.has('accept');
  if (accept && call.has('force')) throw call.mistake('give either -accept or -force');
  const client = await AdminClient.open(call);
  // A gateway of an earlier release refuses the field.
  await client.call(line, { body: { force: call.has('force'), ...(accept && { accept }) } });
  let last: SitePair | undefined;
  const left = await waitFor(call, client, (pair) => isDone((last = pair)));
  if (left !== undefined || last === undefined) return left ?? exitCodes.failure;
  call.output.listing({ pair: last }, done(last));
  if (call.has('force') && !last.here.has_caught_up)
    call.output.warn(`this site lacks ${lackText(last, last.here)}`);
  for (const trouble of accept ? troublesOf(last, { withComparisons: false }) : []) call.output.warn(trouble);
  return exitCodes.ok;
}

/** Waits for a state of the pair. It gives up if something has stood in the way for a minute. */
function waitFor(
  call: Call,
  client: AdminClient,
  isDone: (pair: SitePair) => boolean,
): Promise<number | undefined> {
  return follow(call.output, {
    again: 's3d admin site status -wait',
    read: async () => {
      const { pair } = await client.call('GET /site');
      if (pair === null)
        throw new UsageError("this store isn't paired with another site", { kind: 'refused' });
      if (isDone(pair)) return { stage: 'done', text: '' };
      const [trouble] = troublesOf(pair, { withComparisons: false });
      const text = `this site lacks ${lackText(pair, pair.here)}; ${pair.name} lacks ${lackText(pair, pair.there)}`;
      const isSending = [pair.here, pair.there].some(
        ({ lacks }) => lacks !== null && lacks.versions > lacks.failed,
      );
      if (trouble === undefined || (call.has('accept') && pair.error === null && isSending))
        return { stage: 'running', text };
      const isAcceptable = [pair.here, pair.there].some(
        (side) => side.writes === 'opening' && side.has_all_sendable,
      );
      return {
        stage: 'unknown',
        text:
          isAcceptable && !call.has('accept')
            ? `${trouble}; to go on without what can't be sent, repeat the failover or failback with -accept`
            : trouble,
      };
    },
  });
}

function isOpen({ writes, is_confirmed: isConfirmed }: SiteState): boolean {
  return writes === 'open' && isConfirmed;
}

function expiryDays(call: Call): number | undefined {
  const text = call.text('expire-versions');
  const days = text === undefined ? undefined : parseExpiryDays(text);
  if (Number.isNaN(days)) throw call.mistake('-expire-versions expects whole days such as 7d, or off');
  return days;
}

function switchOf(call: Call, flag: string): boolean | undefined {
  const text = call.text(flag);
  if (text !== undefined && text !== 'on' && text !== 'off') throw call.mistake(`-${flag} expects on or off`);
  return text === undefined ? undefined : text === 'on';
}
