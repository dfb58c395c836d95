import type { ReplicationRoute } from '../../../admin/replication/api.ts';
import { readableBytes } from '../../../base/text/byte_sizes.ts';
import { counted } from '../../../base/text/counted.ts';
import { readableDuration } from '../../../base/text/durations.ts';
import { exitCodes, UsageError } from '../../../server/errors.ts';
import type { Call } from '../../cli/call.ts';
import { columns } from '../../cli/columns.ts';
import { follow, type WorkState } from '../../cli/follow.ts';
import { AdminClient, change } from '../client/admin_client.ts';

const advice: Readonly<Record<string, string>> = {
  newer: '; only the destination has a later write or deletion, so repeat that here, or see -force',
  unfit: '; the destination hides or changes this key, and -mend makes it FAILED with the reason',
  deleted:
    '; a client has deleted it on one side, and -mend -force at the site that still has it brings it back',
  undeleted:
    '; a client has deleted it on one side, and -mend withdraws it at the other, which keeps its bytes',
  ambiguous:
    '; the sites have different current versions, so delete the wrong one, or run -mend -force at the site whose current version is the newer one',
};

/** `s3d admin replication status`. */
export async function replicationStatus(call: Call): Promise<number> {
  const client = await AdminClient.open(call);
  const read = () => client.call('GET /replication', { query: { bucket: call.args[0] } });
  let answer = await read();
  const waits = call.has('wait');
  if (waits) {
    const again = ['s3d admin replication status', ...call.args, '-wait'].join(' ');
    const left = await follow(call.output, {
      again,
      read: async () => {
        const before = answer.routes;
        answer = await read();
        refuseDropped(before, answer.routes);
        return progressOf(answer.routes);
      },
    });
    if (left !== undefined) return left;
  }
  call.output.listing(answer, statusLines(answer.routes));
  return waits && answer.routes.some((route) => route.failed > 0 || route.is_unconfirmed)
    ? exitCodes.failure
    : exitCodes.ok;
}

/** `s3d admin replication retry`. */
export function retryReplication(call: Call): Promise<void> {
  const bucket = call.arg(0);
  return change(call, 'POST /replication/{bucket}/retry', {
    path: { bucket },
    done: `the waiting versions of bucket ${bucket} are tried again`,
  });
}

/** `s3d admin replication compare`. */
export async function compareReplication(call: Call): Promise<number> {
  const client = await AdminClient.open(call);
  const path = { bucket: call.arg(0) };
  const mend = call.has('mend');
  // Earlier releases refuse a field that they don't know.
  const force = call.has('force') ? true : undefined;
  if (force && !mend) throw new UsageError('-force needs -mend');
  const sampleShare = sampleShareOf(call);
  const total = { compared: 0, differences: 0, queued: 0 };
  const more = { sampled: 0, deleted: 0 };
  let cursor: string | undefined;
  do {
    const page = await client.call('POST /replication/{bucket}/compare', {
      path,
      body: { mend, force, cursor, sample_share: sampleShare },
    });
    for (const difference of page.differences) {
      const { kind, destination, key, version_id: versionId, is_queued: isQueued } = difference;
      call.output.listing(
        difference,
        `${kind}${isQueued ? ', queued' : ''}: ${destination}/${key} (${versionId})${isQueued ? '' : (advice[kind] ?? '')}`,
      );
      if (kind === 'deleted' && !isQueued) more.deleted++;
      else total.differences++;
      if ((isQueued && kind !== 'unfit') || kind === 'pending' || kind === 'incoming') total.queued++;
    }
    total.compared += page.compared;
    more.sampled += page.sampled ?? 0;
    cursor = page.next ?? undefined;
    if (cursor !== undefined) call.output.progress(`${counted(total.compared, 'version')} compared`);
  } while (cursor !== undefined);
  const { compared, differences, queued } = total;
  const sampled = more.sampled === 0 ? '' : `, ${more.sampled} of them by their bytes`;
  const deleted = more.deleted === 0 ? '' : `, ${more.deleted} deleted on one side`;
  call.output.result(
    { ...total, ...more },
    `${counted(compared, 'version')} compared${sampled}: ${counted(differences, 'difference')}, ${queued} queued${deleted}`,
  );
  return differences > (mend ? queued : 0) ? exitCodes.failure : exitCodes.ok;
}

