/** Moves the shards that the real MinIO wrote between `xl.meta` and `part.1`, and compares what both then read. */
import { mkdir, readFile, rm, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { MinioDisks } from '../../backend/minio_disks/minio_disks.ts';
import { Cursor } from '../../backend/minio_disks/message_pack.ts';
import { framed, hashes, pack } from '../../backend/minio_disks/testing/written_disks.ts';
import { metadataEnd, parseVersions } from '../../backend/minio_disks/xl_meta.ts';
import { RemoteError } from '../../backend/remotes/remote.ts';
import { readHead } from '../../s3/client/object_headers.ts';
import { noise } from '../harness/migration/minio_contents.ts';
import { MinioOnDisks } from '../harness/migration/minio_on_disks.ts';

const bucket = 'old';
const mark = 'x-minio-internal-inline-data';
const right = noise(3000);
const stale = noise(3001).subarray(1);

/** What a disk has. A stale inline shard is that of an earlier write of the same length. */
const states = {
  inline: { inline: 'right', hasFile: false },
  file: { inline: undefined, hasFile: true },
  both: { inline: 'stale', hasFile: true },
  stale: { inline: 'stale', hasFile: false },
  none: { inline: undefined, hasFile: false },
  byFolder: { inline: 'right', hasFile: false },
} as const;
type State = keyof typeof states;

describe.each([1, 4])('%d disks', (disks) => {
  let minio: MinioOnDisks;
  let count = 0;
  beforeAll(async () => {
    minio = await MinioOnDisks.start({ disks });
    await minio.client.ok('PUT', { bucket });
  });
  afterAll(() => minio[Symbol.asyncDispose]());

  const metaPaths = (key: string): string[] => minio.paths.map((path) => join(path, bucket, key, 'xl.meta'));

  /** Returns the inline shard on each disk. */
  async function write(key: string, body: Buffer): Promise<Buffer[]> {
    await minio.client.ok('PUT', { bucket, key, body });
    const files = await Promise.all(metaPaths(key).map((path) => readFile(path)));
    return files.map((file) => {
      const cursor = new Cursor(file, metadataEnd(file) + 1);
      cursor.entries();
      cursor.bytes();
      return cursor.bytes();
    });
  }

  /** Returns the metadata of an `xl.meta`, in which one name has become another of the same length. */
  function renamed(file: Buffer, [from, to]: readonly [string, string]): Buffer {
    const metadata = new Cursor(file, 8).bytes().toString('latin1');
    expect(metadata).toContain(from);
    return framed(Buffer.from(metadata.replace(from, to), 'latin1'));
  }

  async function prepare(layout: readonly State[], { isMarked = true } = {}): Promise<string> {
    const key = `key${count++}`;
    const shards = { stale: await write(key, stale), right: await write(key, right) };
    for (const [at, path] of metaPaths(key).entries()) {
      const state = layout[at % layout.length]!;
      const { inline, hasFile } = states[state];
      const file = await readFile(path);
      const { folder } = (await parseVersions(file, { hashes }))[0]!.content!;
      const name = state === 'byFolder' ? folder : 'null';
      const rest = inline === undefined ? [] : [Buffer.of(1), pack({ [name]: shards[inline][at] })];
      const start = renamed(file, [mark, isMarked ? mark : mark.replace('data', 'none')]);
      await writeFile(path, Buffer.concat([start, ...rest]));
      await rm(join(dirname(path), folder), { recursive: true, force: true });
      if (!hasFile) continue;
      await mkdir(join(dirname(path), folder));
      await writeFile(join(dirname(path), folder, 'part.1'), shards.right[at]!);
    }
    return key;
  }

  function nameOf(bytes: Buffer): string {
    if (bytes.equals(right)) return 'right';
    return bytes.equals(stale) ? 'stale' : 'wrong';
  }

  async function readDisks(key: string): Promise<Buffer> {
    const { body } = await (await MinioDisks.open(minio.paths)).bucket(bucket, readHead).get({ key });
    return Buffer.concat(await Array.fromAsync(body));
  }

  function outcomeOf(key: string): Promise<string> {
    return readDisks(key).then(nameOf, (error: unknown) => {
      if (error instanceof RemoteError && error.status === 500) return 'refused';
      throw error;
    });
  }

  it.each<[State[], boolean, string]>([
    [['file'], true, 'right'],
    [['file', 'inline'], true, 'right'],
    [['file', 'inline', 'inline', 'inline'], true, 'right'],
    [['inline'], false, 'right'],
    [['both'], true, 'stale'],
    [['both'], false, 'stale'],
  ])('reads %j (marked: %s), where MinIO reads the %s bytes', async (layout, isMarked, inMinio) => {
    const key = await prepare(layout, { isMarked });
    expect(await outcomeOf(key)).toBe('right');
    expect(nameOf((await minio.client.ok('GET', { bucket, key })).body)).toBe(inMinio);
  });

  it('reads an inline shard that is named after its folder', async () => {
    const key = await prepare(['byFolder'], { isMarked: false });
    expect(await outcomeOf(key)).toBe('right');
    const query = { versionId: 'null' };
    expect(nameOf((await minio.client.ok('GET', { bucket, key, query })).body)).toBe('right');
  });

  it('reads an object of several parts that has the mark', async () => {
    const key = 'parts';
    const parts = [noise(5 * 1024 ** 2), right];
    // A header of the same length holds the place of the mark.
    const header = 'X-Amz-Meta-Placeholder'.padEnd(mark.length, 'x');
    await minio.upload({ bucket, key, headers: { [header]: 'true' } }, parts);
    for (const path of metaPaths(key)) await writeFile(path, renamed(await readFile(path), [header, mark]));
    expect((await readDisks(key)).equals(Buffer.concat(parts))).toBe(true);
    expect((await minio.client.ok('GET', { bucket, key })).body.equals(Buffer.concat(parts))).toBe(true);
  });

  if (disks === 4)
    it.each<[State[], string]>([
      [['inline', 'inline', 'inline', 'file'], 'right'],
      [['stale', 'stale', 'file', 'both'], 'right'],
      [['stale', 'stale', 'stale', 'file'], 'refused'],
      [['stale', 'file', 'none', 'none'], 'refused'],
    ])('returns no wrong byte for %j in any rotation', async (layout, outcome) => {
      for (const at of layout.keys())
        expect(await outcomeOf(await prepare([...layout.slice(at), ...layout.slice(0, at)]))).toBe(outcome);
    });
});
