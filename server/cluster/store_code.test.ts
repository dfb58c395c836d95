import { randomBytes } from 'node:crypto';
import { buffer } from 'node:stream/consumers';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { isFenced } from '../../backend/distributed/epochs.ts';
import { codeText, parseCodeText } from '../../backend/distributed/erasure/codec.ts';
import { formerFilesRow, needForFiles } from '../../backend/distributed/former_files.ts';
import { decodeLocator } from '../../backend/distributed/locator.ts';
import { finishRecoding } from '../../backend/distributed/members/code_changes.ts';
import { MemberRegistry } from '../../backend/distributed/members/member_registry.ts';
import { addMember, emptyMember, seedMembers } from '../../backend/distributed/members/members.ts';
import { defaultTiming } from '../../backend/distributed/ports.ts';
import { nodesOnHosts, openCluster } from '../../backend/distributed/testing/cluster.ts';
import { openEngineAndContext, type Engine, type EngineOptions } from '../../backend/engine/engine.ts';
import { decodeBucket, encodeBucket } from '../../backend/engine/rows/bucket_row.ts';
import { bucketKey, currentKey, deletedPrefix, versionsOfKey } from '../../backend/engine/rows/row_keys.ts';
import { decodeVersion, encodeVersion } from '../../backend/engine/rows/version_row.ts';
import {
  authorize,
  bucket,
  get,
  metadata,
  once,
  owner,
  put,
  ring,
} from '../../backend/engine/testing/encrypted_objects.ts';
import { putContent } from '../../backend/engine/rows/content_row.ts';
import { readContent } from '../../backend/engine/tiers/piece_copy.ts';
import { stagedIds, Staging } from '../../backend/engine/tiers/staging.ts';
import { recordBackup } from '../../backend/state/backup_rows.ts';
import { MemoryState } from '../../backend/testing/memory_state.ts';
import { ManualClock } from '../../base/testing/manual_clock.ts';
import { quietLogger } from '../../base/testing/quiet_logger.ts';
import { noSchedule, scheduleRow } from '../../backend/backups/schedule_row.ts';
import { backupSchema } from '../config/backup.ts';
import { loadConfig } from '../config/load.ts';
import { contentTolerance } from '../status/tolerance.ts';
import { garbageOptions } from './garbage_options.ts';
import { growthLoop } from './growth.ts';
import { StoreCode } from './store_code.ts';

const { lifecycle, disks } = await loadConfig('cluster.toml');
const content = randomBytes(20_000);
const ownClass = { name: 'OWN', data: 1, parity: 1 };
const named = (key: string) => ({ bucket, key, authorize });
const bodyOf = (bytes: Buffer) => ({ stream: once(bytes), sizeBytes: bytes.length });

