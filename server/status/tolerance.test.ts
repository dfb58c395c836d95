import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { domainOf, FailureDomains } from '../../backend/distributed/placement/failure_domains.ts';
import { levels, readTolerance, writeTolerance, type Level } from './tolerance.ts';

function* subsets<T>(items: readonly T[], size: number): Generator<T[]> {
  if (size === 0) yield [];
  else
    for (const [at, first] of items.entries())
      for (const rest of subsets(items.slice(at + 1), size - 1)) yield [first, ...rest];
}

const digit = (max: number) => fc.integer({ min: 0, max });
const clusters = fc.record({
  places: fc.array(fc.tuple(digit(2), digit(1), digit(1), digit(5)), { minLength: 5, maxLength: 8 }),
  code: fc.record({ data: fc.integer({ min: 1, max: 2 }), parity: digit(3) }),
  isChecked: fc.boolean(),
});

test('whatever is said to be tolerated is tolerated by every placement that is not queued', () => {
  const holds = fc.property(clusters, ({ places, code, isChecked }) => {
    const nodes = places.map(([zone, rack, host], id) => ({
      ...({ id, port: 1, weight: 1, state: 'active', sinceVersion: 1 } as const),
      ...{ zone: `z${zone}`, rack: `r${rack}`, host: `h${zone}${rack}${host}` },
    }));
    const ids = nodes.map(({ id }) => id);
    const down = ids.filter((id) => places[id]?.[3] === 0);
    const stored = {
      short: [],
      lessProtected: 0,
      crowded: [],
      queued: [],
      comparing: [],
      nodesWithLosses: [],
      codes: [],
      isChecked,
    };
    const situation = { members: { version: 1, members: nodes }, codes: [code], down, stored };
    const domains = new FailureDomains(nodes, code);
    const placements = [...subsets(ids, code.data + code.parity)].filter(
      (placement) => !isChecked || !domains.isLessProtected(placement),
    );
    /** Returns the nodes that are left, for each way in which so many domains can fail. */
    const survivors = (level: Level, failures = -1): number[][] => {
      const names = nodes.map((node) => (level === 'node' ? String(node.id) : domainOf(node, level)));
      const all = [...new Set(names)];
      return (failures < 0 ? [] : [...subsets(all, Math.min(failures, all.length))]).map((failed) =>
        ids.filter((id) => !down.includes(id) && !failed.includes(names[id] ?? '')),
      );
    };
    const [reads, writes] = [readTolerance(situation), writeTolerance(situation)];
    return levels.every(
      (level) =>
        survivors(level, reads[level]).every((left) =>
          placements.every((placement) => placement.filter((id) => left.includes(id)).length >= code.data),
        ) &&
        survivors(level, writes[level]).every((left) => left.length >= code.data + Math.min(code.parity, 1)),
    );
  });
  expect(() => fc.assert(holds, { numRuns: 300 })).not.toThrow();
});
