import type { DescribedPreview, DescribedUndoJob, DescribedWindow } from '../../../admin/undo/api.ts';
import { given } from '../../../base/given.ts';
import { readableBytes } from '../../../base/text/byte_sizes.ts';
import { counted } from '../../../base/text/counted.ts';
import { readableSeconds } from '../../../base/text/durations.ts';
import { shellQuote } from '../../../base/text/shell_quote.ts';
import { undoLines, wholePreview } from '../../../base/text/undo_changes.ts';
import { UsageError } from '../../../server/errors.ts';
import type { Call } from '../../cli/call.ts';
import { columns } from '../../cli/columns.ts';
import { confirm } from '../../cli/confirm.ts';
import { follow } from '../../cli/follow.ts';
import { AdminClient } from '../client/admin_client.ts';
import { parseMoment, splitPlace } from './arguments.ts';

/** `s3d admin undo`. */
export async function undo(call: Call): Promise<number | undefined> {
  const { output } = call;
  const { path, prefix } = splitPlace(call.arg(0));
  const asked = call.text('to') ?? '';
  const moment = parseMoment(asked);
  if (moment === undefined)
    throw call.mistake(`-to expects a time such as '10 minutes ago' or 2027-03-01T12:00:00Z, got '${asked}'`);
  const client = await AdminClient.open(call);
  const scope = {
    prefix,
    exact: call.has('exact'),
    take_back: call.has('take-back'),
    ...given({ into: call.text('into') }),
  };
  const first = await client.call('POST /undo/buckets/{bucket}/preview', {
    path,
    body: { ...scope, ...moment },
  });
  const body = { ...scope, to: first.to };
  const preview = await wholePreview(first, (after, { counts }) => {
    output.progress(undoLines(counts).join(', ') || 'no change so far', undefined, { phase: 'looking' });
    return client.call('POST /undo/buckets/{bucket}/preview', { path, body: { ...body, after } });
  });
  const hasWork =
    undoLines(preview.counts).length > 0 || (preview.creates_bucket && preview.younger === null);
  const lines = previewLines(preview, {
    place: call.arg(0),
    isExact: scope.exact,
    into: call.text('into'),
    hasWork,
  });
  if (call.has('dry-run') || !hasWork) {
    output.listing(preview, lines);
    // Whoever expects objects back must not take this for success.
    return !hasWork && preview.younger !== null && !call.has('dry-run') ? 1 : undefined;
  }
  if (output.isJson) for (const line of lines) output.report(line);
  else output.listing(preview, lines);
  if (!call.has('yes') && !(await confirm('Go on?')))
    throw new UsageError('nothing has changed; -yes does it without a question', { kind: 'refused' });
  const job = await client.call('POST /undo/buckets/{bucket}/job', { path, body });
  return followJob(call, { client, job, total: changesOf(preview.counts) });
}

function previewLines(
  { to, counts, examples, problems, notes, younger, creates_bucket: creates }: DescribedPreview,
  {
    place,
    isExact,
    into,
    hasWork,
  }: {
    readonly place: string;
    readonly isExact: boolean;
    readonly into: string | undefined;
    readonly hasWork: boolean;
  },
): string[] {
  const flags = `${isExact ? ' -exact' : ''}${into === undefined ? '' : ` -into ${into}`}`;
  if (!hasWork) {
    return [
      `Nothing that ${place} had at ${to} has been deleted or overwritten since, so nothing is changed.`,
      ...(place.includes('*') ? ["A '*' is no wildcard here. Give only the beginning of the keys."] : []),
      ...(younger === null
        ? []
        : [
            `What has been deleted or overwritten was made later. To bring that back, run: s3d admin undo ${shellQuote(place)} -to ${younger}${flags}`,
            "That is the time of the last write. If a write was itself the mistake, choose a time before it from 's3d admin undo list'.",
          ]),
    ];
  }
  // A second undo of the same place, to a later moment, could bring back the damage.
  const hint =
    younger === null
      ? []
      : [
          "Some objects were written after that moment, and have been deleted or overwritten too. They don't come back; 's3d admin undo list' shows them.",
        ];
  const changes =
    into === undefined
      ? undoLines(counts)
      : [counted(counts.restored, 'object'), ...undoLines({ ...counts, restored: 0 })];
  return [
    into === undefined
      ? `Going back to ${to} changes ${place}:`
      : `The bucket ${into} gets a copy of ${place} at ${to}:`,
    ...[...(creates && into === undefined ? ['the bucket itself back'] : []), ...changes].map(
      (line) => `  ${line}`,
    ),
    ...(examples.length === 0 ? [] : ['For example:', ...examples.map(({ key }) => `  ${key}`)]),
    ...(problems.length === 0 ? [] : ['Not recoverable:', ...problems.map((problem) => `  ${problem}`)]),
    ...(into === undefined ? ['Objects that have been added since stay.'] : []),
    ...notes,
    ...hint,
  ];
}

