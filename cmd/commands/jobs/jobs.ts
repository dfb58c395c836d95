import type { Answer } from '../../../admin/api.ts';
import { lateText } from '../../../admin/jobs/late_text.ts';
import type { JobOrder } from '../../../admin/jobs/ports.ts';
import { readableBytes } from '../../../base/text/byte_sizes.ts';
import { readableSeconds } from '../../../base/text/durations.ts';
import { exitCodes } from '../../../server/errors.ts';
import type { Call } from '../../cli/call.ts';
import { columns } from '../../cli/columns.ts';
import { AdminClient } from '../client/admin_client.ts';
import { askEach, Gateway, reportFailures, type Answers } from '../diagnostics/gateway.ts';

/** A job as one gateway reports it. */
export type ReportedJob = Answer<'GET /jobs'>['jobs'][number] & { readonly gateway: string };

const header = ['JOB', 'WHERE', 'STATE', 'PROGRESS', 'LEFT', 'RATE', 'TIME LEFT', 'LAST RUN', 'ERRORS'];
const unknown = '-';

/** `s3d admin jobs`. */
export async function listJobs(call: Call): Promise<number> {
  const asked = await askGateways(await Gateway.select(call));
  reportFailures(call, asked);
  const jobs = asked.answers.flatMap(({ gateway, answer }) =>
    answer.jobs.map((job) => ({ ...job, gateway: gateway.name })),
  );
  const missing = asked.failures.map(({ gateway }) => gateway.name);
  call.output.listing({ jobs, missing }, jobLines(jobs, Date.now()));
  return missing.length === 0 ? exitCodes.ok : exitCodes.failure;
}

/** `s3d admin jobs pause`, `resume` and `run`. */
export async function orderJob(call: Call): Promise<void> {
  const name = call.arg(0);
  const order = call.verb as JobOrder;
  const gateways = await Gateway.select(call);
  const answer = await (await AdminClient.open(call)).call(`POST /jobs/{name}/${order}`, { path: { name } });
  // A gateway that lists its jobs reads the orders first. One that can't list them may not obey.
  const { failures } = await askGateways(gateways);
  for (const { error } of failures) call.output.warn(`not confirmed: ${error.message}`);
  const done = {
    pause: `${name} is paused until 's3d admin jobs resume ${name}'`,
    resume: `${name} is not paused any more`,
    run: `${name} was asked to run; 's3d admin jobs' shows its progress`,
  };
  call.output.result(answer, done[order]);
}

function askGateways(gateways: readonly Gateway[]): Promise<Answers<Answer<'GET /jobs'>>> {
  return askEach(gateways, (gateway) => gateway.json<Answer<'GET /jobs'>>('/jobs'));
}

/** Returns the table, and below it the last error of each job on each gateway. */
export function jobLines(jobs: readonly ReportedJob[], nowMs: number): string[] {
  const ago = (time: string): string => `${readableSeconds((nowMs - Date.parse(time)) / 1000)} ago`;
  const shown = jobs
    .filter((job) => job.scope !== 'store' || job === runnerOf(jobs.filter(({ name }) => name === job.name)))
    .sort((a, b) => a.name.localeCompare(b.name, 'en') || (a.node ?? 0) - (b.node ?? 0));
  const rows = shown.map((job) => [
    job.name,
    placeOf(job),
    job.paused && job.state === 'running' ? 'pausing' : job.state,
    job.progress === null ? unknown : `${Math.floor(job.progress * 100)}%`,
    job.left === null ? unknown : amount(job.left, job.unit),
    job.per_s === null ? unknown : `${amount(job.per_s, job.unit)}/s`,
    job.eta_s === null ? unknown : readableSeconds(job.eta_s),
    job.last_run === null ? unknown : ago(job.last_run),
    String(job.errors),
  ]);
  const errors = jobs.flatMap(({ name, gateway, node, last_error: error }) =>
    error === null
      ? []
      : `last error of ${name} on ${node === null ? gateway : `node ${node}`}, ${ago(error.time)}: ${error.message}`,
  );
  const isElsewhere = shown.some(({ state }) => state === 'standby');
  return [
    ...columns([header, ...rows]),
    ...shown.flatMap((job) => lateText(job) ?? []),
    ...errors,
    ...(isElsewhere
      ? ['standby: the job runs on a gateway that was not asked (see -all), or that has just ended']
      : []),
  ];
}

/**
 * Returns the report of the gateway that runs a job. One that has lost the lease learns that only in its next round, so
 * the latest round decides.
 */
function runnerOf(reports: readonly ReportedJob[]): ReportedJob | undefined {
  const rank = ({ state }: ReportedJob): number => Number(state === 'running') - Number(state === 'standby');
  const lastMs = ({ last_run: time }: ReportedJob): number => (time === null ? 0 : Date.parse(time));
  return reports.toSorted((a, b) => rank(b) - rank(a) || lastMs(b) - lastMs(a))[0];
}

function placeOf({ scope, state, gateway, node }: ReportedJob): string {
  if (node !== null) return `${gateway} node ${node}`;
  return scope === 'store' && (state === 'standby' || state === 'paused') ? unknown : gateway;
}

function amount(count: number, unit: string): string {
  if (unit === 'bytes') return readableBytes(Math.round(count));
  return `${count < 10 ? Number(count.toPrecision(2)) : Math.round(count)} ${unit}`;
}
