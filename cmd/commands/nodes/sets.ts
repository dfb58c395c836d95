import type { Call } from '../../cli/call.ts';
import { change } from '../client/admin_client.ts';
import { warnIfStopped } from '../maintenance/rebalance.ts';

/** Runs `s3d admin set drain|activate|remove S`. */
export async function changeSet(call: Call): Promise<void> {
  const { verb } = call;
  const id = call.arg(0);
  if (!/^\d{1,5}$/.test(id)) throw call.mistake(`the id of a set expected, got '${id}'`);
  if (verb === 'remove') {
    const done = `set ${id} is being emptied, and its nodes are removed once every object is whole in another set`;
    await change(call, { method: 'DELETE', path: `/sets/${id}`, done });
    return warnIfStopped(call);
  }
  const done = verb === 'drain' ? `set ${id} is being drained` : `the nodes of set ${id} are active`;
  await change(call, { method: 'POST', path: `/sets/${id}/${verb}`, done });
  if (verb === 'drain') await warnIfStopped(call);
}
