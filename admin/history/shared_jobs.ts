/** What the reports of the other gateways add to the jobs of this one. */
import type { JobElsewhere } from '../../base/async/job.ts';
import type { GatewayReport } from './source.ts';
import { ageOf } from './store_jobs.ts';
import type { DescribedJob } from '../jobs/api.ts';
import { lateText } from '../jobs/late_text.ts';

/** A gateway that works reports every 10 s, and its speed is that of the last minute. */
const speedLastsSeconds = 90;

interface Heard {
  readonly reports: readonly GatewayReport[];
  readonly nowMs: number;
}

/** Returns what the other gateways do of a job that the whole store has once. */
export function jobElsewhere(name: string, heard: Heard): JobElsewhere {
  const copies = reportedJobs(heard).filter((job) => job.name === name);
  const working = copies.filter((job) => job.age_s < speedLastsSeconds);
  // Only the holder of the lease reports a pass.
  const leader = copies.find((job) => job.progress !== null || job.late !== undefined);
  const late = leader?.late;
  return {
    perSecond: working.reduce((sum, job) => sum + (job.per_s ?? 0), 0),
    share: leader?.progress ?? undefined,
    leftSeconds: leader?.eta_s ?? undefined,
    delay: late && { passSeconds: late.pass_s, intervalSeconds: late.interval_s, remedy: late.remedy },
  };
}

/** Returns a line for each job that can't keep its interval, here or on another gateway. */
export function lateWarnings(own: readonly DescribedJob[], heard: Heard): string[] {
  const places = Map.groupBy([...own, ...reportedJobs(heard)], ({ name, node }) => `${name} ${node}`);
  return [...places.values()].flatMap((copies) => {
    // An earlier holder of the lease may have ended without withdrawing its report.
    const runner = copies.find(
      (job) => job.state !== 'standby' && (job.progress !== null || job.late !== undefined),
    );
    return (runner && lateText(runner)) ?? [];
  });
}

/** Returns the jobs of the gateways that still report, the newest first. */
function reportedJobs({ reports, nowMs }: Heard): (DescribedJob & { readonly age_s: number })[] {
  return reports
    .flatMap((report) => report.jobs.map((job) => ({ ...job, ...ageOf(report, nowMs) })))
    .filter(({ silent }) => !silent)
    .sort((a, b) => a.age_s - b.age_s);
}
