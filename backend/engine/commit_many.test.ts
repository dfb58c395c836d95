import * as fc from 'fast-check';
import { afterEach, expect, it } from 'vitest';
import { isEssential, maxRowLocks, type Batch, type Operation } from '../../s3db/database.ts';
import { StorageFullError, UnknownOutcomeError } from '../../s3db/errors.ts';
import { alice, anyone, keysOf, put, region } from '../../tests/contract/requests.ts';
import type { BucketSetting, DeleteObjectRequest } from '../backend.ts';
import { BackendError } from '../errors.ts';
import { QuotaObserver } from '../quotas/quota_observer.ts';
import { readUsage } from '../state/read_usage.ts';
import { bucketKey } from './rows/row_keys.ts';
import { decodeBucket } from './rows/bucket_row.ts';
import type { EngineOptions } from './engine.ts';
import { rowName } from './pending_rows.ts';
import { openFixture, type Fixture } from './testing/fixture.ts';

const bucket = 'many';
const versioned = [['versioning', 'Enabled']] as const;
let fixture: Fixture;
afterEach(() => fixture.close());

async function open(
  settings: readonly (readonly [BucketSetting, string])[],
  options: Partial<EngineOptions> = {},
): Promise<void> {
  fixture = await openFixture({ runsBackgroundJobs: false, ...options });
  await fixture.engine.createBucket({ bucket, owner: alice, region, settings: new Map(settings) });
}

const keys = (count: number): string[] => Array.from({ length: count }, (_, at) => `k${at}`);
const fill = (all: readonly string[]) =>
  Promise.all(all.map((key) => put(fixture.engine, { bucket, key }, 'x')));

type Wanted = Partial<DeleteObjectRequest> & { readonly key: string };
const requestOf = (wanted: Wanted): DeleteObjectRequest => ({ bucket, authorize: anyone, ...wanted });

/** Returns `ok` or the error's code for each deletion. */
async function remove(all: readonly (string | Wanted)[]): Promise<string[]> {
  const outcomes = await fixture.engine.deleteObjects(
    all.map((one) => requestOf(typeof one === 'string' ? { key: one } : one)),
  );
  return outcomes.map((outcome) =>
    outcome.status === 'fulfilled' ? 'ok' : (outcome.reason as BackendError).code,
  );
}

function recordBatches(): Batch[] {
  const batches: Batch[] = [];
  fixture.state.onBatch = (batch, apply) => (batches.push(batch), apply());
  return batches;
}

/** Runs `change` before each of the next batches, other than its own. */
function overtake(times: number, change: () => Promise<unknown>): void {
  let left = times;
  let isChanging = false;
  fixture.state.onBatch = async (_batch, apply) => {
    if (!isChanging && left-- > 0) {
      isChanging = true;
      await change();
      isChanging = false;
    }
    await apply();
  };
}

it('deletes many keys in a few batches, which lock no whole table and count the usage', async () => {
  await open([], { observers: [(ports) => new QuotaObserver(ports).observe] });
  await fill([...keys(300), 'stays']);
  const batches = recordBatches();
  expect(new Set(await remove(keys(300)))).toEqual(new Set(['ok']));
  expect(batches).toHaveLength(3);
  for (const { conditions, operations } of batches) {
    const rows = [...conditions.filter((one) => 'key' in one), ...operations].filter(
      ({ table }) => table === 'objects',
    );
    expect(new Set(rows.map(rowName)).size).toBeLessThanOrEqual(maxRowLocks);
  }
  expect(await keysOf(fixture.engine, bucket)).toEqual(['stays']);
  const row = decodeBucket((await fixture.state.get('buckets', bucketKey(bucket)))!);
  expect(await readUsage(fixture.state, row)).toMatchObject({ bytes: 1, versions: 1 });
});

it('keeps each batch small also if the rows of observers are large', async () => {
  const large = { type: 'put', table: 'state', value: new Uint8Array(400_000) } as const;
  await open(versioned, {
    observers: [
      () =>
        ({ key }) => ({ operations: [{ ...large, key: Buffer.from(`notify:queue:${key}`) }] }),
    ],
  });
  const batches = recordBatches();
  expect(new Set(await remove(keys(22)))).toEqual(new Set(['ok']));
  expect(batches).toHaveLength(11);
});

it.each(['newest', 'oldest'])('deletes the versions of one key together, the %s first', async (first) => {
  await open(versioned);
  const ids: string[] = [];
  while (ids.length < 300) {
    const markers = await fixture.engine.deleteObjects(
      Array.from({ length: 100 }, () => requestOf({ key: 'k' })),
    );
    ids.push(...markers.map((marker) => (marker.status === 'fulfilled' ? marker.value.versionId! : '')));
    if (ids.length === 100) await fill(['k']);
  }
  const batches = recordBatches();
  await remove((first === 'newest' ? ids.reverse() : ids).map((versionId) => ({ key: 'k', versionId })));
  expect(batches.length).toBeLessThanOrEqual(3);
  expect(await keysOf(fixture.engine, bucket)).toEqual(['k']);
  expect(
    (await fixture.state.scan({ table: 'versions', prefix: new Uint8Array(), limit: 9 })).items,
  ).toHaveLength(1);
});

