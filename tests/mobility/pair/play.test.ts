import { describe, expect, it } from 'vitest';
import { play } from './play.ts';
import { drawScript, type Step } from './script.ts';

const at = 'east';
const sync: Step = { at, do: 'sync' };
const pair: Step[] = [{ at, do: 'pair' }, sync];
const allows = { allow: ['location'] } as const;
const denies = { deny: ['location'] } as const;
const user: Step[] = [
  { at, do: 'create', name: 'u1', says: {} },
  { at, do: 'key', name: 'u1', index: 0, change: 'add' },
];
const hold = (of: string, holds = true): Step => ({ at, do: 'hold', name: 'u1', of, holds });
const inWest = (step: Step): Step => ({ ...step, at: 'west' });

async function keepsAllPromises(...steps: Step[]) {
  const setup = { seed: 1, sites: 'paired', deletions: false } as const;
  expect((await play({ setup, steps }))?.message).toBeUndefined();
}

it('keeps a revocation if the other site is restored to the pair before this one', () =>
  keepsAllPromises(
    { at, do: 'create', name: 'u1', says: allows },
    { at, do: 'create', name: 'g1', says: allows },
    hold('g1'),
    ...pair,
    { at: 'west', do: 'backup' },
    hold('g1', false),
    inWest(sync),
    { at: 'west', do: 'unpair', force: true },
    { at, do: 'exchange' },
    { at: 'west', do: 'exchange' },
    { at: 'west', do: 'pair' },
    { at: 'west', do: 'restore' },
  ));

it("doesn't take the deletion of one site's `null` version for that of the other's", () =>
  keepsAllPromises({ at, do: 'put', bucket: 'fixed' }, inWest({ at, do: 'put', bucket: 'fixed' }), ...pair));

it("doesn't uncover a version under a grant that the site of its undelete lacks", () =>
  keepsAllPromises(
    ...pair,
    inWest({ at, do: 'put', bucket: 'fixed', key: 'a' }),
    { at, do: 'put', bucket: 'fixed', key: 'a' },
    sync,
    { at, do: 'unpair', force: true },
    { at, do: 'exchange' },
    inWest({ at, do: 'exchange' }),
    { at, do: 'delete version', bucket: 'fixed', key: 'a', index: 0 },
    inWest({ at, do: 'pair' }),
    inWest({ at, do: 'bucket policy', bucket: 'fixed', says: { allow: ['read'], deny: ['versioning'] } }),
  ));

it("lets no right wait for the versions of another account's bucket of the same name", () =>
  keepsAllPromises(
    { at, do: 'create', name: 'p1', says: denies },
    { at, do: 'make bucket', bucket: 'one', account: '1' },
    ...pair,
    inWest(sync),
    { at, do: 'delete', bucket: 'one', key: 'a' },
    inWest({ at, do: 'delete bucket', bucket: 'one' }),
    inWest({ at, do: 'make bucket', bucket: 'one', account: '2' }),
    inWest({ at, do: 'put', bucket: 'one', key: 'b' }),
    { at, do: 'say', name: 'p1', says: allows },
  ));

it('plays a seed the same way each time', async () => {
  const traces: string[][] = [[], []];
  for (const trace of traces) await play(drawScript(2), (line) => trace.push(line));
  expect(traces[1]).toEqual(traces[0]);
});

it.each([
  ['p1', allows],
  ['p1', denies],
  ['g1', denies],
])('keeps the holders of %s with %j when it is deleted and made again', (name, says) =>
  keepsAllPromises(
    ...user,
    { at, do: 'create', name, says },
    hold(name),
    ...pair,
    { at, do: 'remove', name },
    { at, do: 'create', name, says: { deny: ['versioning'] } },
    hold(name),
  ),
);

it("comes to rest after a group's deletion has met a Deny in it", () =>
  keepsAllPromises(
    { at, do: 'create', name: 'g1', says: { allow: ['versioning'] } },
    ...pair,
    { at, do: 'remove', name: 'g1' },
    { at: 'west', do: 'say', name: 'g1', says: { ...allows, ...denies } },
    { at: 'west', do: 'exchange' },
    { at: 'west', do: 'say', name: 'g1', says: allows },
  ));

