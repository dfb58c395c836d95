import { counted } from '../../../base/text/counted.ts';
import type { Call } from '../../cli/call.ts';
import { AdminClient } from '../client/admin_client.ts';

/** `s3d admin events list`. */
export async function listEvents(call: Call): Promise<void> {
  const client = await AdminClient.open(call);
  const names = call.args.length > 0 ? call.args : (await client.call('GET /refused-events')).destinations;
  let count = 0;
  for (const destination of names) {
    let cursor: string | undefined;
    do {
      const page = await client.call('GET /refused-events/{destination}', {
        path: { destination },
        query: { cursor },
      });
      for (const one of page.events) {
        const words = [
          destination,
          one.id,
          one.refused_at,
          one.event,
          `${one.bucket}/${one.key}`,
          one.reason,
        ];
        call.output.listing({ destination, ...one }, words.join('  '));
      }
      count += page.events.length;
      cursor = page.next ?? undefined;
    } while (cursor !== undefined);
  }
  if (count === 0) call.output.note('there are no refused events');
}

/** `s3d admin events resend`. */
export async function resendEvents(call: Call): Promise<void> {
  const count = await changeEvents(call, 'resend');
  call.output.result({ count }, `queued ${counted(count, 'event')} again`);
}

/** `s3d admin events discard`. */
export async function discardEvents(call: Call): Promise<void> {
  const count = await changeEvents(call, 'discard');
  call.output.result({ count }, `discarded ${counted(count, 'event')}`);
}

async function changeEvents(call: Call, verb: 'resend' | 'discard'): Promise<number> {
  const [path, id] = [{ destination: call.arg(0) }, call.args[1]];
  if (call.has('all') === (id !== undefined)) throw call.mistake("give either an event's ID or -all");
  const client = await AdminClient.open(call);
  let count = 0;
  let cursor: string | undefined;
  do {
    const page = await client.call(`POST /refused-events/{destination}/${verb}`, {
      path,
      body: { id, cursor },
    });
    count += page.count;
    cursor = page.next ?? undefined;
  } while (cursor !== undefined);
  return count;
}
