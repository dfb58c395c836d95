import { randomBytes } from 'node:crypto';
import { describe, expect, it } from 'vitest';
import { EngineContentIndex } from '../../distributed/content_index.ts';
import { reportDamage } from '../content/damage_check.ts';
import { listDamage } from '../content/damage_list.ts';
import type { EngineContext } from '../context.ts';
import { referenceAudit, references } from '../rows/reference_rows.ts';
import { bucket, get, metadata, once, owner, put, ring } from '../testing/encrypted_objects.ts';
import { hourMs, named, openUndoStore, partBytes } from '../testing/undo_store.ts';
import { quietLogger } from '../../../base/testing/quiet_logger.ts';
import { ContentRemoval } from './content_removal.ts';

type Store = Awaited<ReturnType<typeof openUndoStore>>;

/** Makes an object of ranges of others, and of bytes. */
async function compose({ engine }: Store, key: string, pieces: (Buffer | [string, number, number])[]) {
  const { uploadId } = await engine.createMultipartUpload({ ...named(key), owner, metadata });
  const parts = [];
  for (const [at, piece] of pieces.entries()) {
    const part = { ...named(key), uploadId, partNumber: at + 1 };
    const { etag } = await (Array.isArray(piece)
      ? engine.uploadPartCopy({
          ...part,
          source: named(piece[0]),
          range: { start: piece[1], end: piece[2] - 1 },
        })
      : engine.uploadPart({ ...part, body: { stream: once(piece) } }));
    parts.push({ partNumber: at + 1, etag });
  }
  return engine.completeMultipartUpload({ ...named(key), uploadId, parts });
}

const idOf = async ({ engine }: Store, key: string) =>
  (await engine.inspector.object(named(key))).parts[0]!.contentId;

describe('a copy', () => {
  it('reads and writes no bytes, and has headers of its own', async () => {
    const store = await openUndoStore();
    const content = await store.write('a');
    const own = { system: { contentType: 'text/plain' }, user: {} };
    await store.copy('a', 'b', { metadata: own });
    expect([store.data.live.size, store.data.reads]).toEqual([1, 0]);
    const [source, copy] = [
      await store.engine.headObject(named('a')),
      await store.engine.headObject(named('b')),
    ];
    expect(copy).toEqual({ ...source, key: 'b', metadata: own });
    expect((await get(store.engine, 'b')).equals(content)).toBe(true);
  });

  it('of an object with parts has its ETag and parts', async () => {
    const store = await openUndoStore();
    await store.writeParts('a');
    await store.copy('a', 'b');
    const head = (key: string) => store.engine.headObject({ ...named(key), partNumber: 2 });
    expect(await head('b')).toEqual({ ...(await head('a')), key: 'b' });
  });

  const key = () => [randomBytes(32).toString('base64')] as const;
  it.each([
    ['another key', { encryption: { type: 'aws:kms', keyId: 'other' } }],
    ['no encryption', {}],
    ["a client's key", { encryption: { type: 'customer', key: randomBytes(32) } }],
    ['another checksum', { encryption: { type: 'aws:kms', keyId: 'main' }, checksumAlgorithm: 'SHA256' }],
    [
      'another account',
      { encryption: { type: 'aws:kms', keyId: 'main' }, owner: { id: '2', displayName: '' } },
    ],
  ] as const)('with %s gets bytes of its own', async (_, asked) => {
    const store = await openUndoStore({
      encryption: { atRest: false, readKeyring: ring('rest', { rest: key(), main: key(), other: key() }) },
    });
    const encryption = { type: 'aws:kms', keyId: 'main' } as const;
    await put(store.engine, 'a', randomBytes(200_000), { encryption });
    await store.copy('a', 'same', { encryption });
    expect(store.data.live.size).toBe(1);
    await store.copy('a', 'b', asked);
    expect(store.data.live.size).toBe(2);
  });

  it('takes no reference to a source that is deleted and freed while it waits', async () => {
    const store = await openUndoStore();
    await store.write('a');
    store.state.onBatch = async (_, apply) => {
      store.state.onBatch = (__, next) => next();
      await store.remove('a');
      await store.collect();
      return apply();
    };
    await expect(store.copy('a', 'b')).rejects.toMatchObject({ code: 'NoSuchKey' });
  });
});

