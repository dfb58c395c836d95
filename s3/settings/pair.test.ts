import { describe, expect, expectTypeOf, it } from 'vitest';
import type { Bucket, BucketSetting } from '../../backend/backend.ts';
import type { BucketRow } from '../../backend/engine/rows/bucket_row.ts';
import type { Quota } from '../../backend/quotas/quota.ts';
import type { RateLimit } from '../../backend/rate_limits/rows.ts';
import type { BucketKeyStart } from '../../backend/state/keys.ts';
import type { documentSetting } from './operations.ts';
import type { LocalSetting, ServedSetting, Shared } from './setting.ts';
import type { DecidedForPairs } from './stored_fields.ts';
import { settingTable } from './table.ts';

type Row = (typeof settingTable)[BucketSetting];
type Document = Parameters<typeof documentSetting>[0];

describe('the decision about paired sites', () => {
  it('is needed by every kind of setting', () => {
    expectTypeOf<keyof typeof settingTable>().toEqualTypeOf<BucketSetting>();
    expectTypeOf<undefined>().not.toExtend<Row>();
    expectTypeOf<Omit<ServedSetting, 'pair'>>().not.toExtend<Row>();
    expectTypeOf<Omit<LocalSetting, 'pair'>>().not.toExtend<Row>();
    expectTypeOf<Omit<Document, 'pair'>>().not.toExtend<Document>();
    expectTypeOf<{ protects: true; rank: 8 }>().not.toExtend<Shared>();
  });

  it('is needed by every stored field and row of a bucket', () => {
    expectTypeOf<
      keyof (Bucket & BucketRow & Quota & RateLimit) | BucketKeyStart
    >().toEqualTypeOf<DecidedForPairs>();
  });

  it('is that of earlier releases, with which this one pairs', () => {
    const all = Object.values(settingTable);
    const own = all.filter(({ pair }) => 'skipped' in pair).map(({ name }) => name);
    expect(own.sort()).toEqual(['migration', 'replication', 'site', 'unversioned', 'versioning', 'watch']);
    expect(all.flatMap(({ name, pair }) => ('rank' in pair ? `${pair.rank} ${name}` : [])).sort()).toEqual([
      '1 policy',
      '2 acl',
      '3 public-access-block',
      '4 ownership',
      '5 encryption',
      '6 object-lock',
      '7 lifecycle',
    ]);
  });

  it.each([
    ['acl', '[1,2]', '[2,3]', '[2]'],
    ['lifecycle', '[1]', '[2]', undefined],
    ['lifecycle', undefined, '[2]', undefined],
    ['public-access-block', 'IgnorePublicAcls', 'BlockPublicAcls', 'BlockPublicAcls IgnorePublicAcls'],
    ['ownership', 'BucketOwnerEnforced', undefined, 'BucketOwnerEnforced'],
    ['ownership', undefined, 'ObjectWriter', undefined],
    ['encryption', 'old', undefined, 'old'],
    ['object-lock', 'old', 'new', 'new'],
  ] as const)('merges %s %s and %s', (name, earlier, later, merged) => {
    const { pair } = settingTable[name];
    expect('stricter' in pair && pair.stricter(earlier, later)).toBe(merged);
  });
});
