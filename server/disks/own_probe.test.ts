import { beforeEach, expect, test, vi } from 'vitest';
import { endIfCovered } from '../../base/files/covered_folder.ts';
import type { DataDirectory } from './directories.ts';
import { ownProbe } from './own_probe.ts';
import { probe } from './probe.ts';

vi.mock('./probe.ts');
vi.mock('../../base/files/covered_folder.ts');
beforeEach(() => void vi.resetAllMocks());

const volumes = { own: '7:2', foreign: '8:2' };
const directory: DataDirectory = { role: 'node', id: 0, host: 'a', path: '/mnt/a', requiresMark: true };

/** Returns a function that probes the directory while this volume is at its path. */
function probing() {
  let isForeign = false;
  const look = ownProbe({
    stranger: async () => (isForeign ? { isForeign, text: 'another store' } : undefined),
    isEssential: () => false,
  });
  return (volume: 'own' | 'foreign', write: boolean) => {
    isForeign = volume === 'foreign';
    vi.mocked(probe).mockResolvedValue({ volume: volumes[volume] });
    return look(directory, { write });
  };
}

test('a store that a pulled disk uncovers is never taken for the one that the process has used', async () => {
  const look = probing();
  await look('own', true);
  await look('foreign', false);
  expect(await look('foreign', true)).toMatchObject({ state: 'failing' });
  await look('foreign', false);
  expect(await look('own', true)).toEqual({ volume: volumes.own });
  expect(vi.mocked(endIfCovered).mock.calls).toEqual([['/mnt/a', 7]]);
});

test("another store's mark is not written to", async () => {
  expect(await probing()('foreign', true)).toMatchObject({ state: 'failing' });
  expect(probe).not.toHaveBeenCalled();
  expect(endIfCovered).not.toHaveBeenCalled();
});
