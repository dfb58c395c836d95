import { z } from 'zod';
import { named, text, type Json, type Routes } from '../http/route.ts';

const eventId = text.regex(/^[0-9a-f]{28}$/, "expected an event's ID of 28 hexadecimal digits");
const path = z.object({ destination: text.regex(/^[\w-]{1,64}$/, "expected a destination's name") });
const cursor = eventId.optional().describe('`next` of the previous page.');
const next = text.nullable().describe('Null on the last page.');

const refusedEvent = named('RefusedEvent', {
  id: text.describe('ID that the destination gets with the event.'),
  event: text.describe('Name of the event.'),
  bucket: text,
  key: text,
  refused_at: z.iso.datetime(),
  reason: text,
  message: text.describe('The event as JSON text.'),
});
export type RefusedEvent = Json<typeof refusedEvent>;

const change = {
  path,
  body: z.strictObject({
    id: eventId.optional().describe('Only this event. Default: one page of them.'),
    cursor,
  }),
  answer: named('RefusedEventsChange', { count: z.int().describe('Number of the events.'), next }),
};

/** Events that destinations have refused for good. */
export const events = {
  'GET /refused-events': {
    id: 'listRefusingDestinations',
    summary: 'Returns the destinations that have refused events, also removed ones.',
    answer: named('RefusingDestinations', { destinations: z.array(text) }),
  },
  'GET /refused-events/{destination}': {
    id: 'listRefusedEvents',
    summary: 'Returns one page of the events that a destination has refused, oldest first.',
    path,
    query: z.strictObject({ cursor }),
    answer: named('RefusedEvents', { events: z.array(refusedEvent), next }),
  },
  'POST /refused-events/{destination}/resend': {
    id: 'resendRefusedEvents',
    summary: 'Puts refused events at the end of their queue, so they come after later events of their keys.',
    ...change,
  },
  'POST /refused-events/{destination}/discard': {
    id: 'discardRefusedEvents',
    summary: 'Deletes refused events.',
    ...change,
  },
} satisfies Routes;
