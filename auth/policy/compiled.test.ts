import { expect, it } from 'vitest';
import { compiledDocument } from './compiled.ts';

const trusting = (id: number, values: readonly number[]): string =>
  JSON.stringify({
    Id: String(id),
    Statement: {
      Effect: 'Allow',
      Principal: '*',
      Action: 'sts:AssumeRole',
      Condition: { NumericEquals: { 'sts:DurationSeconds': values } },
    },
  });

it('keeps thousands of small documents', () => {
  const first = compiledDocument(trusting(0, [1]), 'trust');
  for (let id = 1; id <= 2100; id++) compiledDocument(trusting(id, [1]), 'trust');
  expect(compiledDocument(trusting(0, [1]), 'trust')).toBe(first);
});

it('keeps far fewer documents with many values', () => {
  const values = Array.from({ length: 1000 }, () => 1);
  const first = compiledDocument(trusting(0, values), 'trust');
  for (let id = 1; id <= 200; id++) compiledDocument(trusting(id, values), 'trust');
  expect(compiledDocument(trusting(0, values), 'trust')).not.toBe(first);
});
