import { describe, expect, test } from 'vitest';
import type { NodeList } from '../../../admin/cluster/api.ts';
import { describeRepair } from '../../../admin/cluster/descriptions.ts';
import { nothingToRepair, type RepairView } from '../../../admin/cluster/cluster_view.ts';
import { nodeStatus } from './node_status.ts';

/** The lines below the table of nodes, for what a gateway answers. */
function linesOf(repair: Partial<RepairView>): string[] {
  const answer = { nodes: [], repair: describeRepair({ ...nothingToRepair, ...repair }) };
  return nodeStatus(JSON.parse(JSON.stringify(answer)) as NodeList).slice(2);
}

describe('s3d admin node status', () => {
  const comparing = ['node 1: it started with an empty disk', '60% of all objects are still to be compared'];

  test('says that every object is whole only when nothing is left to compare', () => {
    expect(linesOf({})[0]).toContain('every object is whole');
    const lines = linesOf({ comparing });
    expect(lines.slice(0, 3)).toEqual(['objects may be short of shards:', ...comparing.map((l) => `  ${l}`)]);
    expect(lines.join()).not.toContain('every object is whole');
  });

  test('calls no object whole while a node is down', () => {
    const node = { host: '127.0.0.1', port: 1, weight: 1, shards: null, used_bytes: null, free_bytes: null };
    const nodes = [
      { ...node, id: 1, state: 'up', membership: 'active' },
      { ...node, id: 2, state: 'down', membership: 'active' },
      { ...node, id: 3, state: 'down', membership: 'removed' },
    ] as const;
    const repair = describeRepair(nothingToRepair);
    const lines = nodeStatus({ nodes, repair }).slice(5);
    expect(lines[0]).toContain('node 2 is down');
    expect(lines.join()).not.toMatch(/node 3|every object is whole/);
  });

  test('says what is short, and that it may be more', () => {
    const lines = linesOf({
      objects: 2,
      bytes: 10,
      bySpare: [2],
      reasons: ['2 shards are missing'],
      comparing,
    });
    expect(lines[0]).toContain('2 objects are short of shards');
    expect(lines.slice(1, 4)).toEqual([
      '  2 shards are missing',
      'more objects may be short:',
      `  ${comparing[0] ?? ''}`,
    ]);
  });
});
