import { expect, test } from 'vitest';
import { findAllBroken, readRepository } from './repository.ts';

test('all links, paths and names of pages lead somewhere, and the table of contents has every page', () => {
  expect(findAllBroken(readRepository('.'))).toEqual([]);
});
