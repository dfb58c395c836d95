import { expect, test } from 'vitest';
import type { Scene } from './faults/scene.ts';
import { checkProtection } from './recovery.ts';

/** Returns the violations of three hosts with RS(4,2) that say that one host may fail. Node 12 is on host 1. */
async function violationsOf(holders: readonly number[]): Promise<string[]> {
  const allowed = { nodes: 2, hosts: 1 };
  const protection = { may_fail: allowed, at_best: allowed, less_protected_objects: 0 };
  const violations: string[] = [];
  const scene = {
    fleet: {
      allowed,
      code: { data: 4, parity: 2 },
      replicas: [],
      runningGateways: [1],
      placeOf: (node: number) => ({ host: String(Math.floor(node / 10)) }),
      callAdmin: async () => ({ status: 200, body: Buffer.from(JSON.stringify({ protection })) }),
    },
    wholeness: { look: async () => ({ holders: [holders], missing: [], unanswered: 0 }) },
    log: () => undefined,
    onViolation: (what: string) => violations.push(what),
  };
  await checkProtection(scene as unknown as Scene);
  return violations;
}

test('a gateway may not promise the loss of a host that has more shards than the parity', async () => {
  const [spread, crowded] = await Promise.all([
    violationsOf([10, 11, 20, 21, 30, 31]),
    violationsOf([10, 11, 12, 20, 21, 22]),
  ]);
  expect(spread).toEqual([]);
  expect(crowded).toEqual([expect.stringMatching(/^too much is promised: .* 2 nodes, 0 hosts may fail/)]);
});
