import { recordCapacity } from '../../backend/distributed/members/balancing.ts';
import type { MemberRegistry } from '../../backend/distributed/members/member_registry.ts';
import type { Membership } from '../../backend/distributed/ports.ts';
import { withDeadline } from '../../backend/distributed/waiting.ts';
import { sleep, type Clock } from '../../base/time/clock.ts';
import { diskOf } from '../../base/files/free_space.ts';
import type { Logger } from '../../base/logger.ts';
import type { NodeConfig } from '../config/roles.ts';

const pollMs = 2000;
const measureMs = 2000;

interface CapacityOptions {
  /** Nodes of this process. Each poll reads the property again, because disks can be added. */
  readonly own: readonly Pick<NodeConfig, 'id' | 'path' | 'weight'>[];
  readonly nodes: Membership;
  readonly registry: MemberRegistry;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly signal: AbortSignal;
}

/**
 * Records the size of the file system of each node that weighs by capacity, every time the node goes into service. It
 * may have another disk then. Resolves when the signal aborts.
 */
export async function watchCapacities(options: CapacityOptions): Promise<void> {
  const { nodes, registry, clock, logger, signal } = options;
  /** Sizes of the nodes in service. A node is measured only once, because a disk that hangs keeps a thread each time. */
  const sizes = new Map<number, Promise<number | undefined>>();
  const record = async ({ id, path }: CapacityOptions['own'][number]): Promise<void> => {
    // The directory of a node that is out of service may be an empty mount point on another file system.
    if (
      nodes()
        .find((node) => node.id === id)
        ?.state() !== 'up'
    ) {
      sizes.delete(id);
      return;
    }
    const size = sizes.get(id) ?? measure(path, options);
    sizes.set(id, size);
    const bytes = await size;
    const { current } = registry;
    if (bytes === undefined || current.version === 0 || recordCapacity(current, { id, bytes }) === current)
      return;
    await registry.change((set) => recordCapacity(set, { id, bytes }));
  };
  while (options.own.length > 0 && !signal.aborted) {
    try {
      for (const node of options.own) if (node.weight === undefined) await record(node);
    } catch (error) {
      logger.info({ err: error }, "could not record the size of a node's disk yet");
    }
    await sleep(pollMs, { clock, signal });
  }
}

async function measure(path: string, { clock, logger }: CapacityOptions): Promise<number | undefined> {
  try {
    return (await withDeadline(diskOf(path), { clock, ms: measureMs })).sizeBytes;
  } catch (error) {
    logger.warn({ err: error, path }, "could not read the size of a node's disk; the node keeps its weight");
    return undefined;
  }
}
