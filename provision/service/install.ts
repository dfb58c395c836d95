/** The steps of `s3d init -service` that work on disks. */
import { existsSync } from 'node:fs';
import { chmod, readdir, rename } from 'node:fs/promises';
import { dirname } from 'node:path';
import { syncDirectory } from '../../base/files/durable_files.ts';
import type { Config } from '../../server/config/config.ts';
import { loadConfig } from '../../server/config/load.ts';
import { directoriesOf, diskFolder } from '../../server/disks/directories.ts';
import { giveDisk, giveFile, giveTree, type Owner } from '../../server/disks/owners.ts';
import { UsageError } from '../../server/errors.ts';
import { writeMachine, type Machine } from '../plan/create.ts';
import type { LocalDisk } from '../plan/survey.ts';
import { allowDisks, requireVisible } from './sandbox.ts';
import { runProgram, unit, userPasses } from './unit.ts';
import { unfinishedConfig } from './unused.ts';

/** Returns whether an earlier run has got as far as the config. What follows that is safe to repeat. */
export async function hasStoreOn(disks: readonly string[]): Promise<boolean> {
  if (!existsSync(unit.config)) return false;
  const { nodes } = await loadConfig(unit.config);
  return disks.every((disk) => nodes.some(({ path }) => diskFolder(path) === disk));
}

/** The user must be able to make folders on a disk, because replicas move. It gets an empty disk, but no other files. */
export async function requireUsable({ path, realPath }: LocalDisk): Promise<void> {
  requireVisible(path);
  for (const folder of new Set([dirname(path), dirname(realPath)])) {
    if (!(await userPasses('-x', folder)))
      throw new UsageError(
        `the user ${unit.user} can't enter ${folder}; mount the disk elsewhere, such as in /mnt`,
      );
  }
  const other = (await readdir(path)).find((name) => name !== 'lost+found');
  if (other === undefined || (await userPasses('-w', path))) return;
  throw new UsageError(
    `${path} has other files, such as ${other}, so it isn't given to the user ${unit.user}; make an empty folder on it, and name that`,
  );
}

/** Makes the store for the user of the unit, and returns the recovery key. */
export async function installStore(machine: Machine, owner: Owner): Promise<string> {
  const recoveryKey = await writeMachine(machine, {
    file: unfinishedConfig,
    finish: async (made) => {
      for (const path of made) await giveTree(path, owner);
      await chmod(unfinishedConfig, 0o640);
      await giveFile(unfinishedConfig, { uid: 0, gid: owner.gid });
    },
  });
  await rename(unfinishedConfig, unit.config);
  await syncDirectory(dirname(unit.config));
  return recoveryKey;
}

export async function startUnit(config: Config, owner: Owner): Promise<void> {
  const disks = directoriesOf({ nodes: config.nodes, dbs: config.db }).map(({ role, path }) =>
    role === 'db' ? dirname(path) : diskFolder(path),
  );
  for (const disk of disks) await giveDisk(disk, owner);
  await allowDisks(disks);
  await runProgram('systemctl', 'enable', '--now', unit.name);
}
