/** One line of the benchmark: what a job cost at one size of the store. */
export interface Figure {
  /** The job and its conditions, the same at each size. */
  readonly name: string;
  /** How the cost may grow with the store. Absent for a figure that isn't compared between sizes. */
  readonly growth?: 'flat' | 'linear';
  /** Rows of the metadata and of the nodes' indexes that were read. */
  readonly rowsRead?: number;
  /** CPU time of all processes and threads. */
  readonly cpuMs?: number;
  /** Time that a user waits. Its growth is judged like that of the other costs; the note shows it. */
  readonly wallMs?: number;
  /** Further results, in words and with their targets. */
  readonly note?: string;
}

export interface Scale {
  readonly objects: number;
  /** Empty directory, which is removed afterwards. */
  readonly directory: string;
}

/** What each file in `jobs/` exports. It runs in a process of its own. */
export interface JobBenchmark {
  /** Whether the figures need only rows of metadata, so that they can be measured at any size. */
  readonly needsOnlyMetadata: boolean;
  readonly measure: (scale: Scale) => Promise<readonly Figure[]>;
}

/** Runs the work, and returns the CPU time that all threads of this process used meanwhile. */
export async function cpuMsOf(work: () => Promise<unknown>): Promise<number> {
  const before = process.cpuUsage();
  await work();
  const { user, system } = process.cpuUsage(before);
  return (user + system) / 1000;
}