it('hides no late version whose marker a client has removed meanwhile', async () => {
  const bucket = 'one';
  const steps: Step[] = [
    { at, do: 'make bucket', bucket, account: '1' },
    ...pair,
    { at: 'west', do: 'put', bucket },
    { at, do: 'delete', bucket },
    { at, do: 'replicate' },
    { at, do: 'delete bucket', bucket },
    { at: 'west', do: 'replicate' },
  ];
  expect(
    (await play({ setup: { seed: 1, sites: 'paired', deletions: true }, steps }))?.message,
  ).toBeUndefined();
});

it("gives nobody the other site's policy of the same name", () =>
  keepsAllPromises(
    ...user,
    ...pair,
    { at, do: 'create', name: 'p1', says: denies },
    { at: 'west', do: 'create', name: 'p1', says: allows },
    hold('p1'),
  ));

it('takes groups and policies from a user whose new name is refused', () =>
  keepsAllPromises(
    ...user,
    { at, do: 'create', name: 'g1', says: allows },
    hold('g1'),
    ...pair,
    { at: 'west', do: 'create', name: 'u2', says: {} },
    hold('g1', false),
    { at, do: 'say', name: 'u1', says: denies },
    { at, do: 'rename', name: 'u1', to: 'u2' },
  ));

it('sends a restored site the versions that it has lost', () => {
  const put: Step = { at, do: 'put', bucket: 'fixed' };
  return keepsAllPromises(...pair, sync, { at, do: 'backup' }, put, inWest(put), sync, { at, do: 'restore' });
});

it("doesn't take the other site's setting for its own after a commit whose outcome is unknown", async () => {
  const policy: Step = { at, do: 'bucket policy', bucket: 'fixed', says: denies };
  for (let after = 2; after < 9; after++) {
    await keepsAllPromises(
      ...pair,
      policy,
      { at, do: 'exchange' },
      { at: 'west', do: 'exchange', fault: { kind: 'lost answer', after } },
      { ...policy, says: allows },
    );
  }
}, 120_000);

it('tries again if it is unknown whether a bucket has left the pair', () =>
  keepsAllPromises(
    { at: 'west', do: 'pair' },
    { at, do: 'make bucket', bucket: 'two', account: '1' },
    sync,
    { at: 'west', do: 'unpair', force: true },
    { at: 'west', do: 'exchange', fault: { kind: 'lost answer', after: 2, strikesOther: false } },
  ));

describe('what clients see', () => {
  const bucket = 'one';
  const make: Step = { at, do: 'make bucket', bucket, account: '1' };
  const put: Step = { at, do: 'put', bucket, key: 'a' };
  const publish: Step = { at, do: 'bucket policy', bucket, says: { allow: ['read'] } };
  const expire: Step[] = [{ at, do: 'days', count: 2 }, inWest({ at, do: 'expire' }), { at, do: 'expire' }];
  const exchanges: Step[] = [{ at, do: 'exchange' }, inWest({ at, do: 'exchange' })];

  it.each(['delete', 'put'] as const)('has the same current version after a %s is undone', (mistake) =>
    keepsAllPromises(
      ...[make, ...pair, put, { ...put, do: mistake }, sync],
      { at, do: 'delete version', bucket, key: 'a', index: 0 },
      { at, do: 'lifecycle', bucket, prefixes: [], tidies: ['noncurrent'] },
      { at, do: 'backup' },
      ...[...exchanges, ...expire],
      { at, do: 'restore' },
    ),
  );

  it.each([
    ['user', user],
    ['bucket', [make]],
  ])('deletes no %s when a cleared site is paired again', (_, steps) =>
    keepsAllPromises(
      ...[...steps, ...pair, sync],
      { at, do: 'unpair', force: false },
      ...exchanges,
      { at: 'west', do: 'clear' },
      ...pair,
    ),
  );

  it.each(['put', 'unpair'] as const)("keeps a copy's %s from the other site", (act) =>
    keepsAllPromises(...pair, { at, do: 'copy', acts: [act] }),
  );

  it.each(['put', 'unpair'] as const)("keeps the %s of a disk's clone from the other site", (act) =>
    keepsAllPromises(...pair, { at, do: 'copy', acts: [act], isClone: true }),
  );

  it.each(['put', 'unpair'] as const)(
    "keeps the %s of a running machine's clone from the other site",
    (act) => keepsAllPromises(...pair, { at, do: 'copy', acts: [act], isResumed: true }),
  );

  it.each<Step>([publish, { at, do: 'lifecycle', bucket, prefixes: ['a'] }])(
    "keeps a bucket's $do from the objects of one that the other site has made",
    (setting) => keepsAllPromises(...pair, make, inWest(make), inWest(put), setting, sync, ...expire),
  );

  it('revokes the policy of a bucket that is deleted right afterwards', () =>
    keepsAllPromises(
      ...[make, publish, put, ...pair, sync],
      { ...publish, says: {} },
      { at, do: 'delete bucket', bucket },
    ));

  it.each<[string, Step, Step]>([
    ['bucket', publish, { ...publish, says: { allow: ['read'], deny: ['read'] } }],
    [
      'user',
      { at, do: 'say', name: 'u1', says: { allow: ['read'] } },
      { at, do: 'say', name: 'u1', says: { allow: ['read'], deny: ['read'] } },
    ],
  ])("sends no version ahead of a Deny in a %s's policy", (_, allow, deny) =>
    keepsAllPromises(...user, make, allow, ...pair, sync, deny, put, { at, do: 'replicate' }),
  );
});

