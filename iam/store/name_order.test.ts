import { createHash } from 'node:crypto';
import { expect, test } from 'vitest';
import { scanByName } from './name_order.ts';
import type { Rows } from './rows.ts';

const rank = (name: string): string => `${name.toLowerCase()} ${name}`;

function nameOf(seed: string): string {
  const [length = 0, ...bytes] = createHash('sha256').update(seed).digest();
  return bytes
    .slice(0, 1 + (length % 4))
    .map((byte) => 'aAbBzZ_@-1'.charAt(byte % 10))
    .join('');
}

test.each([1, 2, 7])('continues after any name in any case, with pages of %i rows', async (size) => {
  const names = [...new Set(Array.from({ length: 120 }, (_, at) => nameOf(`${size} ${at}`)))].sort();
  const page: Rows['page'] = async (prefix, { after = '' }) => {
    const rest = names.filter((name, at) => String(at % 2) === prefix && name > after);
    const items = rest.slice(0, size).map((name) => ({ name, value: new Uint8Array() }));
    return { items, next: rest.length > size ? items.at(-1)?.name : undefined };
  };
  const sorted = names.toSorted((a, b) => (rank(a) < rank(b) ? -1 : 1));
  for (const after of ['', 'aé', 'b b', '[', '~', ...names, ...names.slice(0, 30).map(nameOf)]) {
    const listed = await Array.fromAsync(
      scanByName({ page }, { prefixes: ['0', '1'], after }),
      ({ name }) => name,
    );
    expect(listed.join(), after).toBe(sorted.filter((name) => rank(name) > rank(after)).join());
  }
});
