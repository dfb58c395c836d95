/** Reads what is intact in the files of a damaged database, without LevelDB and without changing them. */
import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { ByteReader } from '../bytes/byte_codec.ts';
import { byteString } from '../bytes/byte_string.ts';
import { hasCode, unlessMissing } from '../system_errors.ts';
import { LevelDamagedError } from './damage.ts';
import { filesAmong, readCurrentVersion } from './level_check.ts';
import type { LevelOperation, LevelStore } from './level_store.ts';
import { salvageRecords } from './log_file.ts';
import type { LevelVersion } from './manifest.ts';
import { salvageBlocks } from './table_file.ts';

/** Keys among which rows may be lost, with both ends. A missing end is open. */
export interface LostRange {
  readonly first?: Uint8Array | undefined;
  readonly last?: Uint8Array | undefined;
}

/** A write of LevelDB. Its operations have consecutive sequence numbers, and of one key the highest counts. */
interface LoggedWrite {
  readonly sequence: number;
  readonly operations: readonly LevelOperation[];
}

/** Type, and seven bytes of sequence number, of which six are enough. */
const tagBytes = 8;
const versionsAtOnce = 5000;

/** Returns the intact writes in the logs, oldest first; undefined if there is no log. */
export async function readLoggedWrites(directory: string, fromLog = 0): Promise<LoggedWrite[] | undefined> {
  const { logs } = filesAmong((await unlessMissing(readdir(directory))) ?? []);
  let writes: LoggedWrite[] | undefined;
  for (const { name } of logs.filter(({ number }) => number >= fromLog)) {
    const bytes = await readUnlessLost(join(directory, name));
    if (bytes !== undefined) writes = [...(writes ?? []), ...salvageRecords(bytes).map(decodeWrite)];
  }
  return writes;
}

/**
 * Collects the newest intact version of each row in `scratch`, an empty database, from which `salvaged` reads them.
 * Where a version is lost, an older one may take its place.
 * @returns the keys of the damaged and missing tables
 */
export async function salvageLevel(directory: string, scratch: LevelStore): Promise<LostRange[]> {
  const names = (await unlessMissing(readdir(directory))) ?? [];
  const { tables } = filesAmong(names);
  const version = await readVersionUnlessDamaged(directory, names);
  const lost: LostRange[] = [...(version?.tables ?? [])].flatMap(([number, facts]) =>
    tables.has(number) ? [] : facts,
  );
  // A MANIFEST that names a missing file may have lost its last edit, so then every file counts.
  const isTrusted =
    lost.length === 0 && filesAmong(names).logs.some((log) => log.number === version?.logNumber);
  for (const [number, name] of tables) {
    const facts = version?.tables.get(number);
    if (isTrusted && facts === undefined) continue;
    const ranges = await salvageTable(await readUnlessLost(join(directory, name)), scratch);
    lost.push(...ranges.map(({ first = facts?.first, last = facts?.last }) => ({ first, last })));
  }
  const writes = await readLoggedWrites(directory, isTrusted ? version?.logNumber : 0);
  const versions = (writes ?? []).flatMap(({ sequence, operations }) =>
    operations.map((operation, at) => versionOf(operation, sequence + at)),
  );
  while (versions.length > 0) await keepNewest(scratch, versions.splice(-versionsAtOnce));
  return tables.size === 0 && writes === undefined ? [{}] : lost;
}

/** Yields the rows and deletions that `salvageLevel` has collected. */
export async function* salvaged(scratch: LevelStore): AsyncGenerator<LevelOperation> {
  for await (const [key, tagged] of scratch.iterate())
    yield tagged[0] === 1 ? { type: 'put', key, value: tagged.subarray(tagBytes) } : { type: 'del', key };
}

/** A key, and its value after its tag. */
interface Version {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

async function salvageTable(file: Buffer | undefined, scratch: LevelStore): Promise<LostRange[]> {
  const lost: LostRange[] = [];
  const versions: Version[] = [];
  let lastKey: Uint8Array | undefined;
  let isInGap = file === undefined;
  for (const entries of file === undefined ? [] : salvageBlocks(file)) {
    isInGap ||= entries === undefined;
    for (const [taggedKey, value] of entries ?? []) {
      if (taggedKey.length < tagBytes) continue;
      const key = taggedKey.subarray(0, -tagBytes);
      if (isInGap) lost.push({ first: lastKey, last: key });
      [isInGap, lastKey] = [false, key];
      versions.push({ key, value: Buffer.concat([taggedKey.subarray(-tagBytes), value]) });
    }
    if (versions.length >= versionsAtOnce) await keepNewest(scratch, versions.splice(0));
  }
  await keepNewest(scratch, versions);
  return isInGap ? [...lost, { first: lastKey }] : lost;
}

async function keepNewest(scratch: LevelStore, versions: readonly Version[]): Promise<void> {
  const stored = await scratch.getMany(versions.map(({ key }) => key));
  const newest = new Map<string, Version>();
  for (const [at, version] of versions.entries()) {
    const name = byteString(version.key);
    const known = newest.get(name)?.value ?? stored[at];
    if (known === undefined || sequenceOf(known) < sequenceOf(version.value)) newest.set(name, version);
  }
  const puts = [...newest.values()].map((version) => ({ type: 'put' as const, ...version }));
  await scratch.batch(puts, { sync: false });
}

function versionOf(operation: LevelOperation, sequence: number): Version {
  const tag = Buffer.alloc(tagBytes);
  tag.writeUIntLE(sequence, 1, 6);
  if (operation.type === 'del') return { key: operation.key, value: tag };
  tag[0] = 1;
  return { key: operation.key, value: Buffer.concat([tag, operation.value]) };
}

function sequenceOf({ buffer, byteOffset }: Uint8Array): number {
  return Buffer.from(buffer, byteOffset, tagBytes).readUIntLE(1, 6);
}

/** The format is in LevelDB's db/write_batch.cc. */
function decodeWrite(record: Uint8Array): LoggedWrite {
  const input = new ByteReader(record);
  const sequence = Buffer.from(input.raw(12)).readUIntLE(0, 6);
  const operations: LevelOperation[] = [];
  while (input.remaining > 0) {
    const [isPut, key] = [input.u8() === 1, input.bytes()];
    operations.push(isPut ? { type: 'put', key, value: input.bytes() } : { type: 'del', key });
  }
  return { sequence, operations };
}

async function readVersionUnlessDamaged(
  directory: string,
  names: readonly string[],
): Promise<LevelVersion | undefined> {
  try {
    return await readCurrentVersion(directory, names);
  } catch (error) {
    if (error instanceof LevelDamagedError) return undefined;
    throw error;
  }
}

async function readUnlessLost(path: string): Promise<Buffer | undefined> {
  try {
    return await readFile(path);
  } catch (error) {
    if (hasCode(error, 'EIO', 'ENOENT')) return undefined;
    throw error;
  }
}