it.each(['Enabled', 'Suspended'])(
  'gives the results and rows of single deletions, with versioning %s',
  async (versioning) => {
    const clock = (): number => 2_000_000_000_000;
    await open([], {
      clock,
      observers: [
        () => (change) => ({
          operations: [
            {
              type: 'put',
              table: 'state',
              key: Buffer.from(`notify:queue:${change.key}/${change.event}`),
              value: Buffer.from(`${change.atMs}`),
            },
          ],
        }),
      ],
    });
    const { state } = fixture;
    const ids = ['null'];
    for (const tag of ['null', 'a', 'b', 'c']) {
      for (const key of ['a', 'b']) {
        const { versionId } = await put(fixture.engine, { bucket, key }, tag, {
          tags: new Map([['t', tag]]),
        });
        if (key === 'a' && versionId !== undefined) ids.push(versionId);
      }
      const next = tag === 'c' ? versioning : 'Enabled';
      await fixture.engine.updateBucketSettings({
        bucket,
        authorize: anyone,
        change: () => ({ versioning: next }),
      });
    }
    const engine = await fixture.another({ randomBytes: (length) => new Uint8Array(length) });
    const dump = async (): Promise<Operation[]> => {
      const pages = (['objects', 'versions', 'state'] as const).map(async (table) => {
        const { items } = await state.scan({ table, prefix: new Uint8Array(), limit: 999 });
        return items.map(({ key, value }) => ({ type: 'put', table, key, value }) as const);
      });
      return (await Promise.all(pages)).flat().filter(({ key }) => !Buffer.from(key).includes('time'));
    };
    const start = await dump();
    const after = async (run: () => Promise<unknown>): Promise<unknown> => {
      const removals = (await dump()).map(({ table, key }) => ({ type: 'delete', table, key }) as const);
      await state.batch({ conditions: [], operations: [...removals, ...start] });
      return [await run(), await dump()];
    };
    const notB: DeleteObjectRequest['authorize'] = (_, object) => {
      if (object?.tags?.get('t') === 'b') throw new BackendError('AccessDenied', 'not this version');
    };
    const wanted = fc.record(
      {
        key: fc.constantFrom('a', 'a', 'a', 'b', 'missing'),
        versionId: fc.constantFrom(...ids),
        authorize: fc.constant(notB),
        preconditions: fc.constantFrom({ sizeBytes: 1 }, { sizeBytes: 4 }),
      },
      { requiredKeys: ['key'] },
    );
    const property = fc.property(
      fc.array(wanted, { minLength: 2, maxLength: 12, size: 'max' }),
      async (all) => {
        const single = await after(async () => {
          const outcomes = [];
          for (const one of all)
            outcomes.push(...(await Promise.allSettled([engine.deleteObject(requestOf(one))])));
          return outcomes;
        });
        expect(await after(() => engine.deleteObjects(all.map(requestOf)))).toEqual(single);
      },
    );
    await fc.assert(property, { numRuns: 15 });
  },
);

it('leaves a version that is locked after it was read, and makes it current in place of those above it', async () => {
  await open([...versioned, ['object-lock', '{}']]);
  const versions: Wanted[] = [];
  for (let i = 0; i < 4; i++) versions.unshift({ key: 'k', versionId: (await fill(['k']))[0]!.versionId! });
  overtake(1, () => fixture.engine.updateObject({ ...requestOf(versions[1]!), legalHold: true }));
  expect(await remove(versions)).toEqual(['ok', 'AccessDenied', 'ok', 'ok']);
  const head = await fixture.engine.headObject({ bucket, key: 'k', authorize: anyone });
  expect(head.versionId).toBe(versions[1]!.versionId);
});

it('deletes the other keys while one keeps changing', async () => {
  await open([]);
  await fill(keys(16));
  let changes = 0;
  overtake(Infinity, () => put(fixture.engine, { bucket, key: 'k5' }, changes++ < 6 ? 'y' : 'longer'));
  const outcomes = await remove(keys(16).map((key) => ({ key, preconditions: { sizeBytes: 1 } })));
  expect(outcomes).toEqual(keys(16).map((key) => (key === 'k5' ? 'PreconditionFailed' : 'ok')));
  expect(await keysOf(fixture.engine, bucket)).toEqual(['k5']);
});

it('loses no update of an observer whose row all changes share', async () => {
  const counter = { table: 'state', key: Buffer.from('usage:counter') } as const;
  await open(versioned, {
    observers: [
      ({ state }) =>
        async () => {
          const equals = (await state.get(counter.table, counter.key))!;
          return {
            conditions: [{ ...counter, equals }],
            operations: [{ type: 'put', ...counter, value: Buffer.of(equals[0]! + 1) }],
          };
        },
    ],
  });
  await fixture.state.set(counter.table, counter.key, Buffer.of(0));
  await remove([...keys(9), 'k0']);
  expect([...(await fixture.state.get(counter.table, counter.key))!]).toEqual([10]);
});

it('repeats no batch whose outcome is unknown, and says so for the results that depend on it', async () => {
  await open([]);
  await fill(['a', 'b']);
  let batches = 0;
  fixture.state.onBatch = () => (batches++, Promise.reject(new UnknownOutcomeError('no answer')));
  const unknown = 'ServiceUnavailable';
  expect(await remove(['a', 'missing', 'b', 'a'])).toEqual([unknown, 'ok', unknown, unknown]);
  expect(batches).toBe(1);
});

it('lets a nearly full database take what frees space, and nothing along with it', async () => {
  await open(versioned);
  await fill(['a', 'b']);
  fixture.state.onBatch = (batch, apply) =>
    isEssential(batch) ? apply() : Promise.reject(new StorageFullError('nearly full'));
  expect(await remove(['missing', 'a', 'a', 'b'])).toEqual([
    'ServiceUnavailable',
    'ok',
    'ServiceUnavailable',
    'ok',
  ]);
  expect(await keysOf(fixture.engine, bucket)).toEqual([]);
});