it('uncovers no version that a rule has removed at the deleting site', async () => {
  const steps: Step[] = [
    { at: 'east', do: 'make bucket', bucket: 'one', account: '1' },
    { at: 'east', do: 'lifecycle', bucket: 'one', prefixes: [], tidies: ['noncurrent'] },
    { at: 'east', do: 'put', bucket: 'one', key: 'k' },
    { at: 'east', do: 'pair' },
    { at: 'east', do: 'sync' },
    { at: 'east', do: 'delete', bucket: 'one', key: 'k' },
    { at: 'west', do: 'put', bucket: 'one', key: 'k' },
    { at: 'west', do: 'delete version', bucket: 'one', key: 'k', index: 0 },
    { at: 'west', do: 'days', count: 2 },
    { at: 'east', do: 'expire' },
    { at: 'west', do: 'sync' },
    { at: 'east', do: 'delete version', bucket: 'one', key: 'k', index: 0 },
  ];
  const setup = { seed: 1213, sites: 'paired', deletions: true } as const;
  expect((await play({ setup, steps }))?.message).toBeUndefined();
});

it('passes on a deletion right after a new pairing', async () => {
  const steps: Step[] = [
    { at: 'east', do: 'make bucket', bucket: 'one', account: '1' },
    { at: 'east', do: 'put', bucket: 'one', key: 'a' },
    { at: 'east', do: 'pair' },
    { at: 'east', do: 'sync' },
    { at: 'east', do: 'unpair', force: true },
    { at: 'east', do: 'exchange' },
    { at: 'west', do: 'exchange' },
    { at: 'west', do: 'pair' },
    { at: 'west', do: 'delete version', bucket: 'one', key: 'a', index: 1 },
  ];
  const setup = { seed: 1253, sites: 'paired', deletions: false } as const;
  expect((await play({ setup, steps }))?.message).toBeUndefined();
});

it('passes on a revocation right after a new pairing', async () => {
  const steps: Step[] = [
    { at: 'east', do: 'create', name: 'u1', says: { allow: ['versioning', 'read'] } },
    { at: 'east', do: 'key', name: 'u1', index: 0, change: 'add' },
    { at: 'east', do: 'pair' },
    { at: 'east', do: 'sync' },
    { at: 'east', do: 'exchange' },
    { at: 'east', do: 'status' },
    { at: 'east', do: 'unpair', force: true },
    { at: 'east', do: 'exchange' },
    { at: 'west', do: 'exchange' },
    { at: 'west', do: 'pair' },
    { at: 'west', do: 'key', name: 'u1', index: 1, change: 'remove' },
  ];
  const setup = { seed: 1324, sites: 'paired', deletions: true } as const;
  expect((await play({ setup, steps }))?.message).toBeUndefined();
});

