import { mkdir, rm, rmdir } from 'node:fs/promises';
import { dirname } from 'node:path';
import { existsSync, lstatSync, readdirSync } from 'node:fs';
import { syncDirectory } from '../../base/files/durable_files.ts';
import { createOnce, ensureDirectory } from '../../server/certificates/files.ts';
import { UsageError } from '../../server/errors.ts';

/** Creates files and folders that must not exist yet. Paths are absolute. */
export interface Creator {
  file(path: string, content: { readonly text: string; readonly mode: number }): Promise<void>;
  /** Creates a folder that only its owner can open. Whatever is put into it is removed with it. */
  folder(path: string): Promise<void>;
  /** Takes over a file that other code is about to create, so that it is removed like the others. */
  adopt(path: string): void;
}

const endingSignals = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;

/** Runs `work`. If it fails, or a signal interrupts it, removes all that it has created, and nothing else. */
export async function allOrNothing<T>(work: (create: Creator) => Promise<T>): Promise<T> {
  const undo: (() => Promise<void>)[] = [];
  const interruption = new AbortController();
  const interrupt = (signal: string): void =>
    interruption.abort(new UsageError(`init: ended by ${signal}; nothing was made`));
  const makeParents = async (path: string): Promise<void> => {
    interruption.signal.throwIfAborted();
    const parent = dirname(path);
    if (existsSync(parent)) return;
    await makeParents(parent);
    await ensureDirectory(parent);
    undo.push(() => rmdir(parent));
  };
  for (const signal of endingSignals) process.on(signal, interrupt);
  try {
    const result = await work({
      file: async (path, content) => {
        await makeParents(path);
        if (!(await createOnce(path, content)).created) throw existing(path);
        undo.push(() => rm(path));
      },
      folder: async (path) => {
        await makeParents(path);
        await mkdir(path, { mode: 0o700 }).catch((error: unknown) => {
          const { code = String(error) } = error as NodeJS.ErrnoException;
          throw code === 'EEXIST' ? existing(path) : new UsageError(`init: ${path} can't be made (${code})`);
        });
        undo.push(() => rm(path, { recursive: true }));
        await syncDirectory(dirname(path));
      },
      adopt: (path) => {
        requireAbsent(path);
        undo.push(() => rm(path, { force: true }));
      },
    });
    interruption.signal.throwIfAborted();
    return result;
  } catch (error) {
    for (const step of undo.reverse()) await step();
    throw error;
  } finally {
    for (const signal of endingSignals) process.off(signal, interrupt);
  }
}

/**
 * Checks that a path is free, so that nobody answers questions in vain.
 * @param flag the flag that names another path
 * @throws UsageError
 */
export function requireAbsent(path: string, flag?: string): void {
  if (existsSync(dirname(path)) && isPresent(path)) throw existing(path, flag);
}

/** Like `requireAbsent`, but accepts an empty folder, such as one that a package or a volume provides. */
export function requireEmpty(path: string, flag: string): void {
  try {
    if (readdirSync(path).every((name) => name === 'lost+found')) return;
  } catch {
    // `requireAbsent` tells a missing folder from one that can't be used.
  }
  requireAbsent(path, flag);
}

function isPresent(path: string): boolean {
  try {
    // Unlike `existsSync`, this also finds a link that leads nowhere.
    return lstatSync(path, { throwIfNoEntry: false }) !== undefined;
  } catch (error) {
    throw new UsageError(
      `init: ${path} can't be made (${(error as NodeJS.ErrnoException).code ?? String(error)})`,
    );
  }
}

function existing(path: string, flag?: string): UsageError {
  const advice = flag === undefined ? '' : `; ${flag} names another place`;
  return new UsageError(`init: ${path} exists already and is left as it is${advice}`);
}
