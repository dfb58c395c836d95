import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';

/**
 * Returns the `env` of a `Launcher` whose program sees that many cores. It needs Linux and a C compiler.
 * @param directory takes the compiled library
 */
export async function fakeCores(cores: number, directory: string): Promise<{ LD_PRELOAD: string }> {
  const library = join(directory, `fake_${cores}_cores.so`);
  const source = join(import.meta.dirname, 'fake_cores.c');
  await promisify(execFile)('cc', ['-shared', '-fPIC', `-DCORES=${cores}`, '-o', library, source, '-ldl']);
  return { LD_PRELOAD: library };
}
