import { expect, it, onTestFinished } from 'vitest';
import {
  anyone,
  bytesOf,
  get,
  newBucket,
  patternOf,
  put,
  refusal,
  startUpload,
  uploadParts,
} from '../../../tests/contract/requests.ts';
import { UnavailableError } from '../../../s3db/errors.ts';
import { ContentDamagedError } from '../../data_store.ts';
import { stateKey } from '../../state/keys.ts';
import type { EngineContext } from '../context.ts';
import { openFixture } from '../testing/fixture.ts';
import { readAgain, remainingDamage } from './damage_check.ts';
import { hasDroppedDamage, listDamage, listedDamage, maxListedDamage } from './damage_list.ts';

const content = patternOf(1000);

async function setUp() {
  let context!: EngineContext;
  const idle = { start: () => undefined, close: () => Promise.resolve() };
  const fixture = await openFixture({ workers: [(given) => ((context = given), idle)] });
  onTestFinished(fixture.close);
  const names = async () => (await remainingDamage(context)).map(({ key }) => key);
  return {
    ...fixture,
    context,
    names,
    where: { bucket: await newBucket(fixture.engine), key: 'k', authorize: anyone },
    /** Lets reads fail, except for the first few. Without an error, they succeed. */
    failReads: (error?: Error, { after = 0 } = {}) => {
      fixture.data.onRead = () => (error && after-- <= 0 ? Promise.reject(error) : Promise.resolve());
    },
    afterCheck: async () => {
      for (const one of await remainingDamage(context))
        await readAgain(context, one, new AbortController().signal);
      return names();
    },
  };
}

it('lists a damaged object once, until it can be read again', async () => {
  const { engine, where, names, failReads, afterCheck } = await setUp();
  await put(engine, where, content);
  failReads(new UnavailableError('too few nodes answer'));
  await refusal(get(engine, where), 'ServiceUnavailable');
  expect(await names()).toEqual([]);

  failReads(new ContentDamagedError('a block is wrong'));
  for (const _ of [1, 2]) await refusal(get(engine, where), 'InternalError');
  expect(await afterCheck()).toEqual(['k']);
  failReads(new UnavailableError('too few nodes answer'));
  expect(await afterCheck()).toEqual(['k']);
  failReads();
  expect(await afterCheck()).toEqual([]);
});

it('lists an object whose second part is damaged, until the object is deleted', async () => {
  const { engine, where, names, failReads } = await setUp();
  const upload = await startUpload(engine, where);
  const parts = await uploadParts(engine, upload, [patternOf(5 * 1024 ** 2), content]);
  await engine.completeMultipartUpload({ ...upload, parts });
  failReads(new ContentDamagedError('a block is wrong'), { after: 1 });
  await expect(get(engine, where)).rejects.toThrow();
  expect(await names()).toEqual(['k']);
  await engine.deleteObject(where);
  expect(await names()).toEqual([]);
});

it("checks content under a client's key by its blocks, unless they were right", async () => {
  const { engine, context, where, failReads, afterCheck } = await setUp();
  const customerKey = patternOf(32);
  await put(engine, where, content, { encryption: { type: 'customer', key: customerKey } });
  failReads(new ContentDamagedError('a block is wrong'));
  await refusal(engine.getObject({ ...where, customerKey }).then(bytesOf), 'InternalError');
  const [damage] = await remainingDamage(context);
  expect(await afterCheck()).toEqual(['k']);
  failReads();
  expect(await afterCheck()).toEqual([]);
  await listDamage(context, damage!);
  await listDamage(context, { ...damage!, isMismatch: true });
  expect(await afterCheck()).toEqual(['k']);
});

it('lists an object on a bad sector', async () => {
  const { engine, where, names, failReads } = await setUp();
  await put(engine, where, content);
  failReads(Object.assign(new Error('i/o error'), { code: 'EIO' }));
  await expect(get(engine, where)).rejects.toThrow();
  expect(await names()).toEqual(['k']);
});

it('keeps the bytes of its row, and when it is full makes room only by a deleted object', async () => {
  const { state, context } = await setUp();
  await state.set('objects', Uint8Array.of(1), Uint8Array.of(0));
  const damage = (id: number) => ({
    ...{ bucket: 'b', key: 'k', versionId: 'v', isMismatch: false },
    ...{ contentId: Uint8Array.of(1), partId: Uint8Array.of(id) },
  });
  const row = async () => Buffer.from((await state.get('state', stateKey('engine:damaged')))!);
  await listDamage(context, damage(0));
  expect((await row()).toString('hex')).toBe(
    '01a1676f626a6563747381a6636b6579616b666275636b6574616266706172744964410069636f6e74656e74496441016976657273696f6e496461766a69734d69736d61746368f4',
  );
  for (let id = 1; id < maxListedDamage; id++) await listDamage(context, damage(id));
  const full = await listedDamage(context);
  expect(await hasDroppedDamage(context)).toBe(false);
  await listDamage(context, damage(maxListedDamage));
  expect(await listedDamage(context)).toEqual(full);
  expect(await hasDroppedDamage(context)).toBe(true);
  await state.delete('objects', Uint8Array.of(1));
  await listDamage(context, damage(maxListedDamage));
  const ids = (await listedDamage(context)).map(({ partId }) => partId[0]);
  expect(ids).toEqual(Array.from({ length: maxListedDamage }, (_, at) => at + 1));
});
