import { expect, test } from 'vitest';
import type { NoStanding, Standing } from './exchange.ts';
import { meet, whyNotNew } from './meeting.ts';

const empty: Standing = { disks: 'unused' };
const fresh: Standing = { disks: 'unused', secrets: 'S' };
const running: Standing = { disks: 'used', secrets: 'S' };
const silent = { problem: "doesn't answer" };
const differing = { differs: 'password' };

/** Runs one round on the host `self` of a, b, c and d. */
function round(self: string, all: readonly (Standing | NoStanding)[], isAdmitted = true) {
  const hosts = ['a', 'b', 'c', 'd'];
  const of = (host: string): Standing | NoStanding => all[hosts.indexOf(host)] ?? silent;
  const own = of(self) as Standing;
  const rules = { isAdmitted: () => isAdmitted, requireFit: () => undefined };
  return meet({
    ...rules,
    own,
    self,
    hosts,
    ask: async (host) => of(host),
    limitMs: 0,
    say: () => undefined,
  });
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

test('a new host waits while the hosts of a store have their former line, and then until it is admitted', async () => {
  const former = { differs: 'list of URLs', hasStore: true } as const;
  await expect(round('d', [former, former, former, empty])).rejects.toMatchObject({
    kind: 'unavailable',
    message: expect.stringContaining('restart it with this one') as string,
  });
  const refusing = { ...running, obstacle: 'upgrade c first' };
  await expect(round('d', [refusing, former, former, empty], false)).rejects.toThrow('upgrade c first');
});

test("no cluster is made with a host that looks empty because its disks aren't mounted", async () => {
  const [mounted, unmounted] = [
    { ...empty, isMounted: true },
    { ...empty, isMounted: false },
  ];
  await expect(round('a', [unmounted, mounted, mounted, mounted])).rejects.toThrow('a has an empty folder');
  expect(await round('a', [unmounted, unmounted, unmounted, unmounted])).toMatchObject({ isNew: true });
});

test('only a host of this release with empty, mounted disks is new', () => {
  const fit = { ...empty, isMounted: true, isEmpty: true };
  const store = { secrets: 'S', hostList: { hadMounts: true } };
  expect([fit, { ...fit, secrets: 'S' }].map((answer) => whyNotNew(answer, store))).toEqual([
    undefined,
    undefined,
  ]);
  const flaws = [{ secrets: 'T' }, { disks: 'used' }, { isEmpty: false }, { isMounted: false }] as const;
  for (const answer of [silent, differing, empty, ...flaws.map((flaw) => ({ ...fit, ...flaw }))])
    expect(whyNotNew(answer, store)).toBeDefined();
});

test("the first host learns who has MinIO's disks, and the others learn its verdict", async () => {
  const minio = { ...empty, hasMinio: true };
  expect(await round('a', [empty, minio, empty, minio])).toMatchObject({ withMinio: ['b', 'd'] });
  await expect(round('b', [{ ...minio, refusal: 'damaged' }, minio, silent, minio])).rejects.toMatchObject({
    kind: 'config',
    message: expect.stringMatching(/^a has checked.*damaged$/s) as string,
  });
});
