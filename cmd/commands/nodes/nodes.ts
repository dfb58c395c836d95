import type { NodeList, Rebalance } from '../../../admin/cluster/api.ts';
import { parseAddress } from '../../../base/http/address.ts';
import { given } from '../../../base/given.ts';
import type { Call } from '../../cli/call.ts';
import { follow, type WorkState } from '../../cli/follow.ts';
import { counted } from '../../../base/text/counted.ts';
import { UsageError } from '../../../server/errors.ts';
import { AdminClient, change } from '../client/admin_client.ts';
import { warnIfStopped } from '../maintenance/rebalance.ts';
import { nodeStatus, stoppedText } from './node_status.ts';

const noNodesText =
  "this store keeps its objects in one folder, so it has no shard nodes; 's3d admin health' shows its state";

export async function status(call: Call): Promise<void> {
  const answer = await (await AdminClient.open(call)).call('GET /nodes');
  const isOneFolder = answer.nodes.length === 0 && answer.protection === undefined;
  call.output.result(answer, isOneFolder ? [noNodesText] : nodeStatus(answer));
}

export function add(call: Call): Promise<void> {
  const id = idOf(call);
  const body = {
    id,
    ...addressOf(call),
    ...given({ weight: call.number('weight'), set: call.number('set') }),
    ...placeOf(call),
  };
  return change(call, 'POST /nodes', { body, done: `node ${id} is a member; shards are moved to it` });
}

export async function drain(call: Call): Promise<void> {
  const id = idOf(call);
  await change(call, 'POST /nodes/{id}/drain', { path: { id }, done: `node ${id} is being drained` });
  await warnIfStopped(call);
}

export function activate(call: Call): Promise<void> {
  const id = idOf(call);
  return change(call, 'POST /nodes/{id}/activate', { path: { id }, done: `node ${id} is active` });
}

export function replace(call: Call): Promise<void> {
  const id = idOf(call);
  const done = `node ${id} is looked for at ${call.text('address') ?? ''}; what it lacks is rebuilt there`;
  return change(call, 'POST /nodes/{id}/replace', { path: { id }, body: addressOf(call), done });
}

export function weigh(call: Call): Promise<void> {
  const id = idOf(call);
  const body = { weight: call.toNumber(call.arg(1), 'the weight') };
  const done = `node ${id} has another weight; shards are moved`;
  return change(call, 'POST /nodes/{id}/weight', { path: { id }, body, done });
}

export function locate(call: Call): Promise<void> {
  const id = idOf(call);
  const body = placeOf(call);
  if (Object.keys(body).length === 0) throw call.mistake('-zone or -rack expected');
  const done = `the host of node ${id} has its new place; zones and racks count once every node has one`;
  return change(call, 'POST /nodes/{id}/locate', { path: { id }, body, done });
}

export async function balance(call: Call): Promise<void> {
  const done = 'placement is balanced, and nodes of weight 1 weigh by capacity; shards are moved';
  await change(call, 'POST /nodes/balance', { done });
  await warnIfStopped(call);
}

export async function remove(call: Call): Promise<number | undefined> {
  const id = idOf(call);
  const done = `node ${id} is being emptied, and removed once every object is whole elsewhere`;
  await change(call, 'DELETE /nodes/{id}', { path: { id }, done });
  await warnIfStopped(call);
  if (!call.has('wait')) return undefined;
  const client = await AdminClient.open(call);
  const left = await follow(call.output, {
    read: async () => removalState(id, await client.call('GET /nodes')),
    again: `s3d admin node remove ${id} -wait`,
  });
  if (left === undefined)
    call.output.result({ status: 'removed' }, `node ${id} is removed; it may be switched off`);
  return left;
}

export function removalState(id: number, { nodes, repair }: NodeList): WorkState {
  const { membership } = nodes.find((node) => node.id === id) ?? {};
  if (membership === undefined) return { stage: 'unknown', text: `the gateway does not list node ${id}` };
  if (membership === 'removed') return { stage: 'done', text: '' };
  if (membership !== 'removing')
    throw new UsageError(`node ${id} is ${membership} again`, { kind: 'refused' });
  if (repair === null) return { stage: 'running', text: 'the metadata database does not answer' };
  if (repair.rebalance.stopped === true) return { stage: 'running', text: stoppedText };
  const { counting, objects_left: left, objects_moved: moved, eta_s: seconds } = repair.rebalance;
  if (counting === true) return { stage: 'running', text: 'counting the objects that must be moved' };
  return {
    stage: 'running',
    text: reasonToWait(repair.rebalance) ?? `${left} objects left, ${seconds} s`,
    share: left === 0 ? 1 : moved / (moved + left),
  };
}

/** Returns what a removal waits for when nothing more can be moved now. */
function reasonToWait({ objects_left: left, waiting, full_nodes: full = [] }: Rebalance): string | undefined {
  if (left === 0)
    return 'waiting for uploads to end; after a crash, about 45 minutes by default (3/4 of [gc] epoch)';
  if (left !== waiting) return undefined;
  const objects = counted(left, 'object waits', 'objects wait');
  return full.length > 0
    ? `${objects} for room on node ${full.join(', ')}`
    : `${objects} for a node that is down, for 's3d admin code status' to show recoding done, or until [gc] delay (by default an hour) after the last move`;
}

function idOf(call: Call): number {
  return call.toNumber(call.arg(0), 'the id of a node');
}

function placeOf(call: Call): { readonly zone?: string; readonly rack?: string } {
  return given({ zone: call.text('zone'), rack: call.text('rack') });
}

function addressOf(call: Call): { host: string; port: number } {
  const text = call.text('address') ?? '';
  const address = parseAddress(text);
  if (address === undefined) throw call.mistake(`-address HOST:PORT expected, got '${text}'`);
  return address;
}