/** Opens a store with six disks. `skip` lets the pauses of the job pass. */
async function open(configured = '2+2', options: Partial<EngineOptions> = {}, founders = 6) {
  const rs = parseCodeText(configured)!;
  const [state, nodes, logger] = [new MemoryState(), nodesOnHosts([6]), quietLogger];
  const seeds = seedMembers(nodes.slice(0, founders).map(({ id, host }) => ({ id, host, port: id + 1 })));
  const openRegistry = () => MemberRegistry.open({ state, clock: new ManualClock(), logger, seeds });
  const registry = await openRegistry();
  const { store: data } = await openCluster(rs, {
    state,
    nodes: () => nodes,
    rs: () => registry.current.codes?.current ?? rs,
    storageClasses: new Map([[ownClass.name, ownClass]]),
    membersVersion: () => registry.current.version,
    refreshMembers: () => registry.refresh(),
    inlineBytes: 100,
    epochs: { lingerMs: 0 },
    timing: defaultTiming,
  });
  let skippedMs = 0;
  const { engine, context } = await openEngineAndContext({
    ...{ type: 'distributed', state, data, logger, region: 'r', gcDelayMs: 3_600_000 },
    monotonicClock: () => performance.now() + skippedMs,
    runsBackgroundJobs: false,
    hasOtherGateways: false,
    storageClasses: [ownClass.name],
    cache: { sizeBytes: 0 },
    ...options,
  });
  onTestFinished(() => engine.close());
  await engine.createBucket({ bucket, owner, region: 'r' });
  const openCode = (members = registry, parity?: number): StoreCode => {
    const config = { rs, storage_classes: [ownClass], lifecycle, disks: { ...disks, parity }, nodes: [] };
    const opened = new StoreCode({
      config,
      engine: context,
      registry: members,
      nodes: () => nodes,
      space: options,
    });
    onTestFinished(() => opened.recoder.close());
    return opened;
  };
  let code = openCode();
  const codesOf = async (contentId: Uint8Array): Promise<string[]> => {
    const { locator, parts = [] } = (await readContent(context, contentId)).row;
    if (locator !== undefined) return [data.isInline(locator) ? 'inline' : codeText(decodeLocator(locator))];
    return (await Promise.all(parts.map((part) => codesOf(part.contentId)))).flat();
  };
  const rowsOf = async (key: string) =>
    (await state.scan({ table: 'versions', prefix: versionsOfKey(bucket, key), limit: 10 })).items;
  const turns = async (count = 8) => {
    for (let turn = 0; turn < count; turn++) await code.recoder.runNow();
    return (await code.status()).recode;
  };
  const fence = () =>
    vi.waitUntil(() => isFenced(state, registry.current.codes?.sinceVersion ?? 0), {
      timeout: 30_000,
      interval: 2,
    });
  return {
    ...{ state, nodes, registry, engine, context, turns, fence, rowsOf },
    code: () => code,
    otherGateway: async (parity?: number) => openCode(await openRegistry(), parity),
    skip: () => void (skippedMs += 3_600_000),
    restart: async () => {
      await code.recoder.close();
      code = openCode();
    },
    set: (text: string, order = {}) =>
      code.set({ code: parseCodeText(text)!, allowsLosses: false, isDryRun: false, ...order }),
    recode: async (count?: number) => {
      await code.recode();
      await fence();
      return turns(count);
    },
    /** Returns the codes of all versions and parts of an object. */
    codes: async (key: string) => {
      const rows = (await rowsOf(key))
        .map(({ value }) => decodeVersion(value))
        .filter((row) => !row.deleteMarker);
      return (await Promise.all(rows.map((row) => codesOf(row.contentId)))).flat().join();
    },
  };
}

/** Returns a store whose object `old` has 2+2, while new ones get 4+2. */
async function changed() {
  const store = await open();
  await put(store.engine, 'old', content);
  await store.set('4+2');
  return store;
}

