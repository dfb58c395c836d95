import { expect, it } from 'vitest';
import { MemoryState } from '../../backend/testing/memory_state.ts';
import { encodeReport } from './rows.ts';
import { formatGate } from './format_gate.ts';

it('refuses the new format until each older gateway is upgraded or gone', async () => {
  const state = new MemoryState();
  const report = (name: string, more = {}) => {
    const row = encodeReport({
      name,
      adminUrl: '',
      servesS3: true,
      atMs: 0,
      jobs: [],
      eventTargets: [],
      ...more,
    });
    return state.set('state', row.key, row.value);
  };
  await report('a:1', { format: 3 });
  await report('b:1');
  const check = formatGate(state, () => 600_000);
  await expect(check(3)).rejects.toThrow('An older version runs on b:1.');
  await expect(formatGate(state, () => 900_000)(3)).resolves.toBeUndefined();
  await report('b:1', { format: 3 });
  await expect(check(3)).resolves.toBeUndefined();
  // That one version has passed says nothing about a later one.
  await report('a:1', { format: 5 });
  await expect(check(5)).rejects.toThrow('An older version runs on b:1.');
  await expect(check(3)).resolves.toBeUndefined();
  await report('b:1', { format: 5 });
  await expect(check(5)).resolves.toBeUndefined();
});
