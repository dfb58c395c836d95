import type { FileHandle } from 'node:fs/promises';
import { mtimeMsOf, stampOf, type FileStamp } from './file_facts.ts';
import { rightsOf, type FileRights } from '../../../base/files/file_rights.ts';
import type { HeldDirectory } from './held_directory.ts';
import { arrivingName, hiddenComponents, OWN_DIRECTORY, plainComponents } from './key_paths.ts';
import type { MadeDirectories } from './made_directories.ts';
import {
  courseSuffix,
  finishFile,
  inheritRights,
  moveStaged,
  readCourse,
  writeCourse,
  type StagedFile,
} from './staged_file.ts';
import { hasCode } from '../../../base/system_errors.ts';

const maxPlaceAttempts = 8;
/** Permissions of `.s3d/tmp`. Only its owner has access, because its files may replace private ones. */
const temporaryMode = 0o700;

/** Place of a key's file: `plain` is the path that the key names, `hidden` is a file below `.s3d/keys`. */
type Placement = 'plain' | 'hidden';

interface PlacedFile {
  readonly placement: Placement;
  readonly stamp: FileStamp;
}

/**
 * Accesses the files of a served directory by key. A key is a plain file if possible, and otherwise a file below
 * `.s3d/keys`. If both exist, the plain file is used.
 */
export class TreeFiles {
  readonly #root: HeldDirectory;
  readonly #made: MadeDirectories;

  constructor(root: HeldDirectory, made: MadeDirectories) {
    this.#root = root;
    this.#made = made;
  }

  /** Opens the key's file for reading. */
  async open(key: string): Promise<{ readonly file: FileHandle; readonly placement: Placement } | undefined> {
    const plain = plainComponents(key);
    const file = plain === undefined ? undefined : await this.#openAt(plain);
    if (file !== undefined) return { file, placement: 'plain' };
    const hidden = await this.#openAt(hiddenPath(key));
    if (hidden !== undefined) return { file: hidden, placement: 'hidden' };
    // A plain file may just have replaced the hidden one, so look again.
    const late = plain === undefined ? undefined : await this.#openAt(plain);
    return late === undefined ? undefined : { file: late, placement: 'plain' };
  }

  /**
   * Durably moves a finished file from `.s3d/tmp` to the place of its key, with the permissions of the file that it
   * replaces. If directories, other files or links are in its way, it is stored below `.s3d/keys`.
   * @param options.remember called with the file's inode, size and modification time before the file is moved
   * @param options.check called before another attempt if another program has put a file there in the meantime; throws
   *   to keep that file
   */
  async place(
    name: string,
    key: string,
    options: {
      readonly remember: (stamp: FileStamp) => Promise<void>;
      readonly check: () => Promise<void>;
    },
  ): Promise<PlacedFile> {
    const plain = plainComponents(key);
    for (let attempt = 0; attempt < maxPlaceAttempts; attempt++) {
      if (attempt > 0) await options.check();
      const replaced = await this.#currentFile(key);
      const stamp = await this.#finishStaged(name, replaced);
      const staged: StagedFile = {
        name,
        stamp,
        rights: replaced?.rights,
        replaces: replaced?.placement === 'plain',
        remember: options.remember,
      };
      await options.remember(stamp);
      const placed = plain === undefined ? 'blocked' : await this.#placePlain(staged, plain);
      if (placed === 'taken') continue;
      if (placed !== 'blocked') return { placement: 'plain', stamp: placed };
      await this.#placeHidden(staged, key);
      return { placement: 'hidden', stamp };
    }
    throw new Error(`other processes keep writing the file of ${key}`);
  }

  /** Durably removes the key's plain and hidden file, and the directories that are then empty. */
  async remove(key: string): Promise<void> {
    const plain = plainComponents(key);
    if (plain !== undefined) await this.#removeAt(plain, 0);
    await this.removeHidden(key);
  }

  async removeHidden(key: string): Promise<void> {
    await this.#removeAt(hiddenPath(key), 2);
  }

  /** Opens `.s3d/tmp` and creates it if necessary. The caller closes it. */
  async temporaryDirectory(): Promise<HeldDirectory> {
    const path = [OWN_DIRECTORY, 'tmp'];
    const directory = await this.#walk(path, 'enterOrMake');
    if (directory === undefined) throw new Error(`${path.join('/')} is not a directory`);
    return directory;
  }

  /**
   * Deletes the unfinished files that an earlier process left in `.s3d/tmp`, and their copies on other file systems.
   */
  async dropTemporary(): Promise<void> {
    const directory = await this.#walk([OWN_DIRECTORY, 'tmp'], 'enter');
    if (directory === undefined) return;
    try {
      for (const { name, kind } of await directory.entries()) {
        if (kind !== 'file') continue;
        if (name.endsWith(courseSuffix)) await this.#dropCopy(directory, name);
        await directory.unlink(name);
      }
      if (((await directory.rights()).mode & 0o077) !== 0) await this.#makeTemporaryAgain();
    } finally {
      await directory.close();
    }
  }