describe('growth', () => {
  /** Returns a store that began with some of its six disks. `add` only records more, as a process that is then killed. */
  async function growing(configured: string, founders: number) {
    const store = await open(configured, {}, founders);
    return {
      ...store,
      add: async (count: number, { isEnd = true } = {}) => {
        for (let left = count; left > 0; left--) {
          const { id, host } = store.nodes[store.registry.current.members.length]!;
          await store.registry.change((set) =>
            addMember(set, { id, host, port: id + 1, expectsMore: left > 1 || !isEnd }),
          );
        }
      },
      followed: async (parity?: number) => {
        const other = await store.otherGateway(parity);
        await other.followGrowth();
        const { code, former, recode } = await other.status();
        return [...[code, ...former].map(codeText), ...(recode === null ? [] : ['recode'])].join(' ');
      },
    };
  }

  it('changes the code once for each step, and recodes only what protects less', async () => {
    const weak = await growing('1+0', 1);
    await weak.add(2, { isEnd: false });
    expect(await weak.followed()).toBe('1+0');
    await weak.add(1);
    expect(await weak.followed()).toBe('2+2 1+0 recode');
    const strong = await growing('2+2', 4);
    await strong.add(2);
    expect(await strong.followed()).toBe('4+2 2+2');
  });

  it('says that the code is about to change from the first new disk on', async () => {
    const { add, code } = await growing('1+0', 1);
    const said = [await code().isAboutToChange()];
    for (const step of [() => add(2, { isEnd: false }), () => add(1), () => code().followGrowth()]) {
      await step();
      said.push(await code().isAboutToChange());
    }
    expect(said).toEqual([false, true, true, false]);
  });

  it("says so also while the new disks don't answer this process yet", async () => {
    const { add, code, nodes } = await growing('1+0', 1);
    await add(3);
    for (const node of nodes.slice(1))
      vi.spyOn(node.storage, 'usage').mockRejectedValue(new Error('no link'));
    expect(await code().isAboutToChange()).toBe(true);
  });

  it('gives new objects the parity of EC:N, or says why not', async () => {
    const { add, followed, otherGateway } = await growing('1+0', 1);
    const said = async (parity: number) => JSON.stringify(await (await otherGateway(parity)).suggestions());
    await add(3);
    expect(await followed(3)).toBe('2+2 1+0 recode');
    expect(await said(3)).toContain('no code with that parity fits');
    await add(2);
    expect(await followed(3)).toMatch(/^3\+3/);
    expect(await said(3)).not.toContain('EC:');
    expect(await said(1)).toContain('code set 5+1');
  });

  it('ends a step whose last disk never comes', async () => {
    const { add, registry, code } = await growing('1+0', 1);
    const clock = new ManualClock();
    const loop = growthLoop({ registry, code: code(), logger: quietLogger, clock });
    onTestFinished(() => loop.close());
    await add(3, { isEnd: false });
    loop.start();
    await vi.waitUntil(
      async () => {
        await clock.advance(10_000);
        return registry.current.codes?.current.data === 2;
      },
      { timeout: 30_000, interval: 5 },
    );
  });

  it('leaves a store without new disks, and codes that the operator chose', async () => {
    expect(await (await growing('2+2', 6)).followed()).toBe('2+2');
    const configured = await growing('2+1', 4);
    await configured.add(2);
    expect(await configured.followed()).toBe('2+1');
    const set = await growing('2+2', 4);
    await set.set('2+2');
    await set.add(2);
    expect(await set.followed()).toBe('2+2');
  });

  it('is taken back by a removal, down to the first code', async () => {
    const { add, followed, registry, code } = await growing('2+2', 4);
    const remove = (id: number) =>
      registry.change((set) => emptyMember(code().withoutNeedFor(set, id), { id, remove: true, shards: 0 }));
    await add(1);
    expect(await followed()).toBe('3+2 2+2');
    await remove(0);
    expect(await followed()).toBe('2+2 3+2 recode');
    await expect(remove(1)).rejects.toThrow('each object needs 4');
  });
});

async function beginUpload(engine: Engine, key: string) {
  const { uploadId } = await engine.createMultipartUpload({ ...named(key), owner, metadata });
  const parts: { partNumber: number; etag: string }[] = [];
  return {
    add: async (bytes: Buffer) => {
      const partNumber = parts.length + 1;
      const { etag } = await engine.uploadPart({ ...named(key), uploadId, partNumber, body: bodyOf(bytes) });
      parts.push({ partNumber, etag });
    },
    complete: () => engine.completeMultipartUpload({ ...named(key), uploadId, parts }),
  };
}

/** Runs an action before the next write of content. */
function duringCopy(
  { context: { data } }: Awaited<ReturnType<typeof open>>,
  action: () => Promise<unknown>,
): void {
  vi.spyOn(data, 'write').mockImplementationOnce(async (...args) => {
    await action();
    return data.write(...args);
  });
}

