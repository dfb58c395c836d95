import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { WorkLoop } from '../../base/async/work_loop.ts';
import { messageOf } from '../../base/text/error_causes.ts';
import { recoveryDisksFile, shellQuote } from '../../server/config/command_line.ts';
import { diskFolder, mountPointOf } from '../../server/disks/directories.ts';
import {
  copiedFiles,
  hasOwnMark,
  inTime,
  newestCopy,
  readStateCopy,
  writeStateCopy,
} from '../../server/disks/state_copies.ts';
import type { ProcessContext } from '../../server/process/context.ts';
import { foldersOnDisk } from '../plan/store_plan.ts';
import { certificateCopies, type ClientCertificates } from './certs_dir.ts';
import type { PreparedStore } from './prepared_store.ts';
import { rememberGrowth } from './remembered_growth.ts';
import { renewCertificates } from './renewal.ts';
import type { RunFolder } from './run_folder.ts';
import { stateFiles, type Place } from './state_files.ts';
import { storeFileOf } from './store.ts';
import { readStoreFile, writeStoreFile } from './store_file.ts';

interface Kept {
  readonly store: PreparedStore;
  readonly run: RunFolder;
  /** The files that the start has put into the run folder, but for those of `stateFiles`. */
  readonly files: Readonly<Record<string, string>>;
  readonly certificates: ClientCertificates;
}

const roundMs = 2000;
const renewEveryMs = 60 * 60_000;

/**
 * Keeps the files of a running `s3d server` current. A disk that was replaced or has come back gets the sealed secrets, so
 * that they outlast all the first disks. The run folder gets renewed certificates, and is made again if a cleaner of
 * temporary files has removed it.
 */
export class Keeper {
  readonly #context: ProcessContext;
  readonly #kept: Kept;
  readonly #files: Record<string, string>;
  /** Disks with a call under way. One that hangs gets no second call. */
  readonly #busy = new Set<string>();
  readonly #warnings = new Map<string, string>();
  /** Whether a disk records that the store has grown, and the line that the host remembers with that. */
  #isGrown = false;
  #rememberedLine: string | undefined;
  #renewAtMs = performance.now() + renewEveryMs;

  constructor(context: ProcessContext, kept: Kept) {
    this.#context = context;
    this.#kept = kept;
    this.#files = { ...kept.files };
  }

  start(): void {
    const loop = new WorkLoop({
      name: "the upkeep of the server's files",
      turn: () => this.#round().then(() => roundMs),
      failed: (error) => {
        this.#context.logger.error({ err: error }, "could not keep the server's files current");
        return 15 * roundMs;
      },
    });
    this.#context.shutdown.add("the server's files", () => loop.close());
    loop.start();
  }

  async #round(): Promise<void> {
    const { run, store } = this.#kept;
    await this.#attempt(run.path, () => this.#keepRunFolder());
    if (store.plan === undefined) return;
    const surveyed = await Promise.all(
      this.#disks().map((disk) => this.#attempt(disk.folder, () => this.#keepStoreFile(disk))),
    );
    if (this.#isGrown) await this.#attempt("the host's record of the growth", () => this.#rememberGrowth());
    const disks = surveyed.filter((disk) => disk !== undefined);
    for (const [at, name] of copiedFiles.entries()) {
      const newest = newestCopy(disks.map(({ copies }) => copies[at]));
      if (newest === undefined) continue;
      // A newer copy that this overwrites is still on other disks, and comes back in the next round.
      const behind = disks.filter(({ copies }) => !isDeepStrictEqual(copies[at], newest));
      for (const { folder } of behind)
        await this.#attempt(folder, () => writeStateCopy(folder, name, newest));
    }
  }

