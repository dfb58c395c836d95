/** Growth of the input between the two measurements. */
const factor = 8;
/** CPU time that garbage collection and compilation may add, in microseconds. */
const noiseMicroseconds = 10_000;
const attempts = 5;

/**
 * Returns whether the CPU time of some work grows about linearly with the size of its input: eight times the input may
 * take at most 24 times as long. Work in quadratic time takes 64 times as long.
 *
 * Only the CPU time of this thread counts, so a busy machine makes no difference. Choose a size at which quadratic work
 * takes much longer than 10 milliseconds.
 */
export async function growsLinearly<T>(
  make: (length: number) => T,
  options: { readonly length: number; readonly work: (input: T) => unknown },
): Promise<boolean> {
  const { length, work } = options;
  const small = make(length / factor);
  const large = make(length);
  // The kernel counts a thread's time in ticks, so a single small run may seem to take none.
  const asMuchInPieces = async (): Promise<void> => {
    for (let piece = 0; piece < factor; piece += 1) await work(small);
  };
  for (let attempt = 0; attempt < attempts; attempt += 1) {
    const excess = (await cpuMicroseconds(() => work(large))) - noiseMicroseconds;
    if (excess <= 0 || excess <= 3 * (await cpuMicroseconds(asMuchInPieces))) return true;
  }
  return false;
}

async function cpuMicroseconds(work: () => unknown): Promise<number> {
  const before = process.threadCpuUsage();
  await work();
  const { user, system } = process.threadCpuUsage(before);
  return user + system;
}