describe('a new code', () => {
  it('is suggested, applies to new objects, and leaves old ones until it is asked', async () => {
    const store = await open();
    const remedies = async () => (await store.code().suggestions()).map(({ remedy }) => remedy);
    await put(store.engine, 'old', content);
    expect(await remedies()).toEqual([
      "run 's3d admin code set 4+2'; the store then can't shrink below 6 disks without a recode",
    ]);
    await store.set('4+2');
    await put(store.engine, 'new', content);
    expect(await store.turns()).toBeNull();
    expect([await store.codes('old'), await store.codes('new')]).toEqual(['2+2', '4+2']);
    expect(await remedies()).toEqual(["run 's3d admin code recode'"]);
    await store.recode();
    expect(await remedies()).toEqual([]);
  });

  it('is read before the first write of a gateway that has missed it', async () => {
    const store = await open();
    await (
      await store.otherGateway()
    ).set({ code: { data: 4, parity: 2 }, allowsLosses: false, isDryRun: false });
    await put(store.engine, 'new', content);
    expect(await store.codes('new')).toBe('4+2');
  });

  it('waits until every process supports it', async () => {
    const store = await open('2+2', { requireFormat: () => Promise.reject(new Error('upgrade')) });
    await expect(store.set('4+2')).rejects.toThrow('upgrade');
    await expect(store.code().recode()).rejects.toThrow('upgrade');
    expect((await store.registry.refresh()).codes).toBeUndefined();
  });

  it('needs room on enough disks, and consent if it protects less', async () => {
    const store = await open();
    store.nodes[0]!.freeBytes = 0;
    await expect(store.set('4+2', { allowsLosses: true })).rejects.toMatchObject({ code: 'unfit_code' });
    await expect(store.set('3+1')).rejects.toMatchObject({ code: 'less_protection' });
    expect(await store.set('3+1', { isDryRun: true })).toHaveLength(1);
    expect((await store.code().status()).source).toBe('file');
    await store.set('3+1', { allowsLosses: true });
    expect((await store.code().status()).code).toEqual({ data: 3, parity: 1 });
  });

  it('keeps the disks that new and old objects need', async () => {
    const store = await changed();
    const drain = () => store.registry.change((set) => emptyMember(set, { id: 0, remove: true, shards: 4 }));
    await expect(drain()).rejects.toThrow('each object needs 6');
    await store.set('3+2');
    await expect(drain()).rejects.toThrow('the former code 4+2');
    await store.recode();
    await drain();
  });

  it('promises more only when no object has the former code', async () => {
    const store = await open();
    const mayFail = () =>
      contentTolerance({ members: store.registry.current, codes: [{ data: 3, parity: 3 }] }).node;
    await store.set('3+3');
    expect(mayFail()).toBe(2);
    await store.recode();
    expect(mayFail()).toBe(3);
  });
});