export function sampleShareOf(call: Call): number | undefined {
  const text = call.text('sample');
  if (text === undefined) return undefined;
  const share = text.endsWith('%') ? Number(text.slice(0, -1)) / 100 : Number(text);
  if (!/^\d/.test(text) || !(share <= 1))
    throw new UsageError(`-sample must be a share from 0 to 1, or from 0% to 100%, not '${text}'`);
  return share;
}

/** A queue vanishes with its rule, which must not look as if it had been sent. */
function refuseDropped(before: readonly ReplicationRoute[], now: readonly ReplicationRoute[]): void {
  const names = new Set(now.map(nameOf));
  const gone = before.find(
    (route) => (route.is_backfilling || route.backlog > 0) && !names.has(nameOf(route)),
  );
  if (gone !== undefined)
    throw new UsageError(`${nameOf(gone)}: the rule was removed or disabled while versions waited`, {
      kind: 'refused',
    });
}

function nameOf({ bucket, remote, destination }: ReplicationRoute): string {
  return `${bucket} to ${remote}/${destination}`;
}

function progressOf(routes: readonly ReplicationRoute[]): WorkState {
  const busy = routes.filter((route) => route.is_backfilling || route.backlog > route.failed);
  const left = busy.reduce((sum, { backlog }) => sum + backlog, 0);
  const errors = busy.flatMap((route) => route.last_error ?? []);
  return {
    stage: busy.length === 0 ? 'done' : 'running',
    text: [`${counted(left, 'version')} left`, ...errors].join('; '),
  };
}

function statusLines(routes: readonly ReplicationRoute[]): string[] {
  if (routes.length === 0) return ['there are no enabled replication rules'];
  const header = ['BUCKET', 'DESTINATION', 'WAITING', 'SIZE', 'FAILED', 'OLDEST', 'LAST SENT'];
  const rows = routes.map((route) => [
    route.bucket,
    `${route.remote}/${route.destination}`,
    `${route.is_estimate ? 'about ' : ''}${route.backlog}`,
    readableBytes(route.backlog_bytes),
    String(route.failed),
    route.backlog === 0 ? '-' : readableDuration(route.oldest_age_seconds),
    route.last_success_at ?? '-',
  ]);
  return [...columns([header, ...rows]), ...routes.flatMap(remarksOn)];
}

function remarksOn(route: ReplicationRoute): string[] {
  return [
    ...(route.is_backfilling ? ['existing objects are still being queued'] : []),
    ...(route.is_unconfirmed ? ["the destination hasn't confirmed that it has the earlier copies"] : []),
    ...(route.last_error === null ? [] : [`last error: ${route.last_error}`]),
    ...route.failures.map(
      ({ key, version_id: versionId, error }) => `${key} (${versionId}) failed: ${error}`,
    ),
    ...(route.comparison === undefined ? [] : remarksOnComparison(route.comparison)),
  ].map((remark) => `${nameOf(route)}: ${remark}`);
}

function remarksOnComparison(comparison: NonNullable<ReplicationRoute['comparison']>): string[] {
  const { last, last_error: error } = comparison;
  const remarks =
    last === null
      ? ['not compared yet']
      : [
          `${counted(last.compared, 'version')} compared at ${last.ended_at}, ${last.sampled} by their bytes: ` +
            counted(last.differences, 'difference') +
            (last.deleted === 0 ? '' : `, ${last.deleted} deleted on one side`),
          ...last.examples.map(({ kind, key, version_id: versionId }) => `${kind}: ${key} (${versionId})`),
        ];
  return [
    ...remarks,
    ...(comparison.is_running ? ['a comparison is running'] : []),
    ...(comparison.is_overdue ? ['the comparison is overdue'] : []),
    ...(error === null ? [] : [`the comparison has failed: ${error}`]),
  ];
}
