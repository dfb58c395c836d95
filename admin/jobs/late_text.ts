import { readableSeconds } from '../../base/text/durations.ts';
import type { DescribedJob } from './api.ts';

/** Says that a job can't keep its interval, and what to do. Returns undefined if it can. */
export function lateText({
  name,
  node,
  late,
}: Pick<DescribedJob, 'name' | 'node' | 'late'>): string | undefined {
  if (late === undefined) return undefined;
  const job = node === null ? name : `${name} of node ${node}`;
  const [pass, interval] = [readableSeconds(late.pass_s), readableSeconds(late.interval_s)];
  return `the job ${job} needs ${pass} for a pass, but should do one every ${interval}; ${late.remedy}`;
}
