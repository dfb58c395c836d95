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
    await change(call, 'DELETE /sets/{id}', { path: { id }, done });
    return warnIfStopped(call);
  }
  if (verb === 'activate')
    return change(call, 'POST /sets/{id}/activate', {
      path: { id },
      done: `the nodes of set ${id} are active`,
    });
  await change(call, 'POST /sets/{id}/drain', { path: { id }, done: `set ${id} is being drained` });
  return warnIfStopped(call);
}
