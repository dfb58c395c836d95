import { archivePrefix } from '../../../s3db/backup/archive/archive_store.ts';
import { hash } from 'node:crypto';
import type { ContentId } from '../../data_store.ts';
import type { CodeShape } from '../erasure/codec.ts';

/** What the content ID of a file says about it. FORMAT.md describes the encoding. */
interface FileFacts extends CodeShape {
  readonly writtenMs: number;
  /** Size of the sealed file. */
  readonly sizeBytes: number;
}

const at = { time: 14, data: 20, parity: 21, size: 22, random: 26, end: 32 };

/** Returns the start of the IDs of a history's files. */
export function historyPrefix(history: string): Buffer {
  return Buffer.concat([archivePrefix, hash('sha256', history, 'buffer')], at.time);
}

export function historyPrefixOf(id: ContentId): Buffer {
  return Buffer.from(id.subarray(0, at.time));
}

/** Returns an ID that no other write has, so that the shards of two writers of one name never mix. */
export function mintFileId(
  file: FileFacts & { readonly history: string },
  randomBytes: (count: number) => Uint8Array,
): ContentId {
  const id = Buffer.alloc(at.end);
  id.set(historyPrefix(file.history));
  id.writeUIntBE(Math.floor(file.writtenMs), at.time, at.data - at.time);
  id.writeUInt8(file.data - 1, at.data);
  id.writeUInt8(file.parity, at.parity);
  id.writeUInt32BE(file.sizeBytes, at.size);
  id.set(randomBytes(at.end - at.random), at.random);
  return id;
}

export function factsOf(contentId: ContentId): FileFacts {
  const id = Buffer.from(contentId);
  return {
    writtenMs: id.readUIntBE(at.time, at.data - at.time),
    data: id.readUInt8(at.data) + 1,
    parity: id.readUInt8(at.parity),
    sizeBytes: id.readUInt32BE(at.size),
  };
}
