/** A store that runs on this machine, with the accounts and the region of `tests/harness/test_config.ts`. */
export interface RunningStore {
  /** One URL for each gateway. */
  readonly urls: readonly string[];
  readonly pids: readonly number[];
  /** Process IDs of the database-only processes. They are also in `pids`. */
  readonly databasePids?: readonly number[];
  /** Directory that has all its files. */
  readonly directory: string;
  /** Only s3d has one. */
  readonly configFile?: string;
  /** PEM file with the CA of its certificates. Plain HTTP doesn't need it. */
  readonly caFile: string;
  /** Ends its processes and removes its files. */
  readonly stop: () => Promise<void>;
}

/** Starts a store. Calls `cleanUp` after it has stopped, or if it doesn't start. */
export async function withCleanup(
  start: () => Promise<RunningStore>,
  cleanUp: () => Promise<void>,
): Promise<RunningStore> {
  try {
    const store = await start();
    return { ...store, stop: () => store.stop().finally(cleanUp) };
  } catch (error) {
    await cleanUp();
    throw error;
  }
}
