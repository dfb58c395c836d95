import type { Command } from '../../cli/command.ts';
import { all, gatewayFlags } from '../diagnostics/table.ts';

const order = {
  args: 'JOB',
  flags: all,
  shared: gatewayFlags,
  load: () => import('./jobs.ts').then(({ orderJob }) => orderJob),
};

/** Commands for background jobs. */
export const jobCommands: readonly Command[] = [
  {
    name: 'admin jobs',
    summary: 'list the background jobs with state, progress, rate, time left and last error',
    details:
      'Most jobs run on one gateway at a time. In a cluster, -all or several -url show on which. ' +
      'A figure that is not known is a dash. With several gateway threads, access-log shows the main one. ' +
      'The exit code is 1 if a gateway does not answer.',
    flags: all,
    shared: gatewayFlags,
    load: () => import('./jobs.ts').then(({ listJobs }) => listJobs),
  },
  {
    ...order,
    name: 'admin jobs pause',
    summary: 'pause a job in the whole store, also across restarts',
    details:
      'Each process learns of it within five seconds and finishes its current step. No other gateway takes the job over. ' +
      "For scrub and rebalance, it is the pause of 's3d admin scrub pause' and 's3d admin rebalance stop'. " +
      'Processes before 0.3.0 ignore all other pauses; -all names those that it finds. ' +
      'Compaction goes on while a disk is nearly full, and so does the rebuilding of a node that has been down for long. ' +
      "usage and access-log cannot be paused. 's3d admin health' warns while repair, heal-scan, spread, replication, comparison, backup, undo, gc or notifications is paused.",
  },
  { ...order, name: 'admin jobs resume', summary: 'end the pause of a job' },
  {
    ...order,
    name: 'admin jobs run',
    summary: 'have a job look for work now, wherever it runs',
    details:
      'It does not wait for the work, end a pause, or shorten a delay that protects data, such as [gc] delay. ' +
      "For heal-scan and scrub, it starts a new pass, as 's3d admin heal start' and 's3d admin scrub start' do.",
  },
];