it('merges two buckets of one name only with all of their settings', async () => {
  const steps: Step[] = [
    { at: 'west', do: 'make bucket', bucket: 'two', account: '1' },
    { at: 'west', do: 'pair' },
    { at: 'west', do: 'exchange' },
    { at: 'east', do: 'make bucket', bucket: 'two', account: '1' },
    {
      at: 'west',
      do: 'bucket policy',
      bucket: 'two',
      says: { allow: ['versioning', 'location', 'read'], deny: ['location'] },
    },
    { at: 'east', do: 'put', bucket: 'two', key: 'a' },
  ];
  const setup = { seed: 2243, sites: 'paired', deletions: true } as const;
  expect((await play({ setup, steps }))?.message).toBeUndefined();
});

it('takes a site that had left its pair for no restored one', async () => {
  const steps: Step[] = [
    { at: 'east', do: 'make bucket', bucket: 'one', account: '1' },
    { at: 'east', do: 'pair' },
    { at: 'west', do: 'sync' },
    { at: 'west', do: 'partition', unreachable: ['east', 'west'] },
    { at: 'west', do: 'unpair', force: true },
    { at: 'west', do: 'partition', unreachable: [] },
    { at: 'west', do: 'exchange' },
    { at: 'east', do: 'pair' },
    { at: 'west', do: 'put', bucket: 'one', key: 'b' },
    { at: 'east', do: 'sync' },
    {
      at: 'east',
      do: 'bucket policy',
      bucket: 'one',
      says: { allow: ['versioning', 'location', 'read'], deny: [] },
    },
  ];
  const setup = { seed: 1087, sites: 'paired', deletions: true } as const;
  expect((await play({ setup, steps }))?.message).toBeUndefined();
});

it("doesn't uncover an old version when a deleted one is offered to a site that has yet to send its marker", async () => {
  const object = { bucket: 'one', key: 'a' };
  const steps: Step[] = [
    { at, do: 'make bucket', bucket: 'one', account: '1' },
    { at, do: 'put', ...object },
    ...pair,
    { at, do: 'put', ...object },
    { at, do: 'replicate' },
    { at, do: 'destroy' },
    { at: 'west', do: 'pair' },
    { at, do: 'exchange' },
    { at: 'west', do: 'replicate' },
    { at: 'west', do: 'bucket policy', bucket: 'one', says: { allow: ['read'] } },
    { at, do: 'delete version', ...object, index: 0 },
    { at, do: 'delete', ...object },
  ];
  const setup = { seed: 2530, sites: 'paired', deletions: true } as const;
  expect((await play({ setup, steps }))?.message).toBeUndefined();
});

it('uncovers no version under a grant that the deleting site has yet to get', async () => {
  const steps: Step[] = [
    { at: 'east', do: 'make bucket', bucket: 'one', account: '1' },
    { at: 'east', do: 'put', bucket: 'one', key: 'a' },
    { at: 'east', do: 'pair' },
    { at: 'east', do: 'sync' },
    { at: 'west', do: 'put', bucket: 'one', key: 'a' },
    { at: 'west', do: 'sync' },
    { at: 'west', do: 'delete version', bucket: 'one', key: 'a', index: 0 },
    { at: 'east', do: 'bucket policy', bucket: 'one', says: { allow: ['read'] } },
    { at: 'west', do: 'replicate' },
  ];
  const setup = { seed: 7210, sites: 'paired', deletions: true } as const;
  expect((await play({ setup, steps }))?.message).toBeUndefined();
});

it('hides an object that one site has deleted while apart, also under a marker that the other one has deleted', async () => {
  const steps: Step[] = [
    { at: 'east', do: 'make bucket', bucket: 'one', account: '1' },
    { at: 'east', do: 'delete', bucket: 'one', key: 'a' },
    { at: 'east', do: 'put', bucket: 'one', key: 'a' },
    { at: 'east', do: 'pair' },
    { at: 'east', do: 'sync' },
    { at: 'east', do: 'unpair', force: true },
    { at: 'east', do: 'delete version', bucket: 'one', key: 'a', index: 0 },
    { at: 'west', do: 'delete version', bucket: 'one', key: 'a', index: 1 },
  ];
  const setup = { seed: 266, sites: 'paired', deletions: true } as const;
  expect((await play({ setup, steps }))?.message).toBeUndefined();
});

