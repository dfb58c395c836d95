import type { Call } from '../../cli/call.ts';
import type { WorkState } from '../../cli/follow.ts';
import { UsageError } from '../../../server/errors.ts';
import { AdminClient } from '../client/admin_client.ts';
import { moves, stoppedText, type RepairStatus } from '../nodes/node_status.ts';
import { watch } from './watch.ts';

type Rebalance = RepairStatus['rebalance'];

/** Runs `s3d admin rebalance status|start|stop`. */
export async function rebalance(call: Call): Promise<number | undefined> {
  const client = await AdminClient.open(call);
  if (call.verb !== 'status') await client.send('POST', `/rebalance/${call.verb}`);
  return watch(call, { client, name: 'rebalance', state, lines });
}

/** Warns that the emptying of a node, which the store has just accepted, won't begin. */
export async function warnIfStopped(call: Call): Promise<void> {
  try {
    const { stopped } = await (await AdminClient.open(call)).get<Rebalance>('/rebalance');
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
    isDone: !active,
    text: lines(answer).join('; '),
    share: counting === true ? undefined : moved / Math.max(moved + left, 1),
  };
}
