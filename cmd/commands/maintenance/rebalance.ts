import type { Rebalance } from '../../../admin/cluster/api.ts';
import type { Call } from '../../cli/call.ts';
import type { WorkState } from '../../cli/follow.ts';
import { UsageError } from '../../../server/errors.ts';
import { AdminClient } from '../client/admin_client.ts';
import { moves, stoppedText } from '../nodes/node_status.ts';
import { watch } from './watch.ts';

/** Runs `s3d admin rebalance status|start|stop`. */
export async function rebalance(call: Call): Promise<number | undefined> {
  const client = await AdminClient.open(call);
  const { verb } = call;
  if (verb === 'start' || verb === 'stop') await client.call(`POST /rebalance/${verb}`);
  return watch(call, { name: 'rebalance', read: () => client.call('GET /rebalance'), state, lines });
}

/** Warns that the emptying of a node, which the store has just accepted, won't begin. */
export async function warnIfStopped(call: Call): Promise<void> {
  try {
    const { stopped } = await (await AdminClient.open(call)).call('GET /rebalance');
    if (stopped === true) call.output.warn(stoppedText);
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    // Earlier versions have no such route.
    if (error.kind !== 'not_found')
      call.output.warn(`can't tell whether rebalancing is stopped: ${error.message}`);
  }
}

function lines(answer: Rebalance): string[] {
  return moves({ rebalance: answer, reasons: [], objects: 0 });
}

function state(answer: Rebalance): WorkState {
  const { active, stopped, counting, objects_moved: moved, objects_left: left } = answer;
  if (active && stopped === true) throw new UsageError(stoppedText, { kind: 'refused' });
  return {
    stage: active ? 'running' : 'done',
    text: lines(answer).join('; '),
    share: counting === true ? undefined : moved / Math.max(moved + left, 1),
  };
}
