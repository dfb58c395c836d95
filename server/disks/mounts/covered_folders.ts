import { abortable } from '../../../base/async/waiting.ts';
import { WorkLoop } from '../../../base/async/work_loop.ts';
import { deviceOf, endForMount, placeCheck } from '../../../base/files/covered_folder.ts';
import type { ProcessContext } from '../../process/context.ts';

const pollMs = 200;

/** Ends the process when a folder of the filesystem backend, or its disk, changes. Shard nodes and replicas have their probes. */
export async function endWhenCovered({ config, shutdown, logger }: ProcessContext): Promise<void> {
  const paths = [...new Set([config.base_path, config.metadata.path])];
  const devices = await Promise.all(paths.map(deviceOf));
  const checks = paths.map(placeCheck);
  const look = async (): Promise<number> => {
    for (const [at, path] of paths.entries()) if ((await deviceOf(path)) !== devices[at]) endForMount(path);
    for (const check of checks) await check();
    return pollMs;
  };
  const loop = new WorkLoop({
    name: 'the watch of the mounts',
    turn: (signal) => abortable(signal, look),
    failed: (error) => {
      // Requests report a disk that fails.
      logger.debug({ err: error }, 'could not check the mounts; will retry');
      return pollMs;
    },
  });
  shutdown.add('watch of the mounts', () => loop.close());
  loop.start();
}