describe('a part that is copied', () => {
  it.each([undefined, 'CRC32', 'SHA256'] as const)(
    'shares a part of its source with the checksum %s',
    async (algorithm) => {
      const store = await openUndoStore({ verifyObjects: true });
      const content = await store.writeParts('a', algorithm);
      const made = await compose(store, 'b', [
        ['a', 0, partBytes],
        ['a', partBytes, content.length],
      ]);
      expect([store.data.live.size, store.data.reads]).toEqual([2, 0]);
      expect(made).toMatchObject({
        etag: (await store.engine.headObject(named('a'))).etag,
        checksum: { algorithm: algorithm ?? 'CRC64NVME' },
      });
      expect((await get(store.engine, 'b')).equals(content)).toBe(true);
    },
  );

  it('gets the checksum of the upload beside parts that were uploaded', async () => {
    const store = await openUndoStore({ verifyObjects: true });
    const [content, tail] = [await store.writeParts('a', 'CRC32'), Buffer.from('tail')];
    const whole = Buffer.concat([content.subarray(0, partBytes), tail]);
    const { checksum } = await compose(store, 'b', [['a', 0, partBytes], tail]);
    expect(await put(store.engine, 'c', whole)).toMatchObject({ checksum });
    expect((await get(store.engine, 'b')).equals(whole)).toBe(true);
  });

  it.each([
    [0, partBytes - 1],
    [1, partBytes],
    [0, partBytes + 1],
  ])('has the right bytes from %i to %i', async (start, end) => {
    const store = await openUndoStore();
    const content = await store.writeParts('a');
    await compose(store, 'b', [['a', start, end]]);
    expect((await get(store.engine, 'b')).equals(content.subarray(start, end))).toBe(true);
  });

  it('leaves its source whole when it is deleted', async () => {
    const store = await openUndoStore();
    const content = await store.writeParts('a');
    await compose(store, 'b', [['a', partBytes, content.length]]);
    await store.remove('b');
    await store.collect();
    expect(await store.rows('engine:reference:')).toEqual([]);
    expect((await get(store.engine, 'a')).equals(content)).toBe(true);
  });

  it('keeps only its own piece of a deleted source', async () => {
    const store = await openUndoStore();
    const content = await store.writeParts('a');
    await compose(store, 'b', [['a', partBytes, content.length]]);
    await store.remove('a');
    await store.collect();
    expect(store.data.live.size).toBe(1);
    expect((await get(store.engine, 'b')).equals(content.subarray(partBytes))).toBe(true);
    await store.remove('b');
    await store.collect();
    expect(store.data.live.size).toBe(0);
  });
});

