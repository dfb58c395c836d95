import type { Call } from '../../cli/call.ts';
import { UsageError } from '../../../server/errors.ts';
import { AdminClient, change } from '../client/admin_client.ts';

export async function status(call: Call): Promise<void> {
  const { repair } = await (await AdminClient.open(call)).call('GET /nodes');
  if (repair === null) throw new UsageError('the metadata database does not answer', { kind: 'unavailable' });
  call.output.result(repair.audit, JSON.stringify(repair.audit, undefined, 2).split('\n'));
}

export function resume(call: Call): Promise<void> {
  return change(call, 'POST /audit/resume', { done: 'the audit goes on' });
}

export function approve(call: Call): Promise<void> {
  return change(call, 'POST /audit/approve', { done: 'the next audit deletes the orphans that it finds' });
}