  async #rememberGrowth(): Promise<void> {
    const { store, files } = this.#kept;
    const paths = this.#context.roles.nodes.map(({ path }) => mountPointOf(path));
    const words = store.keeper === undefined ? paths : (files[recoveryDisksFile] ?? '').split(',');
    const line = words.map(shellQuote).join(' ');
    if (line === this.#rememberedLine) return;
    const problem = await rememberGrowth({ clusterId: store.secrets.clusterId, paths, line });
    this.#rememberedLine = line;
    if (problem === undefined) return;
    this.#context.logger.info(
      { problem },
      "this host can't remember that the store has grown; XDG_STATE_HOME names a folder for that",
    );
  }

  /** Returns the disks that the process has now. */
  #disks(): Place[] {
    return this.#context.roles.nodes.map(({ id, path }) => ({
      position: id,
      folder: diskFolder(path),
      isOnLine: this.#kept.store.line.includes(mountPointOf(path)),
    }));
  }

  async #keepRunFolder(): Promise<void> {
    const { run, store, certificates } = this.#kept;
    if (Object.keys(this.#files).some((name) => !existsSync(join(run.path, name)))) {
      const { clusterId } = store.secrets;
      const disks = this.#disks().map(async (disk) => {
        const isThere = await this.#attempt(disk.folder, () => this.#isThere(disk));
        return { ...disk, member: isThere === true ? { clusterId, position: disk.position } : undefined };
      });
      run.write({ ...(await stateFiles(await Promise.all(disks))), ...this.#files });
      await renewCertificates(this.#context.config, Date.now());
      this.#context.logger.warn(
        { path: run.path },
        'files of the run folder were removed, and are written again',
      );
    }
    if (performance.now() >= this.#renewAtMs) {
      // The listeners read their certificates again, as they do for the signal.
      if (await renewCertificates(this.#context.config, Date.now())) process.emit('SIGHUP');
      this.#renewAtMs = performance.now() + renewEveryMs;
    }
    const renewed = Object.entries(certificateCopies(certificates)).filter(
      ([name, text]) => this.#files[name] !== text,
    );
    if (renewed.length === 0) return;
    run.write(Object.fromEntries(renewed));
    Object.assign(this.#files, Object.fromEntries(renewed));
  }

  #isThere({ folder, position }: Place): Promise<boolean> {
    return hasOwnMark(
      { id: position, path: join(folder, foldersOnDisk.node) },
      this.#kept.store.secrets.clusterId,
    );
  }

  /** Returns the disk's copies of `copiedFiles`, or undefined if it isn't there. */
  async #keepStoreFile(
    disk: Place,
  ): Promise<
    { readonly folder: string; readonly copies: Awaited<ReturnType<typeof readStateCopy>>[] } | undefined
  > {
    const { store } = this.#kept;
    const { folder } = disk;
    if (!(await this.#isThere(disk))) return undefined;
    const { nodes, released_nodes: released = [] } = this.#context.config;
    const found = await readStoreFile(folder);
    const copies = await Promise.all(copiedFiles.map((name) => readStateCopy(folder, name)));
    // Another store's disk may have been mounted meanwhile, and would lose its secrets.
    if (!(await this.#isThere(disk))) return undefined;
    const hasGrown =
      store.hasGrown ||
      (typeof found === 'object' && found.version > 1) ||
      released.length > 0 ||
      nodes.some(({ beside }) => beside !== undefined);
    const wanted = storeFileOf(disk, { ...store, hasGrown, isFounded: true });
    if (typeof found === 'object' && found.seal.generation > wanted.seal.generation)
      throw new Error(
        'this disk is sealed for a newer password than s3d was started with; restart it with that one',
      );
    if (!isDeepStrictEqual(found, wanted)) await writeStoreFile(folder, wanted);
    this.#isGrown ||= wanted.version > 1;
    return { folder, copies };
  }

  /** Runs a call with a deadline. Logs a failure once, and returns undefined then. */
  async #attempt<T>(path: string, call: () => Promise<T>): Promise<T | undefined> {
    if (this.#busy.has(path)) return undefined;
    this.#busy.add(path);
    try {
      const result = await inTime(
        path,
        call().finally(() => this.#busy.delete(path)),
      );
      this.#warnings.delete(path);
      return result;
    } catch (error) {
      const problem = messageOf(error);
      if (this.#warnings.get(path) !== problem)
        this.#context.logger.warn({ path, problem }, "the server's files are not current here; will retry");
      this.#warnings.set(path, problem);
      return undefined;
    }
  }
}
