import { decode } from 'cborg';
import { chmod, link, mkdtemp, open, rm, utimes, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { encodeRecord } from '../../../base/bytes/cbor_record.ts';
import { md5 } from '../../../tests/contract/requests.ts';
import { Checksums } from '../../content/checksums/checksums.ts';
import { LocalState } from '../local_state.ts';
import { FactsCache, stampOf, type FileFacts } from './file_facts.ts';

describe('the attributes of a file', () => {
  let base: string;
  let path: string;
  let state: LocalState;
  let cache: FactsCache;
  let readings: () => number;

  beforeEach(async () => {
    base = await mkdtemp(join(tmpdir(), 's3d-facts-'));
    path = join(base, 'file');
    state = await LocalState.open(join(base, 'state'));
    const checksums = await Checksums.load();
    const create = vi.spyOn(checksums, 'create');
    // Each reading of a file computes one checksum.
    readings = () => create.mock.calls.length;
    cache = new FactsCache({ state, checksums, bucket: 'b', clock: () => Date.now() + 10_000 });
  });
  afterEach(async () => {
    await state.close();
    await rm(base, { recursive: true });
  });

  async function look(): Promise<FileFacts> {
    const file = await open(path);
    try {
      return (await cache.of('k', file)).facts;
    } finally {
      await file.close();
    }
  }

  it('are computed again only after a change, also one of the mode or the links', async () => {
    await writeFile(path, 'content');
    for (const change of [() => chmod(path, 0o600), () => link(path, join(base, 'linked'))]) {
      const before = readings();
      for (let i = 0; i < 3; i++) expect((await look()).etag).toBe(md5('content'));
      expect(readings()).toBe(before + 1);
      await change();
    }
  });

  it('are still known from records of earlier versions, which had no change time', async () => {
    await writeFile(path, 'content');
    const facts = { etag: md5('content'), metadata: { system: {}, user: { a: 'b' } } };
    const rememberAsBefore = async (): Promise<void> => {
      const file = await open(path);
      await cache.rememberOnly('k', await stampOf(file), facts);
      await file.close();
      for await (const key of state.listKeys('state', Buffer.from('tree:facts:'))) {
        const row = await state.get('state', key);
        const { ctimeNs, ...fields } = decode(row?.subarray(1) ?? Buffer.of()) as Record<string, unknown>;
        expect(ctimeNs).toBeTypeOf('string');
        await state.set('state', key, encodeRecord(1, fields));
      }
    };
    await rememberAsBefore();
    expect(await look()).toEqual(facts);
    expect(readings()).toBe(0);
    // The modification time was set back, so only reading the file tells whether the record fits.
    const earlier = new Date(Date.now() - 60_000);
    await utimes(path, earlier, earlier);
    await rememberAsBefore();
    for (let i = 0; i < 2; i++) expect(await look()).toEqual(facts);
    expect(readings()).toBe(1);
    await rememberAsBefore();
    await writeFile(path, 'changed');
    await utimes(path, earlier, earlier);
    expect(await look()).toMatchObject({ etag: md5('changed'), metadata: { user: {} } });
  });
});
