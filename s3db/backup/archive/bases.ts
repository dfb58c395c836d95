import { ByteReader, ByteWriter } from '../../../base/bytes/byte_codec.ts';
import { readFrames, type Frame } from '../../state/frames.ts';
import { decodeSnapshot } from '../../state/state_snapshot.ts';
import type { ArchiveFiles } from './archive_files.ts';
import { ArchiveUnavailableError } from './archive_store.ts';
import { baseName, partName, type Base } from './catalog.ts';
import { readJson, type LogPosition } from './feed_messages.ts';

/** A base is stored in parts of about this size, so that each fits into memory and into one request. */
export const partBytes = 8 * 1024 * 1024;

export type PartCheck = ((part: number) => Promise<void>) | undefined;

/**
 * Stores what `LogFeed.base` sends. The file that makes the parts a base is written last, when the snapshot's own digest
 * was verified.
 */
export async function writeBase(
  files: ArchiveFiles,
  from: { readonly chain: number; readonly pieces: AsyncIterable<Uint8Array>; readonly admit?: PartCheck },
): Promise<Base> {
  const frames = readFrames(from.pieces, incomplete);
  try {
    const first = await frames.next();
    if (first.done === true) throw incomplete('it is empty');
    const { database, index, timeMs } = readJson(new ByteReader(first.value.payload)) as LogPosition;
    files.checkDatabase(database);
    const base = { chain: from.chain, index, timeMs };
    const out = new ByteWriter();
    out.varint(await writeParts(files, { base, frames, admit: from.admit }));
    await files.write(baseName(base), out.finish());
    return base;
  } finally {
    await frames.return(undefined);
  }
}

/**
 * Yields the snapshot in a base.
 * @throws ArchiveDamagedError, ArchiveRefusedError
 */
export async function* readBase(files: ArchiveFiles, base: Base): AsyncGenerator<Uint8Array> {
  const parts = new ByteReader(await files.read(baseName(base))).varint();
  for (let part = 0; part < parts; part++) yield await files.read(partName(base, part));
}

/** Resolves with the number of parts. Deletes them after a failure, so that repeated attempts don't pile up. */
async function writeParts(
  files: ArchiveFiles,
  {
    base,
    frames,
    admit,
  }: { readonly base: Base; readonly frames: AsyncIterable<Frame>; readonly admit: PartCheck },
): Promise<number> {
  let parts = 0;
  async function* stored(): AsyncGenerator<Uint8Array> {
    for await (const part of joinFrames(frames)) {
      await admit?.(parts);
      await files.write(partName(base, parts++), part);
      yield part;
    }
  }
  try {
    await decodeSnapshot(stored(), () => Promise.resolve());
    return parts;
  } catch (error) {
    while (parts > 0) await files.store.delete(partName(base, --parts));
    throw error;
  }
}

async function* joinFrames(frames: AsyncIterable<Frame>): AsyncGenerator<Uint8Array> {
  const held: Uint8Array[] = [];
  let heldBytes = 0;
  for await (const { bytes } of frames) {
    if (heldBytes >= partBytes) {
      yield Buffer.concat(held.splice(0));
      heldBytes = 0;
    }
    held.push(bytes);
    heldBytes += bytes.length;
  }
  yield Buffer.concat(held);
}

function incomplete(what: string): Error {
  return new ArchiveUnavailableError(`the base from the database is incomplete: ${what}`);
}
