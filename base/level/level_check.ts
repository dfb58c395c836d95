import { open, readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { MalformedBytesError } from '../bytes/byte_codec.ts';
import { hasCode, unlessMissing } from '../system_errors.ts';
import { LevelDamagedError } from './damage.ts';
import { readLogFile } from './log_file.ts';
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
  const version = await readVersion(directory, names, present.logs);
  await checkLogs(
    directory,
    present.logs.filter((log) => isLive(version, log.number)),
  );
  const tables = [...version.tables].map(([number, facts]) => {
    const name = present.tables.get(number);
    if (name === undefined) throw new LevelDamagedError(`${directory}: table ${number} is missing`);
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

function filesAmong(names: readonly string[]): LevelFiles {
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

async function readVersion(
  directory: string,
  names: readonly string[],
  logs: readonly NumberedFile[],
): Promise<LevelVersion> {
  const current = await readFile(join(directory, 'CURRENT'), 'latin1');
  const [, name] = /^(MANIFEST-\d+)\n$/.exec(current) ?? [];
  if (name === undefined || !names.includes(name)) {
    throw new LevelDamagedError(`${directory}: CURRENT names no MANIFEST that is there`);
  }
  return naming(join(directory, name), async (path) => {
    const { records, end } = readLogFile(await readFile(path));
    if (end === 'damaged' || records.length === 0) throw new LevelDamagedError('it is damaged');
    const version = readManifest(records);
    // LevelDB deletes a log only when the MANIFEST durably says that the log is not needed any more. So if a needed log
    // is missing, rows are lost.
    if (name !== firstManifest && !logs.some((log) => log.number === version.logNumber)) {
      throw new LevelDamagedError(`log ${version.logNumber} is missing`);
    }
    return version;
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
        throw new LevelDamagedError(`it has ${size} bytes, the MANIFEST says ${sizeBytes}`);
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
