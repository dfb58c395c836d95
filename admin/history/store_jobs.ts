import type { DescribedJob } from '../jobs/api.ts';
import type { EventTarget, StoreJobs } from './api.ts';
import { trafficIntervalMs, type GatewayReport } from './source.ts';

type StoreJob = StoreJobs['jobs'][number];

/** Even an idle gateway reports once in each interval. */
const silentAfterMs = trafficIntervalMs + 60_000;

export function ageOf({ atMs }: GatewayReport, nowMs: number): Pick<StoreJob, 'age_s' | 'silent'> {
  const ageMs = nowMs - atMs;
  // A report from a clock that was far ahead would otherwise stay current until that time has come.
  return { age_s: Math.max(0, Math.floor(ageMs / 1000)), silent: Math.abs(ageMs) > silentAfterMs };
}

/**
 * Returns each job of the store once, as the gateway that runs it has reported it.
 * @param here.own the jobs of this process, with the pauses and the progress that it has just read from the metadata
 */
export function gatherJobs(
  reports: readonly GatewayReport[],
  here: { readonly own: readonly DescribedJob[]; readonly nowMs: number },
): StoreJobs {
  const all = reports.flatMap((report) =>
    report.jobs.map((job) => ({ ...job, gateway: report.name, ...ageOf(report, here.nowMs) })),
  );
  // A gateway's own jobs end with it, whereas the jobs of a shard node are missed.
  const current = all.filter(({ scope, silent }) => scope !== 'gateway' || !silent);
  const same = Map.groupBy(current, ({ name, scope, node, gateway }) =>
    JSON.stringify([name, scope === 'gateway' ? gateway : node]),
  );
  const jobs = [...same.values()]
    .map((copies) => {
      const runner = copies.reduce((a, b) => (activeMs(b, here.nowMs) > activeMs(a, here.nowMs) ? b : a));
      const errors = copies.flatMap((job) => job.last_error ?? []);
      const lastError = errors.sort((a, b) => a.time.localeCompare(b.time)).at(-1) ?? null;
      const own = here.own.find(({ name }) => name === runner.name);
      return withSharedState({ ...runner, last_error: lastError }, own);
    })
    .sort((a, b) => a.name.localeCompare(b.name, 'en') || (a.node ?? 0) - (b.node ?? 0));
  return {
    jobs,
    event_targets: gatherTargets(
      reports,
      jobs.find(({ name }) => name === 'notifications'),
    ),
  };
}

/** Returns when a gateway last worked on a job. One that has lost the lease or is silent ranks below all others. */
function activeMs(job: StoreJob, nowMs: number): number {
  if (job.silent) return -2;
  if (job.state === 'standby') return -1;
  if (job.state === 'running') return nowMs - job.age_s * 1000;
  return job.last_run === null ? 0 : Date.parse(job.last_run);
}

function withSharedState(job: StoreJob, own: DescribedJob | undefined): StoreJob {
  if (own === undefined) return job;
  const { paused } = own;
  const resting = job.state === 'paused' ? 'idle' : job.state;
  const state = paused && job.state !== 'running' ? 'paused' : resting;
  const left = job.scope === 'store' ? (own.left ?? job.left) : job.left;
  const progress = job.scope === 'store' ? (own.progress ?? job.progress) : job.progress;
  if (paused) return { ...job, paused, state, left, progress, per_s: null, eta_s: null };
  const speed = job.scope === 'store' ? (own.per_s ?? job.per_s) : job.per_s;
  const byRate = left === null || left === 0 || speed === null ? null : Math.ceil(left / speed);
  const eta = (job.scope === 'store' ? own.eta_s : null) ?? job.eta_s ?? byRate;
  return {
    ...job,
    paused,
    state,
    left,
    progress,
    per_s: speed,
    eta_s: eta,
    ...(job.scope === 'store' && own.late && { late: own.late }),
  };
}

function gatherTargets(reports: readonly GatewayReport[], delivery: StoreJob | undefined): EventTarget[] {
  const named = (report: GatewayReport | undefined, name: string): EventTarget | undefined =>
    report?.eventTargets.find((target) => target.name === name);
  const deliverer = reports.find(({ name }) => name === delivery?.gateway);
  return (reports[0]?.eventTargets ?? []).map(({ name, type }) => {
    const sum = (outcome: 'delivered' | 'failed' | 'dropped'): number =>
      reports.reduce((total, report) => total + (named(report, name)?.[outcome] ?? 0), 0);
    const queued = named(deliverer, name)?.queued ?? null;
    return {
      name,
      type,
      queued,
      delivered: sum('delivered'),
      failed: sum('failed'),
      dropped: sum('dropped'),
    };
  });
}
