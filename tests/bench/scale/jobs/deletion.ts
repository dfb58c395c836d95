/** DeleteObjects, a pass of lifecycle rules and the collection of their garbage, on metadata without content. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import type { DataStore } from '../../../../backend/data_store.ts';
import { openEngine } from '../../../../backend/engine/engine.ts';
import { bucketKey, contentIdOfDeleted, deletedPrefix } from '../../../../backend/engine/rows/row_keys.ts';
import { encodeBucket } from '../../../../backend/engine/rows/bucket_row.ts';
import { encodeContent } from '../../../../backend/engine/rows/content_row.ts';
import { LocalState } from '../../../../backend/filesystem/local_state.ts';
import type { GlobalState } from '../../../../backend/state/global_state.ts';
import { encodeLifecycle, type LifecycleRule } from '../../../../backend/lifecycle/rules.ts';
import { QuotaObserver } from '../../../../backend/quotas/quota_observer.ts';
import { scanPages } from '../../../../backend/state/state_rows.ts';
import { quietLogger } from '../../../../base/testing/quiet_logger.ts';
import { countedState } from '../counted_state.ts';
import { cpuMsOf, type Figure, type JobBenchmark } from '../figures.ts';
import { fillLevel, objectName, sortedObjects } from '../sorted_objects.ts';

const bucket = 'scale';
const region = 'us-east-1';
const keysPerRequest = 1000;
const authorize = (): undefined => undefined;
/** Shares of the objects that the rules read and expire. A pass over all would take minutes in the largest store. */
const shares = { read: 0.1, expired: 0.02 };

export const benchmark: JobBenchmark = {
  needsOnlyMetadata: true,
  async measure({ objects, directory }) {
    const row = { id: new Uint8Array(16), name: bucket, owner: { id: 'bench', displayName: 'bench' } };
    await fillLevel(join(directory, 'state'), sortedObjects(row, objects));
    const local = await LocalState.open(join(directory, 'state'));
    await local.isChecked();
    const { state, counts } = countedState(local);
    let removed = 0;
    const data: DataStore = {
      write: () => assert.fail('no content is written'),
      read: () => assert.fail('no content is read'),
      remove: async () => (removed++, []),
      close: () => Promise.resolve(),
    };
    const engine = await openEngine({
      ...{
        type: 'filesystem',
        state,
        data,
        region,
        logger: quietLogger,
        gcDelayMs: 0,
        runsBackgroundJobs: false,
      },
      observers: [(ports) => new QuotaObserver(ports).observe],
    });
    const measured = async (work: () => Promise<unknown>): Promise<Omit<Figure, 'name'>> => {
      Object.assign(counts, { rowsRead: 0, writes: 0 });
      const cpuMs = await cpuMsOf(work);
      return { cpuMs, rowsRead: counts.rowsRead, note: `${counts.writes} writes` };
    };
    const deleteFrom = (first: number): Promise<unknown> =>
      engine.deleteObjects(
        Array.from({ length: keysPerRequest }, (_, at) => ({
          bucket,
          key: objectName(first + at),
          authorize,
        })),
      );
    try {
      await state.set(
        'buckets',
        bucketKey(bucket),
        encodeBucket({ ...row, region, createdMs: 0, public: false, settingPlaces: new Map() }),
      );
      await engine.updateBucketSettings({
        bucket,
        authorize,
        change: () => ({ lifecycle: encodeLifecycle(rulesFor(objects)) }),
      });
      // The first request compiles the code.
      await deleteFrom(objects - keysPerRequest);
      const request = await measured(() => deleteFrom(objects - 2 * keysPerRequest));
      assert.equal(await addContentRows(state), 2 * keysPerRequest);
      await engine.collectGarbage();
      const pass = await measured(async () => assert(await engine.runLifecycle()));
      await addContentRows(state);
      const collection = await measured(async () => assert(await engine.collectGarbage()));
      assert.deepEqual((await state.scan({ table: 'objects', prefix: deletedPrefix(), limit: 1 })).items, []);
      const expired = `for ${removed - 2 * keysPerRequest} objects`;
      return [
        { name: 'DeleteObjects of 1,000 keys', growth: 'flat', ...request },
        {
          name: 'lifecycle pass over a tenth of the versions',
          growth: 'linear',
          ...pass,
          note: `${pass.note} ${expired}`,
        },
        {
          name: 'garbage collection after it, without shards',
          growth: 'linear',
          ...collection,
          note: `${collection.note} ${expired}`,
        },
      ];
    } finally {
      await engine.close();
    }
  },
};

function rulesFor(objects: number): LifecycleRule[] {
  const digits = Math.floor(Math.log10(objects)) - 2;
  const prefixes = objects / 10 ** digits;
  return Array.from({ length: Math.round(shares.read * prefixes) }, (_, at) => {
    const prefix = objectName(at * 10 ** digits).slice(0, -digits);
    const expiration = at < Math.round(shares.expired * prefixes) ? { dateMs: 0 } : { days: 365 };
    return { id: prefix, enabled: true, filter: { form: 'filter', prefix }, expiration };
  });
}

/** Writes the content rows of all garbage, which `sortedObjects` lacks. Returns their number. */
async function addContentRows(state: GlobalState): Promise<number> {
  const value = encodeContent({
    sizeBytes: 1,
    locator: new Uint8Array(60),
    metadata: { system: {}, user: {} },
  });
  let count = 0;
  for await (const { items } of scanPages(state, {
    table: 'objects',
    prefix: deletedPrefix(),
    limit: 5000,
  })) {
    const ids = items.flatMap(({ key }) => contentIdOfDeleted(key) ?? []);
    await state.batch({
      conditions: [],
      operations: ids.map((key) => ({ type: 'put', table: 'objects', key, value })),
    });
    count += ids.length;
  }
  return count;
}
