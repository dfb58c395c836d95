import type { JobStatus } from '../../base/async/job.ts';

export type JobOrder = 'pause' | 'resume' | 'run';

export interface ListedJob extends JobStatus {
  /** ID of the shard node, for a job that each node runs. */
  readonly node?: number | undefined;
  readonly isPausable?: boolean;
  /** Whether it must do a whole pass in each interval. */
  readonly hasInterval?: boolean;
  /** How a pause endangers data. Undefined if it doesn't. */
  readonly pauseRisk?: string | undefined;
}

/** The background jobs of one process. Orders are for the whole store. */
export interface JobControl {
  list(): Promise<readonly ListedJob[]>;
  /** @throws ControlRefusedError if there is no such job, or if it can't do that now */
  order(name: string, order: JobOrder): Promise<void>;
}