  /**
   * Replaces `.s3d/tmp` by a new directory with mode `temporaryMode`. Changing the mode of the old one could clear its
   * set-group-ID bit, so that new files would no longer get its group.
   */
  async #makeTemporaryAgain(): Promise<void> {
    const own = await this.#root.enter(OWN_DIRECTORY);
    if (own === undefined) return;
    try {
      if (await own.removeEmpty('tmp')) await own.make('tmp', temporaryMode);
    } catch (error) {
      // If the directory is read-only, no files will be written there either.
      if (!hasCode(error, 'EACCES', 'EPERM', 'EROFS')) throw error;
    } finally {
      await own.close();
    }
  }

  /** Opens `.s3d/keys` if it exists. The caller closes it. */
  async hiddenDirectory(): Promise<HeldDirectory | undefined> {
    return this.#walk([OWN_DIRECTORY, 'keys'], 'enter');
  }

  /** Returns the entries of a directory in the tree. Empty if there is no such directory. */
  async entriesOf(
    components: readonly string[],
    onInvalidName: (name: Uint8Array) => void,
  ): Promise<Awaited<ReturnType<HeldDirectory['entries']>>> {
    const directory = await this.#walk(components, 'enter');
    if (directory === undefined) return [];
    try {
      return await directory.entries(onInvalidName);
    } finally {
      await this.#release(directory);
    }
  }

  async close(): Promise<void> {
    await this.#root.close();
  }

  async #openAt(components: readonly string[]): Promise<FileHandle | undefined> {
    const directory = await this.#walk(components.slice(0, -1), 'enter');
    if (directory === undefined) return undefined;
    try {
      return await directory.openFile(components.at(-1) ?? '');
    } finally {
      await this.#release(directory);
    }
  }

  /** Returns the file that clients see under the key now. */
  async #currentFile(key: string): Promise<(PlacedFile & { readonly rights: FileRights }) | undefined> {
    const opened = await this.open(key);
    if (opened === undefined) return undefined;
    const { file, placement } = opened;
    try {
      return { placement, stamp: await stampOf(file), rights: await rightsOf(file) };
    } finally {
      await file.close();
    }
  }

  /**
   * Gives the staged file the permissions of the file that it replaces, and a later modification time than that file
   * has.
   */
  async #finishStaged(
    name: string,
    replaced: { readonly stamp: FileStamp; readonly rights: FileRights } | undefined,
  ): Promise<FileStamp> {
    const directory = await this.temporaryDirectory();
    try {
      return await finishFile({ directory, name }, { laterThan: replaced?.stamp, rights: replaced?.rights });
    } finally {
      await directory.close();
    }
  }

  /**
   * Moves the file to the path that its key names. Returns its inode, size and modification time. `taken`: another
   * program has created a file there in the meantime. `blocked`: the file can't be stored there, for example because
   * the name belongs to a directory.
   */
  async #placePlain(
    staged: StagedFile,
    components: readonly string[],
  ): Promise<FileStamp | 'taken' | 'blocked'> {
    const name = components.at(-1) ?? '';
    const parents = components.slice(0, -1);
    for (let attempt = 1; ; attempt++) {
      const directory = await this.#walk(parents, 'enterOrMake');
      if (directory === undefined) return 'blocked';
      try {
        const kind = await directory.kindOf(name);
        if (kind === 'directory' || kind === 'other') return 'blocked';
        if (kind === 'file' && !staged.replaces) return 'taken';
        return await this.#moveIn(staged, { directory, name, parents });
      } catch (error) {
        if (hasCode(error, 'EISDIR', 'ENAMETOOLONG', 'EILSEQ')) return 'blocked';
        // The directory is on a read-only file system. A new file can be stored below `.s3d/keys` instead.
        if (!staged.replaces && hasCode(error, 'EROFS')) return 'blocked';
        // A simultaneous delete has removed the empty directory, so try again.
        if (!hasCode(error, 'ENOENT') || attempt >= maxPlaceAttempts) throw error;
      } finally {
        await this.#release(directory);
      }
    }
  }

  async #moveIn(
    staged: StagedFile,
    target: { readonly directory: HeldDirectory; readonly name: string; readonly parents: readonly string[] },
  ): Promise<FileStamp | 'taken' | 'blocked'> {
    const from = await this.temporaryDirectory();
    try {
      if (staged.rights === undefined) await inheritRights({ directory: from, name: staged.name }, target);
      return (await moveStaged(staged, { directory: from, name: staged.name }, target))
        ? staged.stamp
        : 'taken';
    } catch (error) {
      if (!hasCode(error, 'EXDEV')) throw error;
      return await this.#copyIn(staged, { ...target, from });
    } finally {
      await from.close();
    }
  }

  /**
   * Moves a file to a directory on another file system. The file is first copied next to its place and then renamed. A
   * record in `.s3d/tmp` makes it possible to find and delete the copy after a crash.
   */
  async #copyIn(
    staged: StagedFile,
    target: {
      readonly directory: HeldDirectory;
      readonly name: string;
      readonly parents: readonly string[];
      readonly from: HeldDirectory;
    },
  ): Promise<FileStamp | 'taken' | 'blocked'> {
    const { directory, from, parents } = target;
    const copy = { directory, name: arrivingName(staged.name) };
    const note = `${staged.name}${courseSuffix}`;
    await writeCourse(from, note, parents);
    let copied = false;
    try {
      await from.copyTo(staged.name, copy);
      copied = true;
      const { rights } = staged;
      const stamp = await finishFile(copy, {
        laterThan: undefined,
        mtimeMs: mtimeMsOf(staged.stamp),
        rights,
      });
      if (rights === undefined) await inheritRights(copy, target);
      await staged.remember(stamp);
      if (!(await moveStaged(staged, copy, target))) return 'taken';
      await from.unlink(staged.name);
      return stamp;
    } catch (error) {
      if (!staged.replaces && hasCode(error, 'EACCES', 'EPERM')) return 'blocked';
      throw error;
    } finally {
      if (copied) await directory.unlink(copy.name);
      await from.unlink(note);
    }
  }

  /**
   * Deletes an unfinished copy on another file system, if its directory still exists. The file `note` in `.s3d/tmp`
   * records that directory.
   */
  async #dropCopy(directory: HeldDirectory, note: string): Promise<void> {
    const parents = await readCourse(directory, note);
    const target = parents === undefined ? undefined : await this.#walk(parents, 'enter');
    if (target === undefined) return;
    try {
      await target.unlink(arrivingName(note.slice(0, -courseSuffix.length)));
    } finally {
      await this.#release(target);
    }
  }

  async #placeHidden(staged: StagedFile, key: string): Promise<void> {
    const components = hiddenPath(key);
    for (let attempt = 1; ; attempt++) {
      const directory = await this.#walk(components.slice(0, -1), 'enterOrMake');
      if (directory === undefined)
        throw new Error(`${components.join('/')} has a component that is not a directory`);
      try {
        const from = await this.temporaryDirectory();
        try {
          await from.moveTo(staged.name, { directory, name: components.at(-1) ?? '' });
        } finally {
          await from.close();
        }
        await directory.sync();
        return;
      } catch (error) {
        if (!hasCode(error, 'ENOENT') || attempt >= maxPlaceAttempts) throw error;
      } finally {
        await this.#release(directory);
      }
    }
  }

  /**
   * Deletes a file and its empty parent directories.
   * @param keepDepth number of top directories that are never deleted
   */
  async #removeAt(components: readonly string[], keepDepth: number): Promise<void> {
    const directories: HeldDirectory[] = [this.#root];
    try {
      for (const name of components.slice(0, -1)) {
        const next = await directories.at(-1)?.enter(name);
        if (next === undefined) return;
        directories.push(next);
      }
      const last = directories.at(-1) ?? this.#root;
      const name = components.at(-1) ?? '';
      if ((await last.kindOf(name)) !== 'file') return;
      await last.unlink(name);
      await last.sync();
      const removed: (readonly string[])[] = [];
      for (let depth = directories.length - 1; depth > keepDepth; depth--) {
        const [parent, directory] = [directories[depth - 1], directories[depth]];
        const path = components.slice(0, depth);
        if (parent === undefined || directory === undefined) break;
        const identity = await directory.identity();
        if (path[0] !== OWN_DIRECTORY && !(await this.#made.has({ path, identity }))) break;
        if (!(await parent.removeEmpty(path.at(-1) ?? ''))) break;
        await parent.sync();
        removed.push(path);
      }
      if (components[0] !== OWN_DIRECTORY) await this.#made.forget(removed);
    } finally {
      for (const directory of directories) await this.#release(directory);
    }
  }

  /**
   * Opens a directory. With `enterOrMake`, creates missing directories. Undefined if it doesn't exist or isn't a
   * directory.
   */
  async #walk(
    components: readonly string[],
    step: 'enter' | 'enterOrMake',
  ): Promise<HeldDirectory | undefined> {
    const made: { path: readonly string[]; identity: string }[] = [];
    let directory = this.#root;
    try {
      for (const [i, name] of components.entries()) {
        let next = await directory.enter(name);
        let isNew = false;
        if (next === undefined && step === 'enterOrMake') {
          const isTemporary = i === 1 && components[0] === OWN_DIRECTORY && name === 'tmp';
          isNew = await directory.make(name, isTemporary ? temporaryMode : undefined);
          next = await directory.enter(name);
        }
        await this.#release(directory);
        directory = next ?? this.#root;
        if (next === undefined) return undefined;
        if (isNew) made.push({ path: components.slice(0, i + 1), identity: await next.identity() });
      }
      if (components[0] !== OWN_DIRECTORY) await this.#made.note(made);
      return directory;
    } catch (error) {
      await this.#release(directory);
      throw error;
    }
  }

  async #release(directory: HeldDirectory): Promise<void> {
    if (directory !== this.#root) await directory.close();
  }
}

function hiddenPath(key: string): readonly string[] {
  return [OWN_DIRECTORY, 'keys', ...hiddenComponents(key)];
}
