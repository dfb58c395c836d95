import { createHash } from 'node:crypto';
import { mkdirSync, mkdtempSync, realpathSync, renameSync, rmSync, statfsSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { messageOf } from '../../base/text/error_causes.ts';
import type { Environment } from '../../server/config/environment.ts';
import { UsageError } from '../../server/errors.ts';
import { isInside } from '../plan/lists.ts';
import type { PreparedStore } from './prepared_store.ts';
import { isPrivateFolder, runFolders, runPrefix, runRoots } from './running.ts';

/** Types of tmpfs and ramfs in `statfs`. */
const memoryTypes = [0x01_02_19_94, 0x85_84_58_f6];

/** The private folder with the generated config and the opened secrets. It lasts as long as the process. */
export class RunFolder {
  readonly path: string;

  private constructor(path: string) {
    this.path = path;
  }

  /**
   * Makes the folder, and removes those that killed processes of this store have left. Call it with the disks claimed.
   * @throws UsageError if there is no place for it
   */
  static create(env: Environment, { secrets, disks }: PreparedStore): RunFolder {
    const paths = disks.map(({ path }) => path);
    // A copy of the store at other paths may be running.
    const id = createHash('sha256')
      .update(JSON.stringify([secrets.clusterId, paths.toSorted()]))
      .digest('hex');
    const prefix = `${runPrefix}${id.slice(0, 12)}-`;
    for (const old of runFolders(env).filter((path) => basename(path).startsWith(prefix)))
      rmSync(old, { recursive: true, force: true });
    const problems: string[] = [];
    for (const root of runRoots(env)) {
      try {
        if (paths.some((path) => isInside(root, path) || isInside(realpathSync(root), path)))
          problems.push(`${root} is on a disk of the store`);
        else return new RunFolder(mkdtempSync(join(root, prefix)));
      } catch (error) {
        problems.push(messageOf(error));
      }
    }
    throw new UsageError(
      `there is no place for the opened secrets (${problems.join('; ')}); set S3D_RUNTIME_DIR to a folder in memory, such as a tmpfs`,
    );
  }

  get isInMemory(): boolean {
    return memoryTypes.includes(statfsSync(this.path).type);
  }

  /**
   * Replaces files, each atomically. Makes the folder again if it is gone.
   * @throws if somebody else has made a folder of its name since
   */
  write(files: Readonly<Record<string, string>>): void {
    mkdirSync(this.path, { recursive: true, mode: 0o700 });
    if (!isPrivateFolder(this.path))
      throw new Error(`${this.path} is no longer a private folder of this user`);
    for (const [name, text] of Object.entries(files)) {
      const path = join(this.path, name);
      mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
      writeFileSync(`${path}.next`, text, { mode: 0o600 });
      renameSync(`${path}.next`, path);
    }
  }

  remove(): void {
    if (isPrivateFolder(this.path)) rmSync(this.path, { recursive: true, force: true });
  }
}
