import { expect, test } from 'vitest';
import { putText, setVersioning, standInBucket } from '../../../s3/testing/stand_in_bucket.ts';
import type { TierRow } from '../rows/tier_rows.ts';
import { MarkObject } from './mark_object.ts';
import { deleteTierObject } from './tier_objects.ts';

const tier = { name: 'COLD', prefix: 'p/', createdMs: 1 } as TierRow;

test.each([
  ['garage', [undefined]],
  ['seaweedfs', [undefined, 'Enabled', 'Suspended', 'Enabled']],
] as const)(
  'in %s, pruning keeps the newest mark, and a deletion takes only its object',
  async (kind, states) => {
    const bucket = await standInBucket(kind);
    const object = new MarkObject(bucket, tier, undefined);
    for (const [term, versioning] of states.entries()) {
      if (versioning !== undefined) await setVersioning(bucket, versioning);
      const mark = { term, count: 2, token: 'a'.repeat(32) };
      const earlierId = await object.write({ ...mark, count: 1 });
      for (const id of [earlierId, await object.write(mark)]) await object.prune(id ?? 'null');
      expect(await object.read()).toEqual(mark);

      for (const key of ['p/1', 'p/1', 'p/10']) await putText(bucket, key, key);
      await deleteTierObject(bucket, { key: 'p/1', sizeBytes: 3 });
      await expect(bucket.head({ key: 'p/1' })).rejects.toMatchObject({ status: 404 });
      expect(await bucket.head({ key: 'p/10' })).toMatchObject({ sizeBytes: 4 });
    }
  },
);
