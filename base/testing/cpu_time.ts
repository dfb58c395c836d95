/**
 * Runs a function and returns how long this process has computed meanwhile, in milliseconds. Unlike the time that
 * passes, this doesn't depend on what else the machine does.
 */
export async function cpuMsOf(work: () => unknown): Promise<number> {
  const before = process.cpuUsage();
  await work();
  const { user, system } = process.cpuUsage(before);
  return (user + system) / 1000;
}
