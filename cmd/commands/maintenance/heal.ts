import type { NodeList, Repair } from '../../../admin/cluster/api.ts';
import { holdsShards } from '../../../admin/cluster/failed_disks.ts';
import { protectionLines } from '../../../admin/cluster/protection.ts';
import { counted } from '../../../base/text/counted.ts';
import type { Call } from '../../cli/call.ts';
import type { WorkState } from '../../cli/follow.ts';
import { AdminClient } from '../client/admin_client.ts';
import { misplacement, shortness } from '../nodes/node_status.ts';
import { watch } from './watch.ts';

/** Returns whether no object is less protected, and no pass is left that may find one. */
export function isHealed({ objects, comparing, rebalance }: Repair): boolean {
  const { crowded = 0, unchecked = false } = rebalance;
  return objects === 0 && crowded === 0 && comparing === undefined && !unchecked;
}

/** Runs `s3d admin heal status|start`. */
export async function heal(call: Call): Promise<number | undefined> {
  const client = await AdminClient.open(call);
  if (call.verb === 'start') {
    const answer = await client.call('POST /heal/start');
    for (const id of answer.skipped_nodes)
      call.output.warn(`node ${id} is not up; it is compared when it is back`);
  }
  let nodes: NodeList['nodes'] = [];
  let mostObjects = 1;
  return watch(call, {
    name: 'heal',
    read: async () => {
      // A node that returns brings work. Read in this order, that work is seen if the node is.
      ({ nodes } = await client.call('GET /nodes'));
      return client.call('GET /heal');
    },
    state: ({ active, comparison_left: left, repair, protection }): WorkState => {
      const objects = repair.objects + (repair.rebalance.crowded ?? 0);
      mostObjects = Math.max(mostObjects, objects);
      const short = [
        `${counted(repair.objects, 'object is', 'objects are')} short of shards`,
        ...repair.reasons,
        ...misplacement(repair.rebalance),
      ].join('; ');
      if (left !== null)
        return { stage: 'running', text: `comparing objects with the nodes; ${short}`, share: 1 - left };
      // The figures may be a second older than `active`.
      if (active || !isHealed(repair))
        return { stage: 'running', text: short, share: 1 - objects / mostObjects };
      const doubts = [
        ...nodes
          .filter((node) => holdsShards(node) && node.state !== 'up')
          .map(({ id, state }) => `node ${id} is ${state}, so its shards can't be checked`),
        ...(protection === null ? ['the metadata database does not answer'] : (protection?.unverified ?? [])),
      ];
      return { stage: doubts.length === 0 ? 'done' : 'unknown', text: doubts.join('; ') };
    },
    lines: ({ comparison_left: left, last_comparison: last, repair, protection }) => [
      left === null
        ? `all objects were last compared with the nodes: ${last ?? 'never'}`
        : `objects are being compared with the nodes: ${Math.floor((1 - left) * 100)}% done`,
      ...shortness(repair, nodes.filter(holdsShards)),
      ...misplacement(repair.rebalance),
      ...protectionLines(protection),
    ],
  });
}
