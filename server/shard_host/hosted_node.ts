/** Both sides of a shard node on a storage thread. */
import type { MessagePort } from 'node:worker_threads';
import { DistributedState } from '../../backend/distributed/distributed_state.ts';
import type { JobStatus } from '../../base/async/job.ts';
import { newPort, type Calls } from '../../base/threads/calls.ts';
import { serveDatabase, ThreadDatabase } from '../../s3db/client/thread_database.ts';
import { ThreadStorage } from '../../shards/thread_storage.ts';
import { openHosted } from '../disks/hosted_part.ts';
import type { DiskContext } from '../disks/own_disks.ts';
import type { BoardJob } from '../process/job_board.ts';
import { sharedReading } from '../metrics/reading.ts';
import type { Threads } from '../process/threads/threads.ts';
import type { OwnNode } from './own_node.ts';
import { openLocalNode } from './shard_nodes.ts';

interface JobCopy {
  readonly options: BoardJob['options'];
  readonly status: JobStatus;
}

/** Jobs are named by their position. */
interface NodeOffer extends Pick<OwnNode, 'serve' | 'scrubStatus'> {
  follow(metadata: MessagePort): void;
  leave(): Promise<void>;
  jobs(): readonly JobCopy[];
  jobStatus(job: number): Promise<JobStatus | undefined>;
  setPaused(job: number, isPaused: boolean | undefined): void;
  runNow(job: number): void;
}

/** Opens a node on this storage thread. */
export async function offerNode(context: DiskContext, id: number): Promise<NodeOffer> {
  const config = context.roles.nodes.find((node) => node.id === id);
  if (config === undefined) throw new Error(`node ${id} does not belong to this process`);
  const { serve, scrubStatus, follow, jobs } = await openLocalNode(context, config);
  let leave: (() => Promise<void>) | undefined;
  return {
    serve,
    scrubStatus,
    follow: (port) => void (leave = follow(new DistributedState(new ThreadDatabase(port)))),
    leave: async () => leave?.(),
    jobs: () =>
      jobs.map(({ job }) => {
        const { name, scope, neverPauses, pauseRisk, interval } = job.options;
        const options = { name, scope, neverPauses, pauseRisk, interval: interval && {} };
        return { options, status: job.status() };
      }),
    jobStatus: async (at) => jobs[at]?.job.status(await jobs[at].progress?.()),
    setPaused: (at, isPaused) => jobs[at]?.job.setPaused(isPaused),
    runNow: (at) => jobs[at]?.job.runNow(),
  };
}

/** Has the node's storage thread open it. */
export async function openHostedNode(
  context: DiskContext,
  { threads, id }: { readonly threads: Threads; readonly id: number },
): Promise<OwnNode> {
  const calls = await openHosted<NodeOffer>(context, { threads, role: 'node', id });
  const serve = (port: MessagePort): void => calls.tell('serve', port);
  return {
    id,
    serve,
    jobs: (await calls.call('jobs')).map((copy, at) => mirrorJob(calls, { ...copy, at })),
    store: new ThreadStorage(newPort(serve)),
    scrubStatus: () => calls.call('scrubStatus'),
    follow: (state) => {
      const metadata = serveDatabase(
        newPort((port) => calls.tell('follow', port)),
        state,
      );
      return () => calls.call('leave').finally(() => metadata.close());
    },
  };
}

/** The board reads a job's progress before its status, and that reading brings the status up to date. */
function mirrorJob(
  calls: Calls<NodeOffer>,
  { options, status, at }: JobCopy & { readonly at: number },
): OwnNode['jobs'][number] {
  let latest = status;
  return {
    progress: sharedReading(async () => (latest = (await calls.call('jobStatus', at)) ?? latest)),
    job: {
      options,
      get isPaused() {
        return latest.isPaused;
      },
      status: () => latest,
      setPaused: (isPaused) => calls.tell('setPaused', at, isPaused),
      runNow: () => calls.tell('runNow', at),
    },
  };
}
