import { EngineContentIndex } from '../../backend/distributed/content_index.ts';
import { DamageWatch } from '../../backend/distributed/repair/damage_watch.ts';
import type { GlobalState } from '../../backend/global_state.ts';
import { systemClock } from '../../base/clock.ts';
import type { InService } from '../disks/in_service.ts';
import type { ProcessContext } from '../process/context.ts';
import type { OwnNode } from './shard_nodes.ts';

/** Queues the shards for repair that this process's nodes find damaged. */
export function watchDamage(
  { logger }: ProcessContext,
  { state, own }: { readonly state: GlobalState; readonly own: InService<OwnNode> },
): void {
  const ports = { contents: new EngineContentIndex(state), state, clock: systemClock, logger };
  own.accompany('damage watch', ({ node, store }) => {
    const watch = DamageWatch.open({ ...ports, node: node.id, damaged: () => store.damaged() });
    return () => watch.close();
  });
}