describe('recoding', () => {
  it('changes nothing that clients see, and keeps the old copies for the delay', async () => {
    const readKeyring = ring('a', { a: ['11'.repeat(32)] });
    const store = await open('2+2', {
      encryption: { readKeyring, atRest: true, rotates: false },
      compression: { algorithm: 'zstd' },
    });
    const { engine, state, nodes } = store;
    const customerKey = randomBytes(32);
    const firstPart = Buffer.alloc(5 * 1024 ** 2, content);
    await engine.updateBucketSettings({ bucket, authorize, change: () => ({ versioning: 'Enabled' }) });
    for (const key of ['hidden', 'hidden', 'a\0é']) await put(engine, key, content);
    await engine.deleteObject(named('hidden'));
    await put(engine, 'secret', content, { encryption: { type: 'customer', key: customerKey } });
    await put(engine, 'small', content.subarray(0, 10));
    await put(engine, 'empty', Buffer.alloc(0));
    for (const storageClass of ['OWN', 'STANDARD_IA'])
      await engine.putObject({
        ...named(storageClass),
        owner,
        metadata,
        storageClass,
        body: bodyOf(content),
      });
    const upload = await beginUpload(engine, 'parts');
    await upload.add(firstPart);
    await store.set('4+2');
    await upload.add(content);
    await upload.complete();
    const keys = ['hidden', 'a\0é', 'secret', 'small', 'OWN', 'STANDARD_IA', 'parts'];
    const rows = async () =>
      (await Promise.all(keys.map(store.rowsOf)))
        .flat()
        .map(({ value }) => ({ ...decodeVersion(value), contentId: 0 }));
    const before = { rows: await rows(), head: await engine.headObject(named('parts')) };
    const old = decodeVersion((await state.get('objects', currentKey(bucket, 'secret')))!);
    const observed = vi.fn(() => []);
    Object.defineProperty(store.context, 'observers', { get: observed });

    expect(await store.recode()).toMatchObject({ state: 'done', versions: 6, left: 0, problem: null });
    expect(observed).not.toHaveBeenCalled();
    expect((await Promise.all(keys.map(store.codes))).join(' ')).toBe(
      '4+2,4+2 4+2 4+2 inline 1+1 4+2 4+2,4+2',
    );
    expect({ rows: await rows(), head: await engine.headObject(named('parts')) }).toEqual(before);
    await engine.collectGarbage();
    expect(await state.exists('objects', old.contentId)).toBe(true);
    for (const node of nodes.slice(0, 2)) node.die();
    expect((await get(engine, 'parts')).equals(Buffer.concat([firstPart, content]))).toBe(true);
    const { body } = await engine.getObject({ ...named('secret'), customerKey });
    expect((await buffer(body)).equals(content)).toBe(true);
  });

  it('can be paused, and goes on from its checkpoint in another process', async () => {
    const store = await open();
    for (const key of 'abcde') await put(store.engine, key, content);
    await store.set('4+2');
    const { job } = store.code().recoder;
    const scan = store.state.scan.bind(store.state);
    const shortPages = vi
      .spyOn(store.state, 'scan')
      .mockImplementation((page) => scan({ ...page, limit: 2 }));
    await store.recode(2);
    shortPages.mockRestore();
    job.setPaused(true);
    expect(await store.turns()).toMatchObject({ state: 'paused', versions: 2, checked: 2 });
    await store.restart();
    expect(await store.turns(1)).toMatchObject({ state: 'running', versions: 5 });
    expect(await store.turns()).toMatchObject({ state: 'done', bytes: 5 * content.length });
  });

  it('moves no content into the metadata, although the limit for that has risen', async () => {
    const store = await open();
    const { data } = store.context;
    vi.spyOn(data, 'write').mockImplementationOnce((id, body) =>
      data.write(id, body, { avoidsInline: true }),
    );
    await put(store.engine, 'small', content.subarray(0, 10));
    await store.set('4+2');
    await store.recode();
    expect(await store.codes('small')).toBe('4+2');
  });

  it.each([
    { size: 'small', sizeBytes: 1000, objects: 80, atOnce: 64 },
    { size: 'large', sizeBytes: 200_000, objects: 12, atOnce: 8 },
  ])('copies $atOnce $size objects at once', async ({ sizeBytes, objects, atOnce }) => {
    const store = await open();
    for (let key = 0; key < objects; key++) await put(store.engine, String(key), randomBytes(sizeBytes));
    await store.set('4+2');
    const { data } = store.context;
    const write = data.write.bind(data);
    const held = Promise.withResolvers<undefined>();
    const writes = vi
      .spyOn(data, 'write')
      .mockImplementation((...args) => held.promise.then(() => write(...args)));
    const recoding = store.recode();
    await vi.waitUntil(() => writes.mock.calls.length >= atOnce, { timeout: 10_000 });
    const staged = await Array.fromAsync(stagedIds(store.context));
    held.resolve(undefined);
    expect(await recoding).toMatchObject({ state: 'done', versions: objects });
    expect(staged).toHaveLength(atOnce);
  });

  it('lets an overwrite win', async () => {
    const store = await changed();
    duringCopy(store, () => put(store.engine, 'old', Buffer.from('newer')));
    expect(await store.recode()).toMatchObject({ state: 'done', versions: 0 });
    expect(String(await get(store.engine, 'old'))).toBe('newer');
  });

  it('does not undo a transition', async () => {
    const store = await changed();
    const { key, value } = (await store.rowsOf('old'))[0]!;
    const moved = encodeVersion({ ...decodeVersion(value), storageClass: 'OWN' });
    duringCopy(store, async () => {
      await store.state.set('versions', key, moved);
      await store.state.set('objects', currentKey(bucket, 'old'), moved);
    });
    await store.recode();
    expect((await store.engine.headObject(named('old'))).storageClass).toBe('OWN');
  });

  it('never replaces an object by a copy that lacks a shard', async () => {
    const store = await changed();
    store.nodes[0]!.onStored = 'fail';
    expect((await store.recode())?.problem).toContain('not fully protected');
    expect(await store.codes('old')).toBe('2+2');
    store.nodes[0]!.resume();
    store.skip();
    expect(await store.turns()).toMatchObject({ state: 'done', versions: 1 });
  });

  it.each([
    [{ current: 'down' }, 'only 5 answer'],
    [{ freeBytes: 800 * 1024 ** 2 }, 'too little room'],
    [{ usage: async () => ({ usedBytes: 86e10, freeBytes: 14e10 }) }, 'too little room'],
  ])('waits for a disk with %o', async (fault, problem) => {
    const store = await changed();
    Object.assign(store.nodes[0]!, fault);
    const status = await store.recode();
    expect(status).toMatchObject({ state: 'waiting', versions: 0, left: 0 });
    expect(status?.problem).toContain(problem);
  });

  it('recodes small objects beside one for which the disks have no room', async () => {
    const store = await open();
    await put(store.engine, 'large', randomBytes(1024 ** 2));
    await put(store.engine, 'small', content);
    await store.set('4+2');
    const freeBytes = 15e10 + 100_000;
    const usage = { ...(await store.nodes[0]!.usage()), usedBytes: 1e12 - freeBytes, freeBytes };
    store.nodes[0]!.usage = async () => usage;
    expect(await store.recode()).toMatchObject({ versions: 1, left: 1 });
    expect([await store.codes('large'), await store.codes('small')]).toEqual(['2+2', '4+2']);
  });

  it('names an object that cannot be read, recodes the others, and is not done', async () => {
    const store = await open();
    await put(store.engine, 'lost', content);
    for (const node of store.nodes) node.shards.clear();
    await put(store.engine, 'whole', content);
    await store.set('4+2');
    const status = await store.recode();
    expect(status).toMatchObject({ state: 'waiting', versions: 1, left: 1 });
    expect(status?.problem).toContain('"bbb/lost"');
  });

  it('waits for an unfinished upload with old parts', async () => {
    const store = await open();
    const upload = await beginUpload(store.engine, 'parts');
    await upload.add(content);
    await store.set('4+2');
    expect(await store.recode()).toMatchObject({ state: 'waiting', left: 1 });
    await upload.complete();
    expect(await store.recode()).toMatchObject({ state: 'done', versions: 1 });
  });

  it('waits for a slow write that has not stored a shard yet', async () => {
    const store = await open();
    const [begun, sent] = [Promise.withResolvers<undefined>(), Promise.withResolvers<Buffer>()];
    async function* slowly(): AsyncGenerator<Uint8Array> {
      begun.resolve(undefined);
      yield await sent.promise;
    }
    const writing = store.context.data.write(randomBytes(32), slowly(), { sizeBytes: content.length });
    await begun.promise;
    await store.set('4+2');
    await store.code().recode();
    const status = await store.turns();
    sent.resolve(content);
    const { conditions } = await writing;
    expect(status?.state).toBe('waiting');
    await store.fence();
    await expect(store.state.batch({ conditions, operations: [] })).rejects.toThrow();
    store.skip();
    expect((await store.turns())?.state).toBe('done');
  });

  it('waits for a recall that has copied a part with the former code', async () => {
    const store = await open();
    const contentId = randomBytes(32);
    const { locator, sizeBytes } = await store.context.data.write(contentId, once(content), {});
    const staging = new Staging(store.context, { contentId, freesSpace: false });
    await staging.begin([putContent(contentId, { locator, sizeBytes })]);
    await store.set('4+2');
    expect((await store.recode())?.state).toBe('waiting');
    await staging.abandon();
    expect((await store.recode())?.state).toBe('done');
  });

  it('waits for the end of a migration', async () => {
    const store = await changed();
    Object.assign(store.context.migration, { source: { admit: async () => undefined } });
    await store.engine.updateBucketSettings({ bucket, authorize, change: () => ({ migration: '{}' }) });
    expect((await store.recode())?.problem).toContain('being migrated');
  });

  it('is not done while rows may be missing by damage', async () => {
    const store = await changed();
    Object.assign(store.state, { isChecked: async () => false });
    expect(await store.recode()).toMatchObject({ state: 'waiting', versions: 1 });
  });

  it('ends when another code is set, and then forgets no code', async () => {
    const store = await changed();
    const { version } = store.registry.current;
    await store.recode(1);
    await store.set('3+3');
    expect(await store.turns()).toBeNull();
    expect(await store.codes('old')).toBe('2+2');
    expect(finishRecoding(store.registry.current, version).codes?.former.map(codeText)).toEqual([
      '2+2',
      '4+2',
    ]);
  });
});

