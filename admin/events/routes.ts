import type { Hono } from 'hono';
import type { DeadLetter, DeadLetters } from '../../backend/notifications/dead_letters.ts';
import { summaryOfEvent } from '../../backend/notifications/event_json.ts';
import { isoTime } from '../../base/time/iso_time.ts';
import { ControlRefusedError } from '../../control/refused_error.ts';
import { Router } from '../http/router.ts';
import type { AdminEnv } from '../options.ts';
import { events as api, type RefusedEvent } from './api.ts';

/** @param hasDestination returns whether the store has a destination with this name */
export function eventRoutes(
  letters: DeadLetters,
  hasDestination: (name: string) => Promise<boolean>,
): Hono<AdminEnv> {
  const router = new Router(api);

  router.serve('GET /refused-events', async () => ({ destinations: await letters.destinations() }));
  router.serve('GET /refused-events/{destination}', async ({ path, query }) => {
    const { items, next } = await letters.list({ ...path, ...query });
    const isEmpty = items.length === 0 && query.cursor === undefined;
    if (isEmpty && !(await hasDestination(path.destination))) throw noDestination(path.destination);
    return { events: items.map(eventJson), next: next ?? null };
  });
  for (const verb of ['resend', 'discard'] as const) {
    router.serve(`POST /refused-events/{destination}/${verb}`, async ({ path: { destination }, body }, c) => {
      c.set('subject', { id: body.id ?? 'all' });
      const exists = await hasDestination(destination);
      // Events of a removed destination would expire in its queue.
      if (verb === 'resend' && !exists) throw noDestination(destination);
      const { items, next } = await letters[verb]({ destination, ...body });
      if (items.length === 0 && body.id !== undefined)
        throw new ControlRefusedError('NoSuchEvent', `${destination} has no refused event ${body.id}`);
      if (items.length === 0 && body.cursor === undefined && !exists) throw noDestination(destination);
      return { count: items.length, next: next ?? null };
    });
  }
  return router;
}

function noDestination(name: string): ControlRefusedError {
  return new ControlRefusedError('NoSuchConnection', `no destination of events is named ${name}`);
}

function eventJson({ id, body, reason, refusedMs }: DeadLetter): RefusedEvent {
  const { name, path } = summaryOfEvent(body);
  const [bucket = '', ...key] = path.split('/');
  const event = name.startsWith('s3:') ? name : `s3:${name}`;
  return { id, event, bucket, key: key.join('/'), refused_at: isoTime(refusedMs), reason, message: body };
}