it("doesn't show a replaced version before the site that wrote it has learnt of the undelete", async () => {
  const steps: Step[] = [
    { at: 'east', do: 'make bucket', bucket: 'one', account: '2' },
    { at: 'east', do: 'pair' },
    { at: 'east', do: 'sync' },
    { at: 'east', do: 'bucket policy', bucket: 'one', says: { allow: ['read'] } },
    { at: 'west', do: 'put', bucket: 'one', key: 'a' },
    { at: 'east', do: 'put', bucket: 'one', key: 'a' },
    { at: 'east', do: 'sync' },
    { at: 'east', do: 'delete version', bucket: 'one', key: 'a', index: 0 },
    { at: 'west', do: 'exchange' },
    { at: 'west', do: 'replicate' },
  ];
  const setup = { seed: 2635, sites: 'paired', deletions: false } as const;
  expect((await play({ setup, steps }))?.message).toBeUndefined();
});

it("doesn't open a restored site's unsent version by a grant that this site has yet to get", async () => {
  const steps: Step[] = [
    { at: 'east', do: 'make bucket', bucket: 'one', account: '1' },
    { at: 'east', do: 'pair' },
    { at: 'east', do: 'sync' },
    { at: 'west', do: 'put', bucket: 'one', key: 'a' },
    { at: 'west', do: 'backup' },
    { at: 'west', do: 'restore' },
    { at: 'east', do: 'bucket policy', bucket: 'one', says: { allow: ['read'] } },
  ];
  const setup = { seed: 12855, sites: 'paired', deletions: false } as const;
  expect((await play({ setup, steps }))?.message).toBeUndefined();
});

it('merges a bucket that both sites have made again, while its grant waits for an old deletion', async () => {
  const steps: Step[] = [
    { at: 'east', do: 'make bucket', bucket: 'one', account: '1' },
    { at: 'east', do: 'bucket policy', bucket: 'one', says: { allow: ['read'] } },
    { at: 'east', do: 'put', bucket: 'one', key: 'b' },
    { at: 'east', do: 'pair' },
    { at: 'east', do: 'sync' },
    { at: 'west', do: 'delete bucket', bucket: 'one' },
    { at: 'east', do: 'delete bucket', bucket: 'one' },
    { at: 'west', do: 'replicate', fault: { kind: 'crash', after: 6, strikesOther: false } },
    { at: 'east', do: 'exchange' },
    { at: 'east', do: 'make bucket', bucket: 'one', account: '1' },
    { at: 'west', do: 'make bucket', bucket: 'one', account: '1' },
    { at: 'east', do: 'bucket policy', bucket: 'one', says: { allow: ['versioning'], deny: ['versioning'] } },
    { at: 'west', do: 'put', bucket: 'one', key: 'a' },
  ];
  const setup = { seed: 3335, sites: 'paired', deletions: false } as const;
  expect((await play({ setup, steps }))?.message).toBeUndefined();
});

it("brings back a bucket that was deleted during a new pairing, with the other site's policy", async () => {
  const steps: Step[] = [
    { at: 'east', do: 'make bucket', bucket: 'one', account: '1' },
    { at: 'east', do: 'pair' },
    { at: 'east', do: 'sync' },
    { at: 'west', do: 'partition', unreachable: ['east', 'west'] },
    { at: 'west', do: 'unpair', force: true },
    { at: 'west', do: 'partition', unreachable: [] },
    { at: 'west', do: 'exchange' },
    { at: 'west', do: 'pair' },
    {
      at: 'east',
      do: 'bucket policy',
      bucket: 'one',
      says: { allow: ['versioning', 'location'], deny: ['versioning'] },
    },
    { at: 'east', do: 'delete bucket', bucket: 'one' },
  ];
  const setup = { seed: 3392, sites: 'paired', deletions: true } as const;
  expect((await play({ setup, steps }))?.message).toBeUndefined();
});

