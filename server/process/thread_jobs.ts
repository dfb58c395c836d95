import type { JobStatus } from '../../base/async/job.ts';

/** Returns the status of a job of which each gateway thread runs its own, as that of the whole process. */
export function summedStatus(own: JobStatus, ofThreads: readonly JobStatus[]): JobStatus {
  const all = [own, ...ofThreads.filter(({ name }) => name === own.name)];
  if (own.scope !== 'gateway' || all.length === 1) return own;
  const sum = (field: 'done' | 'errors' | 'perSecond'): number =>
    all.reduce((total, status) => total + (status[field] ?? 0), 0);
  const states = all.map(({ state }) => state);
  return {
    ...own,
    state: (['failing', 'running'] as const).find((state) => states.includes(state)) ?? own.state,
    done: sum('done'),
    errors: sum('errors'),
    perSecond: sum('perSecond') === 0 ? undefined : sum('perSecond'),
    lastRunMs: all.flatMap(({ lastRunMs }) => lastRunMs ?? []).sort((a, b) => b - a)[0],
    lastError: all.flatMap(({ lastError }) => lastError ?? []).sort((a, b) => b.atMs - a.atMs)[0],
  };
}
