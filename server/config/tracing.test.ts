import { expect, it } from 'vitest';
import { tracingSchema } from './tracing.ts';

it('is off by default', () => {
  expect(tracingSchema.parse(undefined)).toEqual({ endpoint: '', sample_ratio: 0.01 });
});

it.each([
  [{ endpoint: 'localhost:4318' }, 'endpoint'],
  [{ endpoint: 'http://user:password@localhost:4318' }, 'endpoint'],
  [{ sample_ratio: 10 }, 'sample_ratio'],
  [{ authorization: 'Bearer a\n' }, 'authorization'],
])('refuses %j', (table, key) => {
  expect(tracingSchema.safeParse(table).error?.issues.map(({ path }) => path)).toEqual([[key]]);
});
