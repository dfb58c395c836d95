import type { CodeShape } from '../../../backend/distributed/erasure/codec.ts';
import type { ContentLayout } from '../../../backend/distributed/locator.ts';
import { unchanging } from '../../../backend/distributed/placement/member_lists.ts';
import { Placer } from '../../../backend/distributed/placement/placer.ts';
import { assignSets } from '../../../backend/distributed/placement/set_assignment.ts';
import type { ShardNode } from '../../../backend/distributed/ports.ts';
import { goalOf, type Goal } from '../../../backend/distributed/rebalance/rebalance_goal.ts';
import { wantedPlacement } from '../../../backend/distributed/transfer/shard_mover.ts';
import { systemClock } from '../../../base/time/clock.ts';
import { quietLogger } from '../../../base/testing/quiet_logger.ts';
import type { ShardStorage } from '../../../shards/shard_storage.ts';

export const zones = 3;

export interface Shape extends CodeShape {
  readonly disks: number;
  readonly disksPerHost: number;
  readonly hasSets: boolean;
}

/** Placement asks a node only for its free space. */
const roomy = { usage: async () => ({ freeBytes: Infinity }) } as ShardStorage;

/** Disks of equal size in three zones, on which s3d's own code places content. */
export class PlannedCluster {
  readonly shape: Shape;
  readonly nodes: readonly ShardNode[];
  readonly #placer = new Placer({ clock: systemClock, logger: quietLogger });

  /** @param smaller the cluster that has grown to this one, whose disks keep their erasure sets */
  constructor(shape: Shape, smaller?: PlannedCluster) {
    this.shape = shape;
    const members = smaller?.nodes ?? [];
    const added = Array.from({ length: shape.disks - members.length }, (_, at): ShardNode => {
      const id = members.length + at;
      const host = Math.floor(id / shape.disksPerHost);
      const place = { host: `host-${host}`, zone: `zone-${host % zones}` };
      return { id, ...place, isBalanced: true, storage: roomy, state: () => 'up' };
    });
    const size = shape.data + shape.parity;
    const sets = shape.hasSets ? assignSets(added, { size, members, closed: new Set() }) : undefined;
    this.nodes = unchanging([
      ...members,
      ...added.map((node) =>
        sets === undefined ? node : { ...node, set: sets.get(node.id), setSize: size },
      ),
    ]);
  }

  /** Returns new content with this ID as a PUT places it. */
  write(contentId: Uint8Array): ContentLayout {
    const { data, parity } = this.shape;
    const content = { contentId, data, parity, sizeBytes: 1, blockSizeBytes: 1, layout: 0 };
    const order = this.#placer.forWrite(this.nodes, content);
    return { ...content, placement: order.first(data + parity).map(({ id }) => id) };
  }

  /** Returns a function that says where rebalancing puts the shards of content, without the lost disks. */
  rebalancing(lost: readonly number[] = []): (content: ContentLayout) => readonly (number | null)[] {
    const goal: Goal = goalOf({ version: 1, members: [] }, { all: this.nodes, lost, placer: this.#placer });
    return (content) =>
      wantedPlacement(
        content,
        goal.choose(content, () => true),
      );
  }
}

/** Returns the ID of the content at this share of the ring, from 0 to 1. */
export function contentIdAt(position: number): Uint8Array {
  const id = Buffer.alloc(32);
  id.writeUIntBE(Math.floor((position % 1) * 2 ** 48), 0, 6);
  return id;
}
