const pending: (() => Promise<void>)[] = [];

/**
 * Closes something at the end of the test file. A helper can't use `afterAll` for that: a reused worker loads it once,
 * so the hook would belong to the first file alone.
 */
export function atFileEnd(close: () => Promise<void>): void {
  pending.push(close);
}

/** For the runner's setup, which runs for each file. */
export async function endFile(): Promise<void> {
  for (const close of pending.splice(0)) await close();
}