it('pairs again with a site that was restored to the end of an earlier pair', async () => {
  const steps: Step[] = [
    { at: 'east', do: 'create', name: 'u1', says: { allow: ['versioning', 'read'] } },
    { at: 'east', do: 'pair' },
    { at: 'east', do: 'sync' },
    { at: 'east', do: 'unpair', force: true },
    { at: 'east', do: 'backup' },
    { at: 'east', do: 'sync' },
    { at: 'west', do: 'pair' },
    { at: 'east', do: 'restore', isSnapshot: true },
    { at: 'west', do: 'create', name: 'p1', says: { allow: ['versioning', 'location', 'read'], deny: [] } },
    { at: 'west', do: 'hold', name: 'u1', of: 'p1', holds: true },
  ];
  const setup = { seed: 5548, sites: 'paired', deletions: true } as const;
  expect((await play({ setup, steps }))?.message).toBeUndefined();
});

it.each([false, true])(
  "doesn't give a new bucket the grant that the former one got at the other site (noticed there: %s)",
  (isNoticed) =>
    keepsAllPromises(
      { at, do: 'make bucket', bucket: 'one', account: '1' },
      ...pair,
      { at: 'west', do: 'bucket policy', bucket: 'one', says: { allow: ['read'] } },
      ...(isNoticed ? [inWest({ at, do: 'exchange' })] : []),
      { at, do: 'delete bucket', bucket: 'one' },
      { at, do: 'make bucket', bucket: 'one', account: '1' },
      { at, do: 'put', bucket: 'one', key: 'a' },
    ),
);

it('deletes nothing when a pairing is repeated after only the other site has stored it', async () => {
  const steps: Step[] = [
    { at: 'east', do: 'create', name: 'u1', says: { allow: ['versioning', 'read'] } },
    { at: 'east', do: 'key', name: 'u1', index: 0, change: 'add' },
    { at: 'east', do: 'pair' },
    { at: 'east', do: 'sync' },
    { at: 'west', do: 'sync' },
    { at: 'west', do: 'partition', unreachable: ['east', 'west'] },
    { at: 'west', do: 'unpair', force: true },
    { at: 'west', do: 'partition', unreachable: [] },
    { at: 'west', do: 'exchange' },
    { at: 'east', do: 'clear' },
    { at: 'east', do: 'pair', fault: { kind: 'lost answer', after: 4, strikesOther: false } },
  ];
  const setup = { seed: 6357, sites: 'paired', deletions: false } as const;
  expect((await play({ setup, steps }))?.message).toBeUndefined();
});

it('keeps the revocations of a pair that a restore has revived after a failed pairing', async () => {
  const steps: Step[] = [
    { at: 'east', do: 'create', name: 'u1', says: { allow: ['versioning', 'read'] } },
    { at: 'east', do: 'key', name: 'u1', index: 0, change: 'add' },
    { at: 'east', do: 'pair' },
    { at: 'east', do: 'sync' },
    { at: 'west', do: 'sync' },
    { at: 'west', do: 'backup' },
    { at: 'west', do: 'partition', unreachable: ['east', 'west'] },
    { at: 'west', do: 'unpair', force: true },
    { at: 'west', do: 'partition', unreachable: [] },
    { at: 'west', do: 'exchange' },
    { at: 'east', do: 'pair', fault: { kind: 'lost answer', after: 4, strikesOther: false } },
    { at: 'west', do: 'restore' },
    { at: 'west', do: 'resume' },
    { at: 'east', do: 'sync' },
    { at: 'west', do: 'sync' },
    { at: 'east', do: 'remove', name: 'u1' },
    { at: 'east', do: 'pair' },
    { at: 'east', do: 'sync' },
  ];
  const setup = { seed: 6357, sites: 'paired', deletions: false } as const;
  expect((await play({ setup, steps }))?.message).toBeUndefined();
});

it("doesn't give a new bucket the grant of the former one, which the other site has just deleted too", () =>
  keepsAllPromises(
    { at, do: 'make bucket', bucket: 'one', account: '1' },
    ...pair,
    { at: 'west', do: 'bucket policy', bucket: 'one', says: { allow: ['read'] } },
    { at, do: 'delete bucket', bucket: 'one' },
    { at, do: 'exchange' },
    { at, do: 'make bucket', bucket: 'one', account: '1' },
    { at, do: 'put', bucket: 'one', key: 'a' },
    inWest({ at, do: 'exchange' }),
  ));
