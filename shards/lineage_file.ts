import { crc32 } from '@node-rs/crc32';
import { readSmallFile, writeFileDurably, type FileSystem } from '../base/files/file_system.ts';
import { jsonFields } from '../base/parsing/json_fields.ts';
import type { LineageMark, MarkChange } from './shard_storage.ts';
import { hasCode } from '../base/system_errors.ts';

export const LINEAGE_FILE = 'lineage.json';
/**
 * Lineage mark of a store whose `lineage.json` cannot be read. No metadata matches it, so no shards are deleted until
 * an operator decides.
 */
export const UNREADABLE: LineageMark = { lineage: '0'.repeat(32), point: 0n };

/**
 * The lineage mark of a store, kept in `lineage.json`. It identifies the metadata that last used the store. Metadata
 * that doesn't know this mark may not delete content there.
 */
export class LineageFile {
  readonly #fileSystem: FileSystem;
  readonly #directory: string;
  #mark: LineageMark | undefined;
  #changing: Promise<unknown> = Promise.resolve();

  private constructor(
    fileSystem: FileSystem,
    at: { readonly directory: string; readonly mark: LineageMark | undefined },
  ) {
    this.#fileSystem = fileSystem;
    this.#directory = at.directory;
    this.#mark = at.mark;
  }

  static async open(fileSystem: FileSystem, directory: string): Promise<LineageFile> {
    return new LineageFile(fileSystem, { directory, mark: await readMark(fileSystem, directory) });
  }

  /**
   * Changes the mark to `change.to` if it is `change.from`. Resolves with the durable mark that the directory has
   * afterwards.
   */
  async mark(change?: MarkChange): Promise<LineageMark | undefined> {
    if (change === undefined) return this.#mark;
    const changed = this.#changing.then(() => this.#change(change));
    // The next change waits for this one, whether it succeeds or fails.
    this.#changing = changed.catch(() => undefined);
    return changed;
  }

  async #change({ from, to }: MarkChange): Promise<LineageMark | undefined> {
    if (isSameMark(this.#mark, to) || !isSameMark(this.#mark, from)) return this.#mark;
    const bytes = encodeMark(to);
    await writeFileDurably(this.#fileSystem, { directory: this.#directory, name: LINEAGE_FILE, bytes });
    this.#mark = to;
    return to;
  }
}

function isSameMark(a: LineageMark | undefined, b: LineageMark | undefined): boolean {
  return a?.lineage === b?.lineage && a?.point === b?.point;
}

async function readMark(fileSystem: FileSystem, directory: string): Promise<LineageMark | undefined> {
  try {
    const bytes = await readSmallFile(fileSystem, `${directory}/${LINEAGE_FILE}`);
    return bytes === undefined ? undefined : (decodeMark(bytes) ?? UNREADABLE);
  } catch (error) {
    if (!hasCode(error, 'EIO')) throw error;
    return UNREADABLE;
  }
}

function encodeMark({ lineage, point }: LineageMark): Buffer {
  const fields = { version: 1, lineage, point: String(point) };
  return Buffer.from(`${JSON.stringify({ ...fields, crc: markCrc(lineage, fields.point) })}\n`);
}

function decodeMark(bytes: Buffer): LineageMark | undefined {
  const { version, lineage, point, crc } = jsonFields(bytes) ?? {};
  if (version !== 1 || typeof lineage !== 'string' || typeof point !== 'string') return undefined;
  return crc === markCrc(lineage, point) ? { lineage, point: BigInt(point) } : undefined;
}

function markCrc(lineage: string, point: string): number {
  return crc32(JSON.stringify([1, lineage, point]));
}
