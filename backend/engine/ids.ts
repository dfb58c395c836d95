import { hash } from 'node:crypto';
import type { EngineContext } from './context.ts';

const idBytes = 16;

/**
 * Returns a new unique ID of 16 bytes for a bucket, version or upload: 48 bits of time, so that IDs sort by age, then
 * 80 random bits.
 */
export function mintId(context: Pick<EngineContext, 'clock' | 'randomBytes'>): Uint8Array {
  const id = Buffer.alloc(idBytes);
  id.writeUIntBE(Math.max(0, Math.floor(context.clock())), 0, 6);
  id.set(context.randomBytes(idBytes - 6), 6);
  return new Uint8Array(id);
}

/**
 * Returns the ID of one write's content: SHA-256 over length-prefixed bucket, key and unique ID. It is never reused.
 */
export function contentIdOf(bucket: string, key: string, uniqueId: Uint8Array): Uint8Array {
  const pieces = [Buffer.from(bucket, 'utf8'), Buffer.from(key, 'utf8'), uniqueId].flatMap((piece) => {
    const length = Buffer.allocUnsafe(4);
    length.writeUInt32BE(piece.length);
    return [length, piece];
  });
  return new Uint8Array(hash('sha256', Buffer.concat(pieces), 'buffer'));
}

/** Returns the ID of a version created at `mtimeMs`: the time, which is needed to find its row, then 80 random bits. */
export function mintVersionId(context: Pick<EngineContext, 'randomBytes'>, mtimeMs: number): string {
  return versionIdAt(mtimeMs, context.randomBytes(idBytes - 6));
}

/**
 * Returns the version ID with which a listing marks its position at a `null` version. It contains the creation time.
 */
export function nullVersionMarker(mtimeMs: number): string {
  return versionIdAt(mtimeMs, new Uint8Array(idBytes - 6));
}

function versionIdAt(mtimeMs: number, unique: Uint8Array): string {
  const id = Buffer.alloc(idBytes);
  id.writeUIntBE(mtimeMs, 0, 6);
  id.set(unique, 6);
  return id.toString('hex');
}

/** Returns the creation time of the version with this ID. Undefined if this engine can't have created the ID. */
export function timeOfVersionId(text: string): number | undefined {
  return /^[0-9a-f]{32}$/.test(text) ? Number.parseInt(text.slice(0, 12), 16) : undefined;
}

export function uploadIdText(id: Uint8Array): string {
  return Buffer.from(id).toString('hex');
}

/** Returns the bytes of an upload ID. Undefined if this engine can't have created it. */
export function parseUploadId(text: string): Uint8Array | undefined {
  return /^[0-9a-f]{32}$/.test(text) ? new Uint8Array(Buffer.from(text, 'hex')) : undefined;
}