describe('a store that began in one folder', () => {
  async function withFiles(configured?: string) {
    const store = await open(configured);
    await formerFilesRow.write(store.state, {});
    return store;
  }

  it('gets the code of its disks again after a backup of that time was restored', async () => {
    const [restored, chosen] = [await withFiles('1+0'), await open('1+0')];
    for (const store of [restored, chosen]) await store.code().followGrowth();
    expect(await restored.code().status()).toMatchObject({
      code: { data: 4, parity: 2 },
      recode: { state: 'running' },
    });
    expect((await chosen.code().status()).code).toEqual({ data: 1, parity: 0 });
  });

  it('keeps its first disk until a backup is newer than the recode', async () => {
    const { state, recode } = await withFiles();
    const backUpAt = (createdMs: number) =>
      state.batch({ conditions: [], operations: recordBackup({ createdMs, index: 1 }, []) });
    expect(await needForFiles(state)).toContain('still has objects as files');
    expect(await recode()).toMatchObject({ state: 'done' });
    expect(await needForFiles(state)).toBeUndefined();
    await backUpAt(state.timeMs() - 60_000);
    expect(await needForFiles(state)).toContain('that the last backup needs');
    await backUpAt(state.timeMs());
    expect(await needForFiles(state)).toBeUndefined();
  });

  it("counts as without parity while objects may be MinIO's files", async () => {
    const { state, recode } = await withFiles();
    const row = decodeBucket((await state.get('buckets', bucketKey(bucket)))!);
    const settingPlaces = new Map([['migration', '{}']] as const);
    await state.set('buckets', bucketKey(bucket), encodeBucket({ ...row, settingPlaces }));
    expect(await recode()).toMatchObject({
      state: 'waiting',
      problem: expect.stringContaining('is being migrated') as unknown,
    });
    expect(await formerFilesRow.read(state)).toBeDefined();
  });
});

