import { expect, test } from 'vitest';
import { Passwords } from './passwords.ts';

const cheap = new Passwords({ ln: 4, p: 1 });

test('a hash verifies its own password alone, whatever the cost of new hashes is', async () => {
  const hash = await cheap.hash('caf\u00e9 au lait');
  expect(hash).not.toBe(await cheap.hash('caf\u00e9 au lait'));
  expect(await new Passwords().verify('cafe\u0301 au lait', hash)).toBe(true);
  expect(await cheap.verify('cafe au lait', hash)).toBe(false);
});

test.each([undefined, '', '$argon2id$v=19$abc'])('no password fits the hash %s', async (hash) => {
  expect(await cheap.verify('', hash)).toBe(false);
});

test.each([7, 129])('a new password of %i characters is refused', async (length) => {
  await expect(cheap.hash('x'.repeat(length))).rejects.toThrow('8 to 128 characters');
});

test('calls beyond the queue are refused, and later ones are served', async () => {
  const results = await Promise.allSettled(Array.from({ length: 40 }, () => cheap.verify('x', undefined)));
  expect(results.filter(({ status }) => status === 'rejected')).toHaveLength(7);
  expect(results.at(-1)).toMatchObject({ reason: { code: 'Busy' } });
  expect(await cheap.verify('x', undefined)).toBe(false);
});

test('one client takes only a part of the queue', async () => {
  const flood = Array.from({ length: 40 }, (_, at) => cheap.verify('x', undefined, `2001:db8::${at}`));
  const results = await Promise.allSettled([...flood, cheap.verify('x', undefined, '192.0.2.1')]);
  expect(results.filter(({ status }) => status === 'fulfilled')).toHaveLength(9);
  expect(results.at(-1)).toMatchObject({ status: 'fulfilled' });
  expect(await cheap.verify('x', undefined, '2001:db8::1')).toBe(false);
});
