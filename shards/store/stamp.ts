import { crc32 } from '@node-rs/crc32';
import { readSmallFile, writeFileDurably, type FileSystem } from '../../base/files/file_system.ts';
import { jsonFields } from '../../base/parsing/json_fields.ts';
import { StampDamagedError, StampMismatchError, StampMissingError, type Stamp } from '../errors.ts';
import { hasCode } from '../../base/system_errors.ts';

export const STAMP_FILE = 'stamp.json';
/** Copy of the stamp, so that one bad sector does not make the node unusable. */
const COPY_FILE = 'stamp.copy.json';
export const STAMP_FILES = [STAMP_FILE, COPY_FILE];
/** Files that may exist in a directory that counts as empty: the one that mkfs creates, and an unfinished stamp. */
const HARMLESS = new Set(['lost+found', `${STAMP_FILE}.tmp`]);

/**
 * Stamps an empty directory with its owner, or checks that it belongs to `expected`. This way, a wrong mount or
 * configuration cannot make a node serve the shards of another node, or delete them as garbage. With `mustExist`, an
 * empty directory is refused.
 * @throws StampMismatchError, StampMissingError, StampDamagedError
 */
export async function claimDirectory(
  fileSystem: FileSystem,
  claim: { readonly directory: string; readonly expected: Stamp; readonly mustExist?: boolean },
): Promise<void> {
  const { directory, expected } = claim;
  const { stamp, copy, isThere } = await readBoth(fileSystem, directory);
  const found = stamp ?? copy;
  if (found === undefined) {
    if (isThere) throw new StampDamagedError(directory);
    const names = (await fileSystem.readDirectory(directory)).filter((name) => !HARMLESS.has(name));
    if (names.length > 0 || claim.mustExist === true) throw new StampMissingError(directory, names);
  } else if (
    found.clusterId !== expected.clusterId ||
    found.nodeId !== expected.nodeId ||
    found.setSize !== expected.setSize
  ) {
    throw new StampMismatchError(directory, { found, expected });
  }
  const bytes = encodeStamp(expected);
  if (stamp === undefined) await writeFileDurably(fileSystem, { directory, name: STAMP_FILE, bytes });
  if (copy === undefined) await writeFileDurably(fileSystem, { directory, name: COPY_FILE, bytes });
  // Sync the directory: the process that wrote the files may have failed before their renames were durable.
  if (stamp !== undefined && copy !== undefined) await fileSystem.syncDirectory(directory);
}

/**
 * Returns a file system that creates files only while `directory` has a stamp. The directory may be a mount point, which
 * is still there, empty, when its disk is gone.
 */
export function whileStamped(inner: FileSystem, directory: string): FileSystem {
  return {
    ...inner,
    open: async (path, mode) => {
      if (mode === 'create') {
        const names = await inner.readDirectory(directory);
        if (!names.includes(STAMP_FILE) && !names.includes(COPY_FILE))
          throw new StampMissingError(directory, names);
      }
      return inner.open(path, mode);
    },
  };
}

/** Replaces the stamp of a directory. The caller must have its store open, so that nobody else uses it. */
export async function replaceStamp(
  fileSystem: FileSystem,
  { directory, stamp }: { readonly directory: string; readonly stamp: Stamp },
): Promise<void> {
  const bytes = encodeStamp(stamp);
  // The copy comes first: after a crash in between, the old stamp still counts, and the change can be repeated.
  for (const name of [COPY_FILE, STAMP_FILE]) await writeFileDurably(fileSystem, { directory, name, bytes });
}

/**
 * Returns the owner of the directory, or undefined if it has no stamp.
 * @throws StampDamagedError
 */
export async function readStamp(fileSystem: FileSystem, directory: string): Promise<Stamp | undefined> {
  const { stamp, copy, isThere } = await readBoth(fileSystem, directory);
  if (stamp === undefined && copy === undefined && isThere) throw new StampDamagedError(directory);
  return stamp ?? copy;
}

/**
 * Reads the stamp and its copy; each is undefined if missing or damaged. `isThere` tells whether any of the files
 * exists.
 */
async function readBoth(
  fileSystem: FileSystem,
  directory: string,
): Promise<{
  readonly stamp: Stamp | undefined;
  readonly copy: Stamp | undefined;
  readonly isThere: boolean;
}> {
  const read = async (name: string): Promise<Buffer | undefined> => {
    try {
      return await readSmallFile(fileSystem, `${directory}/${name}`);
    } catch (error) {
      if (!hasCode(error, 'EIO')) throw error;
      return Buffer.alloc(0);
    }
  };
  const [stamp, copy] = [await read(STAMP_FILE), await read(COPY_FILE)];
  return {
    stamp: stamp === undefined ? undefined : decodeStamp(stamp),
    copy: copy === undefined ? undefined : decodeStamp(copy),
    isThere: stamp !== undefined || copy !== undefined,
  };
}

function encodeStamp(stamp: Stamp): Buffer {
  const { clusterId, nodeId, setSize } = stamp;
  const fields = { version: versionOf(stamp), clusterId, nodeId, setSize, crc: stampCrc(stamp) };
  return Buffer.from(`${JSON.stringify(fields)}\n`);
}

function decodeStamp(bytes: Buffer): Stamp | undefined {
  const { version, clusterId, nodeId, setSize, crc } = jsonFields(bytes) ?? {};
  if (typeof clusterId !== 'string' || typeof nodeId !== 'number') return undefined;
  const stamp = { clusterId, nodeId, ...(typeof setSize === 'number' ? { setSize } : {}) };
  return version === versionOf(stamp) && crc === stampCrc(stamp) ? stamp : undefined;
}

/** Only erasure sets need version 2. Programs that don't know them refuse such a directory. */
function versionOf({ setSize }: Stamp): number {
  return setSize === undefined ? 1 : 2;
}

function stampCrc(stamp: Stamp): number {
  const { clusterId, nodeId, setSize } = stamp;
  return crc32(
    JSON.stringify([versionOf(stamp), clusterId, nodeId, ...(setSize === undefined ? [] : [setSize])]),
  );
}