describe('shared content', () => {
  it.each(['abc', 'cba', 'bac'])('goes with its last reference, in the order %s', async (order) => {
    const store = await openUndoStore();
    const content = await store.write('a');
    await store.copy('a', 'b');
    await store.copy('b', 'c');
    for (const key of order) {
      expect((await get(store.engine, key)).equals(content)).toBe(true);
      await store.remove(key);
      await store.collect();
    }
    expect([store.data.live.size, await store.rows('engine:reference:')]).toEqual([0, []]);
  });

  it('goes if its owner and its copy are collected together', async () => {
    const store = await openUndoStore();
    await store.write('a');
    await store.copy('a', 'b');
    for (const key of 'ab') await store.remove(key);
    await store.collect();
    expect([store.data.live.size, await store.rows('engine:reference:')]).toEqual([0, []]);
  });

  it.each(['a', 'b'])(
    'goes if another gateway collects the other one while %s is collected',
    async (first) => {
      const store = await openUndoStore();
      await store.engine.undo.setWindow(bucket, 0);
      await store.write('a');
      await store.copy('a', 'b');
      await store.remove(first);
      let context!: EngineContext;
      await store.another({ workers: [(own) => ((context = own), { start() {}, async close() {} })] });
      store.state.onBatch = async (batch, apply) => {
        if (
          !batch.conditions.some((one) => 'key' in one && Buffer.from(one.key).includes('engine:reference:'))
        )
          return apply();
        store.state.onBatch = (_, next) => next();
        const marks = async () =>
          (await store.state.scan({ table: 'objects', prefix: Buffer.from('deleted:'), limit: 9 })).items;
        const [known] = await marks();
        await store.remove(first === 'a' ? 'b' : 'a');
        const { key } = (await marks()).find((one) => Buffer.compare(one.key, known!.key) !== 0)!;
        const removal = new ContentRemoval(context, { signal: new AbortController().signal, job: undefined });
        await removal.free([{ contentId: key.subarray(8), deletedKey: key, deletedMs: 0, storedMs: 0 }]);
        return apply();
      };
      await store.collect();
      expect([store.data.live.size, await store.rows('engine:reference:')]).toEqual([0, []]);
    },
  );

  it('stays while a damaged row could be a reference', async () => {
    const store = await openUndoStore();
    await store.write('a');
    await store.remove('a');
    Object.assign(store.state, { isChecked: async () => false });
    await store.collect();
    expect(store.data.live.size).toBe(1);
  });

  it('is repaired although its first owner is deleted', async () => {
    const store = await openUndoStore();
    await store.engine.undo.setWindow(bucket, 0);
    await store.write('a');
    const [id, index] = [await idOf(store, 'a'), new EngineContentIndex(store.state)];
    await store.copy('a', 'b');
    await store.remove('a');
    expect([await index.areDeleted([id]), await index.find(id)]).toEqual([[false], expect.any(Uint8Array)]);
  });

  it('stays on the list of damaged objects under the name of a copy', async () => {
    const store = await openUndoStore();
    await store.write('a');
    await store.copy('a', 'b');
    const context = { state: store.state, logger: quietLogger } as unknown as EngineContext;
    const contentId = await idOf(store, 'a');
    await listDamage(context, { bucket, key: 'a', contentId, partId: contentId, isMismatch: false });
    const listed = async () => (await reportDamage(context)).objects.map(({ key }) => key);
    await store.remove('a');
    expect(await listed()).toEqual(['b']);
    await store.remove('b');
    expect(await listed()).toEqual([]);
  });
});

describe('the audit of references', () => {
  async function copied() {
    const store = await openUndoStore();
    const content = await store.write('a');
    await store.copy('a', 'b');
    const [reference] = await store.rows('engine:reference:');
    return { store, content, reference: reference!, id: await idOf(store, 'a') };
  }

  it('adds a missing reference', async () => {
    const { store, content, reference } = await copied();
    await store.state.delete('state', reference.key);
    store.pass(25 * hourMs);
    await store.engine.auditReferences();
    await store.remove('a');
    await store.collect();
    expect((await get(store.engine, 'b')).equals(content)).toBe(true);
  });

  it('removes a reference without a holder, and no other', async () => {
    const { store, reference, id } = await copied();
    await references.at(id, randomBytes(32)).write(store.state, {});
    await store.engine.auditReferences();
    expect(await store.rows('engine:reference:')).toEqual([reference]);
  });

  it('counts the copies whose content is gone', async () => {
    const { store, id } = await copied();
    await store.state.delete('objects', id);
    await store.engine.auditReferences();
    expect(await referenceAudit.read(store.state)).toMatchObject({ broken: 1 });
    await store.engine.undo.erase({ bucket, key: 'b' });
    await store.engine.auditReferences();
    expect(await referenceAudit.read(store.state)).toMatchObject({ broken: 0 });
  });
});
