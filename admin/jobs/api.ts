import { z } from 'zod';
import { named, outcome, text, time, type Json, type Routes } from '../http/route.ts';

export const jobFields = {
  name: text,
  scope: z
    .enum(['store', 'gateway', 'node'])
    .describe('store: one gateway at a time runs it. Otherwise each gateway or shard node runs its own.'),
  node: z.int().nullable().describe('ID of the shard node.'),
  state: z
    .enum(['running', 'idle', 'paused', 'standby', 'failing'])
    .describe('standby: another gateway runs it. failing: its last round failed, and it will try again.'),
  paused: z.boolean().describe('Also true while a paused job is still running to the end of its step.'),
  pausable: z.boolean().optional(),
  pause_risk: text.optional().describe('How a pause endangers data, if it does.'),
  unit: text.describe('Unit of done, left and per_s.'),
  progress: z.number().nullable().describe('Share of the current pass that is done, from 0 to 1.'),
  left: z.number().nullable(),
  eta_s: z.int().nullable().describe('Estimated time left. Null while the job does not advance.'),
  per_s: z.number().nullable().describe('Measured over the last minute, on all gateways that share the job.'),
  late: named('JobDelay', { pass_s: z.int(), interval_s: z.int(), remedy: text })
    .optional()
    .describe('Only if a whole pass takes longer than the interval of the job.'),
  done: z.int().describe('Since this process started, like errors.'),
  errors: z.int(),
  last_run: time.nullable(),
  last_error: named('JobError', { time, message: text }).nullable(),
};
const job = named('Job', jobFields);
export type DescribedJob = Json<typeof job>;

/** Background jobs. */
export const jobs = {
  'GET /jobs': {
    id: 'listJobs',
    summary: 'Lists the background jobs of this process. A figure that is not known is null.',
    answer: named('JobList', { jobs: z.array(job) }),
  },
  'POST /jobs/{name}/pause': {
    id: 'pauseJob',
    summary: 'Pauses a job in all processes, also across restarts. Earlier versions ignore most pauses.',
    status: 202,
    answer: outcome,
  },
  'POST /jobs/{name}/resume': {
    id: 'resumeJob',
    summary: 'Ends the pause of a job.',
    status: 202,
    answer: outcome,
  },
  'POST /jobs/{name}/run': {
    id: 'runJob',
    summary: 'Has a job look for work now, wherever it runs. Fails with JobPaused if it is paused.',
    status: 202,
    answer: outcome,
  },
} satisfies Routes;