function changesOf({ restored, reverted, retagged, removed, failed }: DescribedUndoJob['counts']): number {
  return restored + reverted + retagged + removed + failed;
}

async function followJob(
  { output }: Call,
  {
    client,
    job: begun,
    total = 0,
  }: { readonly client: AdminClient; readonly job: DescribedUndoJob; readonly total?: number },
): Promise<number | undefined> {
  const { bucket, started } = begun;
  let job = begun;
  const interrupted = await follow(output, {
    again: `s3d admin undo status ${bucket} -wait`,
    read: async () => {
      const now = (await client.call('GET /undo/buckets/{bucket}/job', { path: { bucket } })).job;
      if (now?.started !== started) return { stage: 'unknown', text: 'the store no longer lists this undo' };
      job = now;
      return {
        stage: job.state === 'running' ? 'running' : 'done',
        text:
          job.waiting === null ? undoLines(job.counts).join(', ') || 'starting' : `waiting: ${job.waiting}`,
        share: total === 0 ? undefined : changesOf(job.counts) / total,
        phase: 'undo',
      };
    },
  });
  if (interrupted !== undefined) return interrupted;
  const before = new Date(Date.parse(started) - 1).toISOString();
  const place = `${shellQuote(`${bucket}/${job.prefix}`)}${job.exact ? ' -exact' : ''}`;
  const uncounted = job.state === 'done' ? total - changesOf(job.counts) : 0;
  const hasChanged = job.target === bucket && total + changesOf(job.counts) + job.counts.versions > 0;
  output.listing(job, [
    ...jobLines(job),
    ...(uncounted > 0
      ? [`The other ${uncounted} were done just before a restart, or clients have put them back meanwhile.`]
      : []),
    ...(hasChanged ? [`To take this back, run: s3d admin undo ${place} -to ${before} -take-back`] : []),
  ]);
  return job.state === 'done' ? undefined : 1;
}

function jobLines({
  bucket,
  prefix,
  target,
  to,
  state,
  counts,
  problems,
  waiting,
}: DescribedUndoJob): string[] {
  const what =
    target === bucket ? `undo of ${bucket}/${prefix} to` : `copy of ${bucket}/${prefix} into ${target} as of`;
  const changes =
    target === bucket
      ? undoLines(counts)
      : [counted(counts.restored, 'object'), ...undoLines({ ...counts, restored: 0 })];
  return [
    `The ${what} ${to} is ${state}: ${changes.join(', ') || `no object changed${state === 'running' ? ' yet' : ''}`}.`,
    ...[...(waiting === null ? [] : [`waiting: ${waiting}`]), ...problems].map((line) => `  ${line}`),
  ];
}

/** `s3d admin undo status`. */
export async function showStatus(call: Call): Promise<number | undefined> {
  const path = call.args.length === 0 ? undefined : splitPlace(call.arg(0)).path;
  if (call.has('wait') && path === undefined) throw call.mistake('-wait needs a bucket');
  const client = await AdminClient.open(call);
  if (call.has('wait') && path !== undefined) {
    const { job } = await client.call('GET /undo/buckets/{bucket}/job', { path });
    if (job === null)
      throw new UsageError(`the bucket ${path.bucket} has had no undo`, { kind: 'not_found' });
    return followJob(call, { client, job });
  }
  const status = await client.call('GET /undo', { query: { ...path } });
  const { enabled, buckets, truncated } = status;
  const jobs = buckets.flatMap(({ job }) =>
    job !== null && (path !== undefined || job.state === 'running') ? jobLines(job) : [],
  );
  const table = columns([['BUCKET', 'WINDOW', 'BACK TO', 'KEPT'], ...buckets.map(windowRow)]);
  call.output.listing(status, [...(buckets.length === 0 ? ['There are no buckets.'] : table), ...jobs]);
  if (truncated) call.output.warn('there are more buckets; name one to see it');
  if (!enabled) call.output.warn("this store keeps nothing for an undo; 's3d admin undo enable' turns it on");
  return undefined;
}

function windowRow(window: DescribedWindow): string[] {
  const { bucket, deleted, window_s: seconds, kept_versions: versions, kept_bytes: bytes } = window;
  return [
    deleted === null ? bucket : `${bucket} (deleted ${deleted})`,
    window.back_to === null ? 'off' : `${readableSeconds(seconds)}${window.default ? ' (default)' : ''}`,
    window.back_to ?? '-',
    `${window.estimated ? 'about ' : ''}${counted(versions, 'object')}, ${readableBytes(bytes)}`,
  ];
}

/** `s3d admin undo cancel`. */
export async function cancel(call: Call): Promise<void> {
  const { path } = splitPlace(call.arg(0));
  const answer = await (await AdminClient.open(call)).call('DELETE /undo/buckets/{bucket}/job', { path });
  call.output.result(answer, 'the undo is stopped; the same command would go on with what is left');
}
