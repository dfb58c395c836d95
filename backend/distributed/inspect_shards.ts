import { given } from '../../base/given.ts';
import { abortable } from '../../base/async/waiting.ts';
import { ShardDamagedError, ShardNotFoundError } from '../../shards/errors.ts';
import type { ContentLayout } from './locator.ts';
import type { ShardNode } from './ports.ts';
import { shardLength } from './stripes.ts';

/**
 * `ok`: all blocks were read and are right. `present`: the node has the shard with the right size, but it wasn't read to
 * its end. `unreachable`: the node didn't say.
 */
export type ShardState = 'ok' | 'present' | 'missing' | 'damaged' | 'unreachable';

export interface InspectedShard {
  readonly index: number;
  /** Null if no node was available for the shard. */
  readonly node: number | null;
  readonly state: ShardState;
  readonly reason?: string;
  /** Failure domains of the node, if it is a member. */
  readonly host?: string;
  readonly zone?: string;
  readonly rack?: string;
}

export interface InspectOptions {
  /** Whether the shards are read, so that damage shows. A node that finds damage queues the shard for repair. */
  readonly reads: boolean;
  /** Ends the reading; what is known until then is returned. */
  readonly signal: AbortSignal;
}

/** Asks the nodes for each shard of the content. */
export function inspectShards(
  content: ContentLayout,
  options: InspectOptions & { readonly nodes: readonly ShardNode[] },
): Promise<InspectedShard[]> {
  return Promise.all(
    content.placement.map(async (id, index) => {
      const node = options.nodes.find((member) => member.id === id);
      const reason = id === null ? 'no node was available' : 'the node is no longer a member';
      const found =
        node === undefined
          ? ({ state: 'missing', reason } as const)
          : await askNode(node, { ...options, content, index });
      return {
        index,
        node: id,
        ...found,
        ...given({ host: node?.host, zone: node?.zone, rack: node?.rack }),
      };
    }),
  );
}

async function askNode(
  node: ShardNode,
  {
    content,
    index,
    reads,
    signal,
  }: InspectOptions & { readonly content: ContentLayout; readonly index: number },
): Promise<Pick<InspectedShard, 'state' | 'reason'>> {
  if (node.state() === 'down') return { state: 'unreachable', reason: 'the node is down' };
  const key = { contentId: content.contentId, index };
  let isPresent = false;
  try {
    const stat = await abortable(signal, () => node.storage.stat(key));
    if (stat === undefined) return { state: 'missing' };
    if (stat.sizeBytes !== shardLength(content)) {
      return {
        state: 'damaged',
        reason: `it has ${stat.sizeBytes} bytes instead of ${shardLength(content)}`,
      };
    }
    isPresent = true;
    if (!reads) return { state: 'present' };
    await abortable(signal, async () => {
      for await (const _ of (await node.storage.get(key)).body) signal.throwIfAborted();
    });
    return { state: 'ok' };
  } catch (error) {
    if (error instanceof ShardNotFoundError) return { state: 'missing' };
    if (error instanceof ShardDamagedError) return { state: 'damaged', reason: error.message };
    if (signal.aborted && isPresent)
      return { state: 'present', reason: 'there was no time to read all of it' };
    return { state: 'unreachable', reason: error instanceof Error ? error.message : String(error) };
  }
}
