import { accessSync, constants, statSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { unlessMissing } from '../../base/system_errors.ts';
import { unexpandedPath } from '../../server/config/unexpanded_paths.ts';
import { requireMounts } from '../../server/disks/mounts/await_mounts.ts';
import { UsageError } from '../../server/errors.ts';
import { checkDistinct, isDevicePath, isInside, parseList, refusal } from './lists.ts';
import { ownFolder } from './store_plan.ts';
import { locate, nameOfStore, surveyFolder, type LocalDisk } from './survey.ts';

/**
 * Parses a list of mount points of this machine.
 * @throws UsageError for a disk that doesn't exist, is given twice or holds a store
 */
export async function parseLocalDisks(text: string, flag: string): Promise<LocalDisk[]> {
  const disks: LocalDisk[] = [];
  for (const item of parseList(text, flag)) disks.push(await inspectDisk(item, flag));
  checkDistinct(
    disks.map(({ realPath }) => realPath),
    flag,
  );
  await requireMounts(disks.map(({ path }) => path));
  return disks;
}

async function inspectDisk(text: string, flag: string): Promise<LocalDisk> {
  const problem = /\p{Cc}/u.test(text) ? 'a path has a control character' : unexpandedPath(text, '.');
  if (problem !== undefined) throw refusal(`${flag}: ${problem}`);
  const path = resolve(text);
  const advice = 'give the folder at which a disk is mounted';
  if (isDevicePath(path)) throw refusal(`${flag}: '${text}' can't hold shards; ${advice}`);
  try {
    if (statSync(path, { throwIfNoEntry: false })?.isDirectory() === false)
      throw new UsageError(`${flag}: ${path} is no folder; ${advice}`);
    const disk = await unlessMissing(surveyFolder(path), 'ENOTDIR');
    if (disk === undefined)
      throw new UsageError(
        `${flag}: ${path} doesn't exist; mount a disk there, or make the folder for a trial`,
      );
    const sign = nameOfStore(disk);
    if (sign !== undefined) {
      const wayBack =
        sign === ownFolder
          ? "start it with 's3d server' and the same folders as before"
          : "if its config is lost, 's3d recover' brings it back";
      throw new UsageError(
        `${flag}: ${path} holds a store already (${join(path, sign)}) and is left as it is; ${wayBack}`,
      );
    }
    accessSync(path, constants.W_OK);
    return disk;
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (error instanceof UsageError || code === undefined) throw error;
    throw new UsageError(
      `${flag}: ${path} can't be used (${code}); the user who runs s3d must be able to write to it`,
    );
  }
}

/**
 * Checks that a path which the store can't start without is on none of its disks.
 * @param flag the flag that names another path
 * @throws UsageError
 */
export function requireOffDisks(
  path: string,
  { disks, flag }: { readonly disks: readonly LocalDisk[]; readonly flag: string },
): void {
  const { realPath } = locate(path);
  const disk = disks.find((one) => isInside(realPath, one.realPath));
  if (disk === undefined) return;
  throw new UsageError(
    `${flag}: ${path} would be lost with the disk ${disk.path}; run init in a folder on another disk, or name one with ${flag}`,
  );
}

/**
 * Returns warnings about folders that don't fail independently. They are no errors, because a trial uses plain folders.
 * @param essentials paths that the store can't start without
 */
export function deviceWarnings(disks: readonly LocalDisk[], essentials: readonly string[]): string[] {
  const system = statSync('/').dev;
  return [...Map.groupBy(disks, ({ device }) => device)].flatMap(([device, group]) => {
    const [first, ...others] = group.map(({ path }) => path);
    const subject = others.length === 0 ? `${first} is` : `${[first, ...others].join(', ')} are`;
    if (device === system)
      return `${subject} on the system disk, which will do only for a trial; if a disk belongs there, remove what init made, mount the disk and begin again`;
    const together = [first, ...others, ...essentials.filter((path) => locate(path).device === device)];
    return together.length === 1
      ? []
      : `${together.join(', ')} are on one file system and would be lost together`;
  });
}
