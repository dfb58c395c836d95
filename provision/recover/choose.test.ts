import { expect, test } from 'vitest';
import { choose, type Findings } from './choose.ts';
import type { ArchiveSurvey } from './survey_archive.ts';
import type { ReplicaSurvey } from './survey_replicas.ts';

const hour = 3_600_000;
const copy = {
  clusterId: 'A',
  lastIndex: 100,
  lastTerm: 2,
  timeMs: hour,
  former: [],
  lineages: ['L'],
  isRestored: false,
};
const replica = (slot: number, fields: Partial<ReplicaSurvey> = {}) =>
  ({
    ...copy,
    slot,
    replicaId: `${slot}`,
    voterIds: ['1', '2', '3'],
    voters: 3,
    peers: [],
    ...fields,
  }) as ReplicaSurvey;
const archive = (fields: Partial<ArchiveSurvey> = {}) =>
  ({ ...copy, files: { store: { location: 'there' } }, ...fields }) as unknown as ArchiveSurvey;
const chosen = (findings: Partial<Findings>) =>
  choose({
    replicas: [],
    archives: [],
    replaced: [],
    wantsPast: false,
    marks: [{ lineage: 'L', point: 1n }],
    ...findings,
  });

test.each([
  ['replica', { lastIndex: 101 }],
  ['archive', { lastIndex: 99 }],
  ['archive', { lastIndex: 150, lastTerm: 1 }],
])('the %s wins if the replica has %o', (kind, fields) => {
  expect(chosen({ replicas: [replica(1, fields)], archives: [archive()] })).toMatchObject({
    source: { kind },
    keeps: [],
  });
});

test('only distinct voters in their places make a majority', () => {
  expect(chosen({ replicas: [replica(1), replica(2, { lastIndex: 5 })] })).toMatchObject({
    hasMajority: true,
    keeps: [],
  });
  for (const other of [replica(1), replica(2, { replicaId: 'retired' }), replica(2, { isSetAside: true })])
    expect(chosen({ replicas: [replica(1), other] }).hasMajority).toBe(false);
  const ahead = replica(3, { isSetAside: true, lastIndex: 200 });
  expect(chosen({ replicas: [replica(1), replica(2), ahead] }).keeps).toEqual([]);
});

test("a majority goes on only if one of its replicas has the disks' newest mark", () => {
  const marks = [{ lineage: 'L', point: 2000n << 22n }];
  const keeps = (fields: Partial<ReplicaSurvey>) =>
    chosen({
      marks,
      replicas: [
        replica(1, { markedMs: 1000 }),
        replica(2, { markedMs: 1000, ...fields }),
        replica(3, { markedMs: 1000 }),
      ],
    }).keeps;
  expect(keeps({})).toEqual([]);
  for (const fields of [{ markedMs: 2000 }, { isRestored: true }, { lineages: ['L', 'resumed'] }])
    expect(keeps(fields)).toHaveLength(3);
});

test('a replica that lacks what it confirmed to another does not count for a majority', () => {
  const witness = (index: number) => replica(1, { peers: [{ replicaId: '2', term: 2, vote: '1', index }] });
  const behind = replica(2, { term: 2, vote: '1', lastIndex: 50 });
  expect(chosen({ replicas: [witness(50), behind] }).hasMajority).toBe(true);
  expect(chosen({ replicas: [witness(51), behind] }).hasMajority).toBe(false);
  expect(chosen({ replicas: [witness(51), behind, replica(3)] }).keeps).toMatchObject([
    { slot: 1 },
    { slot: 3 },
  ]);
});

test('a database that was started empty never wins', () => {
  const replicas = [1, 2, 3].map((slot) =>
    replica(slot, { clusterId: 'E', lineages: ['other'], timeMs: 2 * hour }),
  );
  expect(chosen({ replicas, archives: [archive({ lineages: [] })] })).toMatchObject({
    source: { kind: 'archive' },
    warnings: [expect.stringContaining('-database E')],
  });
  expect(() => chosen({ replicas })).toThrow('started empty');
});

