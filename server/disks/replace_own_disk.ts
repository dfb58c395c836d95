import { resolve } from 'node:path';
import type { DiskReplacement } from '../../admin/cluster/api.ts';
import type { DiskOrder } from '../../admin/cluster/cluster_control.ts';
import { replacedPath } from '../../admin/cluster/failed_disks.ts';
import { ControlRefusedError } from '../../control/refused_error.ts';
import { hasCode } from '../../base/system_errors.ts';
import { withTimeout } from '../../base/async/waiting.ts';
import { UsageError } from '../errors.ts';
import type { ProcessContext } from '../process/context.ts';
import { isSame, nameOf } from './directories.ts';
import { isDiskError } from './disk_errors.ts';
import { hangMs } from './disk_watch.ts';
import { isOn, markDisk, NotMountedError } from './mark_disk.ts';
import type { OwnDisks } from './own_disks.ts';

/**
 * Returns the function that does the work of `s3d disk replace` for a failed disk of this process. It throws
 * ControlRefusedError.
 */
export function ownDiskReplacer(
  { config, identity, logger }: Pick<ProcessContext, 'config' | 'identity' | 'logger'>,
  disks: Pick<OwnDisks, 'directories' | 'failed'>,
): (order: DiskOrder) => Promise<DiskReplacement> {
  /** Disks that are being marked. Two runs would give a replica two identities, and each that hangs holds a thread. */
  const busy = new Set<string>();
  return async (order) => {
    const failed = disks.failed.find((one) => isSame(one, order));
    if (failed === undefined || failed.state === 'opening')
      throw new ControlRefusedError(
        'disk_in_service',
        `the disk of ${nameOf(order)} works; nothing was changed`,
      );
    // This is the path that `health` names. A wider one would hide from the checks that a disk isn't mounted.
    const all = disks.failed.map((one) => ({ ...one, path: resolve(one.path) }));
    const disk = replacedPath({ host: failed.host, path: resolve(failed.path) }, all);
    const hanging = new ControlRefusedError(
      'disk_busy',
      `${disk} on ${failed.host} has not answered yet; try again, and if it hangs, disconnect the old disk or restart s3d there`,
    );
    if (failed.state === 'hanging' || busy.has(disk)) throw hanging;
    busy.add(disk);
    const givenUp = new AbortController();
    const marking = markDisk(disk, {
      config,
      clusterId: identity.clusterId,
      directories: disks.directories.filter((one) => isOn(disk, one)),
      allowsSystemDisk: order.allowsSystemDisk,
      signal: givenUp.signal,
    }).finally(() => busy.delete(disk));
    const late = (): never => {
      givenUp.abort();
      throw hanging;
    };
    const done = await withTimeout(marking, { ms: hangMs, late }).catch((error: unknown) => {
      throw refusalOf(error, disk, 'replace');
    });
    const marked = done.marked.map(({ path }) => path);
    if (marked.length > 0) logger.info({ marked }, 'a new disk was marked for an administrator');
    return { path: disk, marked, unchanged: done.kept.map(({ path }) => path), warnings: done.warnings };
  };
}

/** Converts an error of `s3d disk VERB` that the operator can correct to a refusal. */
export function refusalOf(error: unknown, disk: string, verb: string): unknown {
  if (error instanceof NotMountedError) return new ControlRefusedError('system_disk', error.message);
  if (hasCode(error, 'EACCES', 'EPERM')) {
    const message = `s3d may not write to ${disk}; make the user that runs s3d its owner, or run 's3d disk ${verb}' there as root`;
    return new ControlRefusedError('disk_unusable', message);
  }
  const isOfDisk = error instanceof Error && (error instanceof UsageError || isDiskError(error));
  return isOfDisk ? new ControlRefusedError('disk_unusable', error.message) : error;
}