describe('with scheduled backups', () => {
  /** Returns a store with three objects to recode, and a first backup. Each further day makes one and collects garbage. */
  async function scheduled(limitBytes: number, table: object | undefined) {
    let nowMs = Date.now();
    const config = { ...(await loadConfig('cluster.toml')), backup: backupSchema.parse(table) };
    const store = await open('2+2', {
      ...garbageOptions(config, {} as never),
      keepForBackupBytes: async () => limitBytes,
      isSpaceScarce: async () => false,
      clock: () => nowMs,
    });
    const { state, engine } = store;
    state.timeMs = () => nowMs;
    const nextDay = async (): Promise<number> => {
      nowMs += 86_400_000;
      const { backups } = (await scheduleRow.read(state)) ?? noSchedule;
      const made = { location: 'l', host: 'h', name: 'n', versionId: undefined, isVerified: true };
      await scheduleRow.write(state, { ...noSchedule, backups: [...backups, { ...made, startedMs: nowMs }] });
      await state.batch({ conditions: [], operations: recordBackup({ createdMs: nowMs, index: 1 }, []) });
      await engine.collectGarbage();
      store.skip();
      return (await state.scan({ table: 'objects', prefix: deletedPrefix(), limit: 9 })).items.length;
    };
    for (const key of ['a', 'b', 'c']) await put(engine, key, content);
    await nextDay();
    await store.set('4+2');
    return { ...store, nextDay };
  }

  it.each([
    [{ path: 'p', keep: 3 }, [3, 3, 0]],
    [undefined, [0, 0, 0]],
  ])('old copies stay as long as %j retains a backup that names them', async (table, kept) => {
    const { engine, recode, nextDay } = await scheduled(Infinity, table);
    await recode();
    await engine.deleteObject(named('a'));
    expect([await nextDay(), await nextDay(), await nextDay()]).toEqual(kept);
  });

  it('the job waits while these copies fill the limit', async () => {
    const { recode, turns, nextDay } = await scheduled(2 * content.length, { path: 'p', keep: 2 });
    await recode();
    await nextDay();
    expect(await turns()).toMatchObject({
      versions: 2,
      problem: expect.stringContaining('[backup] keep') as unknown,
    });
    expect(await nextDay()).toBe(0);
    expect(await turns()).toMatchObject({ versions: 3 });
  });
});

