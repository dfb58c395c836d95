import { expect, test } from 'vitest';
import { encodeLifecycle } from '../../backend/lifecycle/rules.ts';
import { bucket, openStores } from '../../backend/migration/testing/stores.ts';
import { dialects } from '../../base/dialect/dialect.ts';
import { createHarness } from '../../s3/testing/harness.ts';
import { openStore } from './testing/store.ts';

const lifecycle = encodeLifecycle([
  { id: 'theirs', enabled: true, filter: { form: 'filter' }, expiration: { days: 7 } },
]);

test.each(['aws', 'minio'] as const)(
  "only pruning deletes a migration's held rules in the dialect %s",
  async (name) => {
    const dialect = () => dialects[name];
    const { here, worker, start } = await openStores({}, { dialect });
    await start({ lifecycle });
    const store = await openStore();
    const caller = { ...store.caller, s3: createHarness({ backend: here, dialect }).app };
    const apply = async (options: { prune: boolean; isDryRun?: boolean }) => {
      const { changes } = await store.apply(`[buckets.${bucket}]`, { caller, ...options });
      return [changes.map(({ action }) => action), (await worker.control.status(bucket))?.lifecycle];
    };
    expect(await apply({ prune: false })).toEqual([[], lifecycle]);
    expect(await apply({ prune: true, isDryRun: true })).toEqual([['delete'], lifecycle]);
    expect(await apply({ prune: true })).toEqual([['delete'], undefined]);
    expect(await apply({ prune: true })).toEqual([[], undefined]);
  },
);
