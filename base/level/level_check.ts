import { open, readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { MalformedBytesError } from '../bytes/byte_codec.ts';
import { hasCode, unlessMissing } from '../system_errors.ts';
import { LevelDamagedError, LevelIncompleteError } from './damage.ts';
import { hasDamagedEnd, readLogFile } from './log_file.ts';
import { firstManifest, readManifest, type LevelVersion, type TableFacts } from './manifest.ts';
import { checkTableFile } from './table_file.ts';

/**
 * Reads every file of a closed Level database and checks all checksums of LevelDB. LevelDB itself does not do that: it
 * skips damage in its logs, and reads of tables trust index, filter and blocks, so a flipped bit can make a row
 * disappear unnoticed. A torn end of the newest log is accepted: a crash can leave it, and it was never acknowledged.
 * An empty or missing directory counts as a new database.
 * @throws LevelDamagedError that names the file, also if the disk can't read it; other errors of the file system are
 * passed on, and the reason of an aborted `signal`
 */
export async function checkLevel(directory: string, signal?: AbortSignal): Promise<void> {
  for (const { name, sizeBytes } of (await checkAllButTables(directory)).tables) {
    signal?.throwIfAborted();
    await checkTable(join(directory, name), sizeBytes);
  }
}

/**
 * Checks the tables of a database that is in use. Those that a compaction removes meanwhile are left out.
 * @throws like `checkLevel`
 */
export async function checkTablesInUse(directory: string, signal: AbortSignal): Promise<void> {
  const current = async (): Promise<LevelVersion> => readCurrentVersion(directory, await readdir(directory));
  for (const [number, { sizeBytes }] of (await current()).tables) {
    signal.throwIfAborted();
    try {
      await checkTable(join(directory, `${String(number).padStart(6, '0')}.ldb`), sizeBytes);
    } catch (error) {
      if (!hasCode(error, 'ENOENT')) throw error;
      if ((await current()).tables.has(number))
        throw new LevelIncompleteError(`${directory}: table ${number} is missing`, { cause: error });
    }
  }
}

/** Returns the path of the newest log if `hasDamagedEnd`. `checkLevel` accepts such a log, like a torn one. */
export async function logWithDamagedEnd(directory: string): Promise<string | undefined> {
  const log = filesAmong((await unlessMissing(readdir(directory))) ?? []).logs.at(-1);
  if (log === undefined) return undefined;
  const path = join(directory, log.name);
  // The check reports a log that can't be read.
  const bytes = await unlessMissing(readFile(path), 'EIO');
  return bytes !== undefined && hasDamagedEnd(bytes) ? path : undefined;
}

/** A table file that the MANIFEST names. */
export type LiveTable = NumberedFile & TableFacts;

/**
 * Checks the MANIFEST and the logs of a closed database, and that no table is missing. Returns the tables, and the names
 * of all files.
 * @throws like `checkLevel`
 */
export async function checkAllButTables(
  directory: string,
): Promise<{ readonly tables: readonly LiveTable[]; readonly names: readonly string[] }> {
  const names = (await unlessMissing(readdir(directory))) ?? [];
  const present = filesAmong(names);
  if (!names.includes('CURRENT')) {
    if (present.logs.length + present.tables.size + present.manifests === 0) return { tables: [], names };
    throw new LevelDamagedError(`${directory}: CURRENT is missing`);
  }
  const version = await readCurrentVersion(directory, names);
  // LevelDB deletes a log only when the MANIFEST durably says that the log is not needed any more. So if a needed log
  // is missing, rows are lost.
  if (version.name !== firstManifest && !present.logs.some((log) => log.number === version.logNumber)) {
    throw new LevelIncompleteError(`${join(directory, version.name)}: log ${version.logNumber} is missing`);
  }
  await checkLogs(
    directory,
    present.logs.filter((log) => isLive(version, log.number)),
  );
  const tables = [...version.tables].map(([number, facts]) => {
    const name = present.tables.get(number);
    if (name === undefined) throw new LevelIncompleteError(`${directory}: table ${number} is missing`);
    return { number, name, ...facts };
  });
  return { tables, names };
}

interface NumberedFile {
  readonly number: number;
  readonly name: string;
}

interface LevelFiles {
  /** Log files, oldest first. */
  readonly logs: readonly NumberedFile[];
  readonly tables: ReadonlyMap<number, string>;
  readonly manifests: number;
}

export function filesAmong(names: readonly string[]): LevelFiles {
  const logs: NumberedFile[] = [];
  const tables = new Map<number, string>();
  let manifests = 0;
  for (const name of names) {
    const [, digits, kind] = /^(\d+)\.(log|ldb|sst)$/.exec(name) ?? [];
    const number = Number(digits);
    if (kind === 'log') logs.push({ number, name });
    else if (kind !== undefined) tables.set(number, name);
    else if (/^MANIFEST-\d+$/.test(name)) manifests++;
  }
  return { logs: logs.sort((a, b) => a.number - b.number), tables, manifests };
}

/**
 * Reads the MANIFEST that CURRENT names.
 * @param names of all files in the directory
 * @throws like `checkLevel`
 */
export async function readCurrentVersion(
  directory: string,
  names: readonly string[],
): Promise<LevelVersion & { readonly name: string }> {
  if (!names.includes('CURRENT')) throw new LevelDamagedError(`${directory}: CURRENT is missing`);
  const current = await readFile(join(directory, 'CURRENT'), 'latin1');
  const [, name] = /^(MANIFEST-\d+)\n$/.exec(current) ?? [];
  if (name === undefined || !names.includes(name)) {
    throw new LevelDamagedError(`${directory}: CURRENT names no MANIFEST that is there`);
  }
  return naming(join(directory, name), async (path) => {
    const { records, end } = readLogFile(await readFile(path));
    if (end === 'damaged' || records.length === 0) throw new LevelDamagedError('it is damaged');
    return { ...readManifest(records), name };
  });
}

function isLive({ logNumber, previousLogNumber }: LevelVersion, log: number): boolean {
  return log >= logNumber || (previousLogNumber !== 0 && log === previousLogNumber);
}

async function checkLogs(directory: string, logs: readonly NumberedFile[]): Promise<void> {
  for (const log of logs) {
    await naming(join(directory, log.name), async (path) => {
      const { end } = readLogFile(await readFile(path));
      // Only the newest log may be torn: a new one is started only when the previous one is complete.
      if (end === 'damaged' || (end === 'torn' && log !== logs.at(-1))) {
        throw new LevelDamagedError('it is damaged');
      }
    });
  }
}

/**
 * Checks one table.
 * @param sizeBytes its size according to the MANIFEST, if that still names it
 * @throws like `checkLevel`
 */
export function checkTable(path: string, sizeBytes?: number): Promise<void> {
  return naming(path, async () => {
    const file = await open(path, 'r');
    try {
      const { size } = await file.stat();
      if (sizeBytes !== undefined && size !== sizeBytes)
        throw new LevelIncompleteError(`it has ${size} bytes, the MANIFEST says ${sizeBytes}`);
      await checkTableFile(file, size);
    } finally {
      await file.close();
    }
  });
}

async function naming<T>(path: string, check: (path: string) => Promise<T>): Promise<T> {
  try {
    return await check(path);
  } catch (error) {
    // LevelDB maps its tables into memory, so an unreadable sector would end the process with SIGBUS. No part of such a
    // file may be used.
    const isDamage = error instanceof LevelDamagedError || error instanceof MalformedBytesError;
    if (!isDamage && !hasCode(error, 'EIO')) throw error;
    throw new LevelDamagedError(`${path}: ${error instanceof Error ? error.message : ''}`, { cause: error });
  }
}
