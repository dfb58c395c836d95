import { createHash } from 'node:crypto';
import { readFile, stat } from 'node:fs/promises';
import { join } from 'node:path';
import type { Logger } from '../../base/logger.ts';
import { withTimeout } from '../../base/waiting.ts';
import { segmentFileName } from '../../wal/format.ts';

/** Linux draws this ID at each boot. Containers see that of their host. */
const bootIdFile = '/proc/sys/kernel/random/boot_id';
const diskMs = 2000;

/**
 * Returns bytes that identify the running system and the files of a node's log, for `NodePosition.files`. A copy that
 * replaces the directory or a segment has other inodes. One that overwrites all files in place changes the ctime of
 * `log.id`, which the log never writes again. Undefined if the system or the disk doesn't tell, or the segment is gone.
 */
export async function identifyLogFiles(
  { directory, segment }: { readonly directory: string; readonly segment: number },
  logger: Pick<Logger, 'debug'>,
): Promise<Uint8Array | undefined> {
  const statOf = (name: string) => stat(join(directory, 'log', name), { bigint: true });
  const identify = async (): Promise<Uint8Array> => {
    const boot = await readFile(bootIdFile, 'utf8');
    const id = await statOf('log.id');
    const last = await statOf(segmentFileName(segment));
    const text = [boot, id.dev, id.ino, id.ctimeNs, last.ino, last.birthtimeNs].join();
    return createHash('sha256').update(text).digest().subarray(0, 16);
  };
  try {
    return await withTimeout(identify(), { ms: diskMs, late: () => undefined });
  } catch (error) {
    logger.debug(
      { err: error, directory },
      'cannot identify the files of a log; a crash will cause a comparison',
    );
    return undefined;
  }
}
