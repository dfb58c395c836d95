import { given } from '../../../base/given.ts';
import type { Call } from '../../cli/call.ts';
import { AdminClient } from '../client/admin_client.ts';

/** `s3d admin access explain`. */
export async function explain(call: Call): Promise<void> {
  const context = new Map<string, string[]>();
  for (const pair of call.list('context')) {
    const at = pair.indexOf('=');
    if (at < 1) throw call.mistake(`-context must be KEY=VALUE, got '${pair}'`);
    const key = pair.slice(0, at);
    context.set(key, [...(context.get(key) ?? []), pair.slice(at + 1)]);
  }
  const client = await AdminClient.open(call);
  const answer = await client.call('POST /access/explain', {
    body: {
      ...{ caller: call.arg(0), action: call.arg(1), resource: call.arg(2) },
      ...given({ account_id: call.text('account') }),
      context: Object.fromEntries(context),
    },
  });
  const missing = answer.missing_keys.join(', ');
  call.output.listing(answer, [
    answer.decision === 'implicitDeny' ? `denied, because ${answer.reason}` : answer.reason,
    `principal: ${answer.principal}`,
    `resource: ${answer.resource}`,
    ...(missing === '' ? [] : [`note: these condition keys had no value (see -context): ${missing}`]),
    ...answer.notes.map((note) => `note: ${note}`),
  ]);
}
