import { beforeEach, describe, expect, it } from 'vitest';
import { remoteRows } from '../../remotes/remote_rows.ts';
import { auditHaltedKey } from '../../state/lineage.ts';
import { authorize, bucket, get, metadata, once, owner } from '../testing/encrypted_objects.ts';
import type { Fixture } from '../testing/fixture.ts';
import { hourMs, TieredStores } from '../testing/tiered_store.ts';
import type { TierCheck } from './check_result.ts';

let stores: TieredStores;
let store: Fixture;

beforeEach(async () => {
  stores = new TieredStores();
  store = await stores.original(['a', 'b']);
});

async function result(): Promise<TierCheck> {
  return (await store.engine.tiers.list())[0]!.check;
}

async function step(): Promise<TierCheck> {
  await store.engine.tiers.checkNow();
  return result();
}

async function check(): Promise<TierCheck> {
  await store.engine.tiers.check('COLD');
  return step();
}

/** Copies the tier's bucket to another store while the owner goes on, and points the remote there. */
async function changeProvider({ lost = 0 } = {}): Promise<void> {
  const [from, to] = [await stores.far(), await stores.addRemote('next')];
  for (const { key } of (await from.listObjects({ maxKeys: 100 })).versions.slice(lost)) {
    const { body, sizeBytes } = await from.get({ key });
    await to.put({ key, body, sizeBytes });
  }
  await stores.collect(store);
  stores.remotes.stores.set('far', stores.remotes.stores.get('next')!);
  const remote = { endpoint: 'https://next.test', region: '', accessKeyId: '', sealedSecret: Buffer.of() };
  await remoteRows.at('far').write(store.state, { ...remote, ca: undefined, bytesPerSecond: undefined });
}

describe('a tier whose bucket was copied to another provider', () => {
  it('is read, recalled and emptied there', async () => {
    await changeProvider();
    expect(await get(store.engine, 'a')).toEqual(stores.content);
    await store.engine.tiers.setRecalled('COLD', true);
    await store.engine.tiers.runNow();
    await stores.collect(store);
    expect([await stores.atRemote('content'), await get(store.engine, 'b')]).toEqual([[], stores.content]);
  });

  it.each([400, 403, 500, 501])('is read if that one answers %i to foreign version IDs', async (status) => {
    stores.remotes.intercept = async ({ query }, apply) =>
      query.has('versionId') ? new Response('', { status }) : apply();
    expect(await get(store.engine, 'a')).toEqual(stores.content);
  });

  it.each([
    [0, 'ok'],
    [1, 'damaged'],
  ])('is unknown until it is checked, and with %i lost objects then %s', async (lost, state) => {
    expect((await result()).state).toBe('ok');
    await changeProvider({ lost });
    expect((await result()).state).toBe('unknown');
    expect(await step()).toMatchObject({ state, unreadable: lost });
  });
});

describe('the check of a tier', () => {
  it('finds other bytes of the same size, and sees a repair', async () => {
    const far = await stores.far();
    const { key, versionId, sizeBytes } = (await stores.atRemote('content'))[0]!;
    await far.put({ key, sizeBytes, body: (await far.get({ key })).body });
    const wrong = await far.put({ key, sizeBytes, body: once(Buffer.alloc(sizeBytes)) });
    expect((await check()).state).toBe('ok');
    await far.delete({ key, versionId });
    expect((await check()).problem).toMatch(/1 version .*"bbb\/[ab]"/);
    await far.delete({ key, versionId: wrong.versionId });
    expect((await check()).state).toBe('ok');
  });

  it('looks at parts, and not at deleted objects', async () => {
    const { engine } = store;
    const named = { bucket, key: 'parts', authorize };
    const { uploadId } = await engine.createMultipartUpload({ ...named, owner, metadata });
    const body = { stream: once(stores.content), sizeBytes: stores.content.length };
    const { etag } = await engine.uploadPart({ ...named, uploadId, partNumber: 1, body });
    await engine.completeMultipartUpload({ ...named, uploadId, parts: [{ partNumber: 1, etag }] });
    stores.nowMs += 48 * hourMs;
    await engine.runLifecycle();
    await engine.deleteObject({ ...named, key: 'a' });
    for (const object of await stores.atRemote('content')) await (await stores.far()).delete(object);
    expect((await check()).unreadable).toBe(2);
  });

  it('knows nothing during an outage, after a restore and when it is overdue', async () => {
    stores.remotes.intercept = () => Promise.reject(new Error('no route'));
    expect(await check()).toMatchObject({ state: 'unknown', unreadable: 0, isRunning: true });
    stores.remotes.intercept = undefined;
    expect((await step()).state).toBe('ok');
    await store.state.set('state', auditHaltedKey, Buffer.from('restored'));
    expect([(await result()).state, (await step()).state]).toEqual(['unknown', 'ok']);
    stores.nowMs += 15 * 24 * hourMs;
    expect([(await result()).state, (await step()).state]).toEqual(['unknown', 'ok']);
  });

  it('reads each version once a week, also across a restart', { timeout: 60_000 }, async () => {
    store = await stores.original(Array.from({ length: 70 }, (_, at) => String(at)));
    stores.remotes.calls.length = 0;
    await step();
    stores.nowMs += 7 * 24 * hourMs;
    expect(await step()).toMatchObject({ isRunning: true, checked: 64 });
    await store.engine.close();
    store = { ...store, engine: await store.another() };
    expect(await step()).toMatchObject({ state: 'ok', isRunning: false, checked: 70 });
    expect(stores.remotes.calls).toHaveLength(70);
  });
});
