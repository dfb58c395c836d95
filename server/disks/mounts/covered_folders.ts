/**
 * Ends a process whose folders a mount has covered. Files are reached by their paths, so it would write into the store on
 * that disk, and so would an orderly stop.
 */
import { writeSync } from 'node:fs';
import { stat } from 'node:fs/promises';
import { dirname } from 'node:path';
import { abortable } from '../../../base/async/waiting.ts';
import { WorkLoop } from '../../../base/async/work_loop.ts';
import { exitNow } from '../../../base/files/exit_now.ts';
import { unlessMissing } from '../../../base/system_errors.ts';
import { exitCodes } from '../../errors.ts';
import type { ProcessContext } from '../../process/context.ts';

const pollMs = 200;

/** Watches the folders of the filesystem backend. Shard nodes and replicas have their probes. */
export async function endWhenCovered({ config, shutdown, logger }: ProcessContext): Promise<void> {
  const paths = [...new Set([config.base_path, config.metadata.path])];
  const devices = await Promise.all(paths.map(deviceOf));
  const look = async (): Promise<number> => {
    for (const [at, path] of paths.entries()) if ((await deviceOf(path)) !== devices[at]) end(path);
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

/**
 * Call it before a directory is closed because another store has appeared at its path. If its own disk has only gone
 * away, the process goes on with its other disks.
 * @param volume what the last good probe has found
 */
export async function endIfCovered(path: string, volume: string): Promise<void> {
  for (let above = path; above !== '/';) {
    above = dirname(above);
    if (volume.startsWith(`${await deviceOf(above)}:`)) end(path);
  }
}

/** Returns the device of a path, or of the folder in which it would be made. */
async function deviceOf(path: string): Promise<number> {
  return (await unlessMissing(stat(path)))?.dev ?? deviceOf(dirname(path));
}

function end(path: string): never {
  try {
    writeSync(
      2,
      `s3d: a disk was mounted or unmounted at ${path}, so this process ends now; start it again\n`,
    );
  } finally {
    exitNow(exitCodes.unavailable);
  }
}
