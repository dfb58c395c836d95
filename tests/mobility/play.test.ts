import { expect, it } from 'vitest';
import { play } from './play.ts';
import { Scene } from './scene.ts';
import { drawScript, sides, type Setup, type Step } from './script.ts';
import { take } from './steps.ts';

const setup: Setup = {
  ...{ seed: 1, west: 's3d', cold: 'minio', versioning: 'Enabled' },
  ...{ hasLock: false, keepForBackupBytes: 300, stepMs: 1500 },
};
const put: Step = { at: 'east', do: 'put', key: 'k' };
const remove: Step = { at: 'east', do: 'delete', key: 'k' };
const addRule: Step = { at: 'east', do: 'add rule', existing: true };
const send: Step<'job'> = { at: 'east', do: 'job', name: 'replication' };
const twoDays: Step = { at: 'east', do: 'wait', hours: 49 };
const lifecycle: Step = { at: 'east', do: 'job', name: 'lifecycle' };
const inWest = (step: Step): Step => ({ ...step, at: 'west' });

async function keepsAllPromises(steps: Step[], more: Partial<Setup> = {}) {
  expect((await play({ setup: { ...setup, ...more }, steps }))?.message).toBeUndefined();
}

it('plays a seed the same way each time', async () => {
  for (let seed = 1; seed <= 5; seed++) {
    const traces: string[][] = [[], []];
    for (const trace of traces) await play(drawScript(seed), (line) => trace.push(line));
    expect(traces[1]).toEqual(traces[0]);
  }
});

it('expires no version that the walk over existing objects has yet to queue', () =>
  keepsAllPromises([
    put,
    put,
    addRule,
    { at: 'east', do: 'lifecycle', rule: { noncurrentDays: 1 } },
    twoDays,
    lifecycle,
  ]));

it("doesn't take a client's marker at the destination for its own, and then bury the write below it", () =>
  keepsAllPromises([addRule, put, remove, inWest(put), inWest(remove), send], { west: 'minio' }));

it("doesn't take a client's write at the destination for the lost copy of a deleted version", () =>
  keepsAllPromises(
    [
      addRule,
      { ...put, isEncrypted: true },
      send,
      remove,
      { at: 'east', do: 'delete version', key: 'k', index: 1 },
      inWest(put),
    ],
    { west: 'minio' },
  ));

it('sends nothing after the end of a run that has failed', async () => {
  for (let after = 0; after < 4; after++) {
    await keepsAllPromises([
      put,
      { ...addRule, deletes: true },
      inWest({ ...addRule, deletes: true }),
      inWest(remove),
      { at: 'east', do: 'delete version', key: 'k', index: 0 },
      send,
      { at: 'east', do: 'wait', hours: 2 },
      inWest({ ...send, fault: { kind: 'lost request', after } }),
      send,
      put,
    ]);
  }
});

it("mends nothing over another store's marker of the same second", () =>
  keepsAllPromises(
    [
      put,
      { ...addRule, existing: false },
      { at: 'east', do: 'backup' },
      remove,
      send,
      { at: 'east', do: 'restore' },
      { at: 'east', do: 'compare', mend: true },
    ],
    { west: 'seaweedfs', stepMs: 20 },
  ));

it('replaces no null version in another store whose versioning was just suspended', () =>
  keepsAllPromises(
    [
      inWest(put),
      ...sides.map((at): Step => ({ at, do: 'versioning', status: 'Enabled' })),
      addRule,
      put,
      send,
      put,
      { at: 'west', do: 'versioning', status: 'Suspended' },
      send,
    ],
    { west: 'minio', versioning: 'Never', stepMs: 20 },
  ));

it('calls paired sites equal once a restored one has sent an expired version again', () => {
  const expiry = [twoDays, inWest(lifecycle)];
  return keepsAllPromises(
    [
      { at: 'east', do: 'pair', deletes: true },
      put,
      { at: 'east', do: 'backup' },
      { at: 'west', do: 'lifecycle', rule: { expireDays: 1, noncurrentDays: 1, removesMarkers: true } },
      send,
      ...expiry,
      ...expiry,
      { at: 'east', do: 'restore' },
      ...expiry,
    ],
    { isPaired: true },
  );
});

it.each([
  ['an older replica below a version that was migrated', 'east', 1, inWest(addRule)],
  ["a migrated version's replica above an older version", 'west', 0, addRule],
] as const)('puts %s in the same second', async (_, at, index, rule) => {
  await using scene = await Scene.open({ ...setup, stepMs: 20 });
  const migration = (['migrate start', 'migrate verify', 'migrate finish'] as const).map((verb): Step => ({
    at: 'east',
    do: verb,
  }));
  const removal: Step = { at, do: 'delete version', key: 'k', index };
  for (const step of [inWest(put), inWest(put), ...migration, removal, rule, send, inWest(send)])
    await take(scene, step);
  expect((await scene[at].store.list()).map(({ write }) => write)).toEqual([2, 1]);
});

it('reads no deleted version from a site that has missed the answer to its upload', async () => {
  for (let after = 0; after < 8; after++) {
    await keepsAllPromises(
      [
        { at: 'east', do: 'pair', deletes: false },
        send,
        put,
        { ...send, fault: { kind: 'lost answer', after } },
        { at: 'west', do: 'delete version', key: 'k', index: 0 },
        { at: 'west', do: 'read through' },
      ],
      { isPaired: true },
    );
  }
}, 120_000);
