import { expect, test } from 'vitest';
import type { NoStanding, Standing } from './exchange.ts';
import { meet } from './meeting.ts';

const empty: Standing = { disks: 'unused' };
const fresh: Standing = { disks: 'unused', secrets: 'S' };
const running: Standing = { disks: 'used', secrets: 'S' };
const silent = { problem: "doesn't answer" };
const differing = { differs: 'password' };

/** Runs one round on the host `self` of a, b, c and d. */
function round(self: string, all: readonly (Standing | NoStanding)[]) {
  const hosts = ['a', 'b', 'c', 'd'];
  const of = (host: string): Standing | NoStanding => all[hosts.indexOf(host)] ?? silent;
  const own = of(self) as Standing;
  return meet({ own, self, hosts, ask: async (host) => of(host), limitMs: 0, say: () => undefined });
}

test('only the first host founds, and only if all others have answered that they are empty', async () => {
  const kinds = [
    empty,
    fresh,
    running,
    silent,
    differing,
    { disks: 'used' },
    { disks: 'unknown' },
    { disks: 'storing' },
  ] as const;
  const founding = [];
  for (const self of ['a', 'b']) {
    for (const three of kinds.flatMap((x) => kinds.flatMap((y) => kinds.map((z) => [x, y, z])))) {
      const all = three.toSpliced(self === 'a' ? 0 : 1, 0, empty);
      const [result] = await Promise.allSettled([round(self, all)]);
      if (result.status === 'fulfilled' && result.value.secrets === undefined) founding.push({ self, all });
    }
  }
  expect(founding).toEqual([{ self: 'a', all: [empty, empty, empty, empty] }]);
});

test('an empty host needs one running host to rejoin, and founds no database then', async () => {
  expect(await round('a', [empty, silent, differing, running])).toEqual({ secrets: 'S', isNew: false });
  expect(await round('a', [empty, fresh, fresh, running])).toEqual({ secrets: 'S', isNew: false });
});

test('a store counts as new only if all hosts say so', async () => {
  expect(await round('a', [empty, empty, fresh, empty])).toEqual({ secrets: 'S', isNew: true });
  await expect(round('b', [fresh, empty, fresh, silent])).rejects.toThrow("d doesn't answer");
});

test('the host that differs from most gives up, and the others wait for it', async () => {
  await expect(round('d', [differing, differing, silent, empty])).rejects.toMatchObject({ kind: 'config' });
  await expect(round('a', [empty, empty, empty, differing])).rejects.toMatchObject({ kind: 'unavailable' });
});

test('refuses the secrets of two clusters', async () => {
  await expect(round('a', [empty, running, { ...running, secrets: 'T' }])).rejects.toThrow(
    'different clusters',
  );
});
