import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { UnavailableError, UnknownOutcomeError } from '../../s3db/errors.ts';
import type { Engine } from '../engine/engine.ts';
import { compareKeys } from './source.ts';
import { bucket, inBucket, listKeys, listVersions, openStores, put, read, write } from './testing/stores.ts';

const keys = ['a', 'a-', 'a/', 'a/b', 'a/c/d', 'a0', 'b/1', 'b/2', 'c +%', 'd/1', '\uff5e', '😀'].sort(
  compareKeys,
);
const step = fc.record({
  action: fc.constantFrom('put', 'put', 'create', 'copy', 'delete', 'remove', 'read', 'list', 'list'),
  key: fc.constantFrom(...keys),
  number: fc.nat(1000),
  prefix: fc.constantFrom('', '', '', 'a', 'a/'),
  delimiter: fc.constantFrom('', '/'),
});
type Step = typeof step extends fc.Arbitrary<infer Value> ? Value : never;

/** What clients must see, wherever the versions are. A version without content is a delete marker. */
class Model {
  readonly #histories = new Map<string, { versionId: string; content: string | undefined }[]>();

  async apply(engine: Engine, step: Step): Promise<void> {
    const { action, key, number } = step;
    const history = this.#histories.get(key) ?? [];
    const current = history[0]?.content;
    const content = `${key} ${number}`;
    const chosen = history[number % history.length];
    if (action === 'list') await this.checkListings(engine, step);
    else if (action === 'put') this.#add(key, await put(engine, key, { content }), content);
    else if (action === 'create') {
      const creating = put(engine, key, { content, preconditions: { ifNoneMatch: ['*'] } });
      if (current === undefined) this.#add(key, await creating, content);
      else await refused(creating, 'PreconditionFailed');
    } else if (action === 'delete') {
      const deleted = await engine.deleteObject({ ...inBucket, key });
      if (deleted.deleteMarker === true) this.#add(key, deleted, undefined);
      else this.#histories.delete(key);
    } else if (action === 'remove' && chosen !== undefined) {
      const request = { ...inBucket, key, versionId: chosen.versionId };
      const outcomes = await engine.deleteObjects([request, request]);
      for (const outcome of outcomes) if (outcome.status === 'rejected') throw outcome.reason;
      history.splice(history.indexOf(chosen), 1);
    } else if (current === undefined) await refused(read(engine, key), 'NoSuchKey');
    else if (action === 'copy') {
      const to = keys[number % keys.length]!;
      this.#add(to, await engine.copyObject({ ...write, key: to, source: { ...inBucket, key } }), current);
    } else expect(await read(engine, key)).toBe(current);
  }

  async checkListings(
    engine: Engine,
    { prefix, delimiter, number }: Omit<Step, 'action' | 'key'>,
  ): Promise<void> {
    const paging = { prefix, delimiter, maxKeys: 1 + (number % 7) };
    const folderOf = (key: string): string =>
      delimiter === '' ? '' : key.slice(0, key.indexOf(delimiter, prefix.length) + 1);
    const fold = (all: string[]): { keys: string[]; prefixes: string[] } => ({
      keys: all.filter((key) => folderOf(key) === ''),
      prefixes: [...new Set(all.map(folderOf))].filter((folder) => folder !== ''),
    });
    const used = keys.filter((key) => key.startsWith(prefix) && this.#histories.get(key)?.[0] !== undefined);
    expect(await listKeys(engine, paging)).toEqual(
      fold(used.filter((key) => this.#histories.get(key)![0]!.content !== undefined)),
    );
    expect(await listVersions(engine, paging)).toMatchObject({
      prefixes: fold(used).prefixes,
      versions: fold(used).keys.flatMap((key) =>
        this.#histories.get(key)!.map(({ versionId, content }, at) => ({
          key,
          versionId,
          isLatest: at === 0,
          deleteMarker: content === undefined,
        })),
      ),
    });
  }

  async checkContents(engine: Engine): Promise<void> {
    for (const [key, history] of this.#histories) {
      for (const { versionId, content } of history)
        if (content !== undefined) expect(await read(engine, key, versionId)).toBe(content);
    }
  }

  #add(
    key: string,
    { versionId = 'null' }: { readonly versionId?: string },
    content: string | undefined,
  ): void {
    const others = (this.#histories.get(key) ?? []).filter((version) => version.versionId !== versionId);
    this.#histories.set(key, [{ versionId, content }, ...others]);
  }
}

async function refused(request: Promise<unknown>, code: string): Promise<void> {
  await request.then(
    () => expect.unreachable(`expected ${code}`),
    (error: unknown) => {
      if ((error as { code?: string }).code !== code) throw error;
    },
  );
}

const seeds = Array.from({ length: 9 }, (_, seed) => seed);

test.each(seeds)('clients see one history through outages and restarts (seed %i)', async (seed) => {
  const versioning = [undefined, 'Enabled', 'Suspended'][seed % 3];
  const { source, here, fixture, remotes, worker, another, start, run, verify } = await openStores();
  const steps = await fc.sample(fc.noBias(step), { seed, numRuns: 100 });
  const model = new Model();
  for (const [at, one] of steps.slice(0, 60).entries()) {
    if (at === 15 && versioning !== undefined)
      await source.updateBucketSettings({ ...inBucket, change: () => ({ versioning: 'Enabled' }) });
    await model.apply(source, one);
  }
  await start({ settings: new Map(versioning === undefined ? [] : [['versioning', versioning]]) });

  let isDown = false;
  remotes.intercept = (_, apply) => (isDown ? Promise.reject(new Error('down')) : apply());
  // Only the worker writes checkpoints. Every third one is lost, or its answer.
  let checkpoints = seed;
  fixture.state.onBatch = async ({ operations }, apply) => {
    if (
      !operations.some(({ key }) => Buffer.from(key).includes('migration:bucket:')) ||
      ++checkpoints % 3 > 0
    )
      return apply();
    if (checkpoints % 2 === 0) throw new UnavailableError('no leader');
    await apply();
    throw new UnknownOutcomeError('no answer');
  };
  let background = await another();
  for (const [at, one] of steps.slice(60).entries()) {
    if (at > seed && at % 4 === 0) {
      await background.close();
      background = await another();
      background.start();
    }
    isDown = one.number % 5 === 0;
    await model.apply(here, one).catch((error: unknown) => {
      if (!isDown || (error as { code?: string }).code !== 'ServiceUnavailable') throw error;
    });
  }
  await background.close();
  isDown = false;
  fixture.state.onBatch = (_, apply) => apply();

  // A version whose every attempt met an outage is left to the first verification.
  if ((await run())?.problems !== 0) await verify();
  expect(await verify()).toMatchObject({ state: 'verified' });
  await worker.control.finish(bucket);
  await run();
  isDown = true;
  await model.checkListings(here, { prefix: '', delimiter: '', number: 6 });
  await model.checkContents(here);
});