describe('recoding beside undo', () => {
  it('gives the new code to what a window keeps, and to each copy', async () => {
    const store = await open();
    const { engine } = store;
    await engine.undo.enable();
    await put(engine, 'old', content);
    await engine.copyObject({ ...named('copy'), owner, source: named('old') });
    await store.set('4+2');
    await engine.copyObject({ ...named('later'), owner, source: named('old') });
    expect([await store.codes('copy'), await store.codes('later')]).toEqual(['2+2', '4+2']);
    const toMs = Date.now();
    await vi.waitUntil(() => Date.now() > toMs, { interval: 1 });
    await engine.deleteObject(named('old'));
    expect(await store.recode(12)).toMatchObject({ state: 'done', versions: 2 });
    await engine.undo.start({ bucket, toMs });
    await engine.undo.runNow();
    expect([await store.codes('old'), await store.codes('copy')]).toEqual(['4+2', '4+2']);
    expect((await get(engine, 'old')).equals(content)).toBe(true);
  });

  it('does not miss an object that is renamed while the pass reads', async () => {
    const store = await changed();
    const { engine, state } = store;
    await engine.undo.enable();
    await engine.undo.setWindow(bucket, 0);
    const scan = state.scan.bind(state);
    const spy = vi.spyOn(state, 'scan').mockImplementation(async (request) => {
      const page = await scan(request);
      if (request.table !== 'versions' || request.prefix.length > 0) return page;
      spy.mockRestore();
      await engine.renameObject({ ...named('new'), source: { key: 'old' }, authorizeBucket: authorize });
      // As in a longer pass, which has read the new key before the rename and reaches the old one after it.
      return { ...page, items: [] };
    });
    expect(await store.recode(12)).toMatchObject({ state: 'done' });
    expect(await store.codes('new')).toBe('4+2');
  });
});
