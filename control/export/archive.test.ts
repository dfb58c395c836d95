import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { entries } from 'tar';
import { expect, it } from 'vitest';
import { ArchiveReader } from './archive_reader.ts';
import { ArchiveWriter } from './archive_writer.ts';
import { ArchiveError } from './errors.ts';
import type { RecordOf } from './records.ts';
import { oldestFirst } from './versions.ts';

const identity = { key: 'the-key', version_id: 'v1', last_modified: '2026-01-01T00:00:00.000Z' };
const object = { type: 'object' as const, ...identity, size: 11, etag: '"e"', headers: {}, tags: [] };
const body = () => ({ content: Readable.from([Buffer.from('the content')]), isLatest: true });

async function write(changes: Partial<RecordOf<'object'>> = {}, format = 1): Promise<Buffer> {
  const pieces: Uint8Array[] = [];
  const writer = new ArchiveWriter(async (bytes) => void pieces.push(bytes));
  await writer.record({ type: 'start', format, bucket: 'b', versioned: true, started: '' });
  await writer.record({ type: 'delete_marker', ...identity });
  await writer.object({ ...object, ...changes }, body());
  await writer.end();
  return Buffer.concat(pieces);
}

async function read(archive: Buffer): Promise<string[]> {
  const reader = new ArchiveReader(Readable.from([archive]));
  await reader.start();
  const found = [];
  for await (const one of reader.versions())
    found.push(one.type === 'object' ? String(await buffer(one.content)) : one.type);
  return found;
}

it('refuses an archive that is cut anywhere before the end of its last record', async () => {
  const archive = await write();
  expect(await read(archive)).toEqual(['delete_marker', 'the content']);
  for (let length = 0; length < archive.lastIndexOf('}'); length += 64) {
    await expect(read(archive.subarray(0, length))).rejects.toThrow(ArchiveError);
  }
});

it('refuses changed content, a changed record and a missing record', async () => {
  const archive = await write();
  const changed = (text: string): Buffer =>
    Buffer.from(archive).fill('x', archive.indexOf(text), archive.indexOf(text) + 1);
  await expect(read(changed('the content'))).rejects.toThrow('does not match its SHA-256');
  await expect(read(changed('the-key'))).rejects.toThrow('a record was changed');
  await expect(read(Buffer.concat([archive.subarray(0, 1024), archive.subarray(2048)]))).rejects.toThrow(
    'removed',
  );
});

it('refuses headers that are not metadata, an empty key and a newer format', async () => {
  await expect(read(await write({ headers: { 'x-amz-acl': 'public-read' } }))).rejects.toThrow('x-amz-acl');
  await expect(read(await write({ key: '' }))).rejects.toThrow('at key');
  await expect(read(await write({}, 2))).rejects.toThrow('has format 2');
});

it('writes sizes beyond the 8 GiB of a plain tar header, and refuses content of another size', async () => {
  const pieces: Uint8Array[] = [];
  const writer = new ArchiveWriter(async (bytes) => void pieces.push(bytes));
  await expect(writer.object({ ...object, size: 2 ** 42 }, body())).rejects.toThrow(
    'has 11 bytes instead of',
  );
  const files = entries(Buffer.concat(pieces));
  await files.next();
  expect((await files.next()).value?.size).toBe(2 ** 42);
});

it('reverses more versions of a key than it keeps in memory', async () => {
  const keys = [2, 25_000, 1, 10_000].map((length, key) =>
    Array.from({ length }, (_, n) => ({ key: String(key), n })),
  );
  const found = [];
  for await (const version of oldestFirst(Readable.from(keys.flat()))) found.push(version);
  expect(JSON.stringify(found)).toBe(JSON.stringify(keys.flatMap((versions) => versions.toReversed())));
});