test('a recovered database wins over a later majority of the one that it replaced', () => {
  const archives = [
    archive({ clusterId: 'B', former: ['A'], timeMs: 0, lineages: ['older'], isRestored: true }),
  ];
  const replicas = [replica(1), replica(2), replica(3)];
  expect(chosen({ replicas, archives }).source.kind).toBe('archive');
  expect(chosen({ replicas, archives, database: 'A' })).toMatchObject({
    source: { kind: 'replica' },
    keeps: [],
  });
});

test('entries that a start from an older copy has abandoned lose to later ones', () => {
  const later = { lastIndex: 50, timeMs: 2 * hour };
  const warnings = [expect.stringContaining('has more entries')];
  expect(chosen({ archives: [archive(), archive(later)] })).toMatchObject({
    source: { archive: later },
    warnings,
  });
  expect(chosen({ archives: [archive()], replicas: [replica(1, later)] })).toMatchObject({
    source: { replica: later },
    warnings,
  });
});

test('a replica that fell behind loses to its archive, although its clock was ahead', () => {
  const replicas = [replica(1, { lastIndex: 50, timeMs: 1000 * hour, history: 'H' })];
  expect(chosen({ replicas, archives: [archive({ history: 'H' })] }).source.kind).toBe('archive');
  expect(chosen({ replicas, archives: [archive({ history: 'other' })] }).source.kind).toBe('replica');
});

test('an external archive that a restore has ended is taken only on request', () => {
  const archives = [archive({ endMs: hour, restoredMs: 2 * hour })];
  expect(() => chosen({ archives })).toThrow('-database A');
  expect(chosen({ archives, database: 'A' }).source.kind).toBe('archive');
  expect(chosen({ archives: [...archives, archive({ endMs: 3 * hour })] }).source.kind).toBe('archive');
  expect(chosen({ archives, replicas: [replica(1), replica(2), replica(3)] }).keeps).toHaveLength(3);
});

/** Entries 1 to 50 are common to both histories. */
const branch = (lastTerm: number, lastIndex: number, began: { crc: number; beganMs: number }) => ({
  ...{ lastTerm, lastIndex, commit: lastIndex, timeMs: began.beganMs + 1000 },
  outline: {
    terms: [
      { term: 1, first: 1, last: 50 },
      { term: lastTerm, first: 51, last: lastIndex, ...began },
    ],
    lastChange: { timeMs: began.beganMs + 500 },
  },
});
const newer = branch(2, 100, { crc: 1, beganMs: hour - 1000 });
const fork = (term: number) => branch(term, 200, { crc: 2, beganMs: 2 * hour });

test.each([2, 3])(
  'older copies lose to the history that they lack, although they reached term %i',
  (term) => {
    const warnings = [expect.stringContaining('are given up')];
    const older = (fields: Partial<ReplicaSurvey>) =>
      [1, 2].map((slot) => replica(slot, { ...fork(term), ...fields }));
    expect(chosen({ replicas: [...older({}), replica(3, newer)] })).toMatchObject({
      source: { replica: { slot: 3 } },
      keeps: [],
      warnings,
    });
    expect(chosen({ replicas: older({ isOutdated: true }), archives: [archive()] })).toMatchObject({
      source: { kind: 'archive' },
      warnings,
    });
    expect(chosen({ replicas: [...older({ givenUp: ['3'] }), replica(3, newer)] })).toMatchObject({
      source: { replica: { slot: 1 } },
      warnings: [],
    });
  },
);

test('outdated replicas get a new database and a warning if nothing newer is left', () => {
  const replicas = [1, 2, 3].map((slot) => replica(slot, { ...fork(3), isOutdated: true }));
  expect(chosen({ replicas, archives: [archive({ lastIndex: 40, lastTerm: 1 })] })).toMatchObject({
    source: { kind: 'replica' },
    keeps: [],
    warnings: [expect.stringContaining('known to be outdated')],
  });
});
