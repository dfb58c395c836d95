import { z } from 'zod';
import { named, text, wholeNumber, type Routes } from '../http/route.ts';

const lockHolder = named('LockHolder', {
  owner: text,
  token: z.int().describe('Fencing token: greater than that of every earlier holder.'),
  ttl_ms: z.int(),
  expires_ms: z.int().describe('Earliest end of the lease in log time. Do not compare it with a wall clock.'),
});
const holder = lockHolder.shape;

const lockWaiter = named('LockWaiter', { owner: text });

const lockStatus = named('LockStatus', {
  name: text,
  holder: lockHolder.nullable(),
  waiters: z.array(lockWaiter),
});

/** Distributed locks. The database's REST service has the same routes, so `s3db/locks` checks their requests. */
export const locks = {
  'GET /v1/lock': {
    id: 'listLocks',
    summary: 'Lists the locks that have a holder or waiters.',
    query: z.object({
      prefix: text.optional(),
      start_after: text.optional(),
      limit: wholeNumber(1, 1000).optional(),
    }),
    answer: named('LockPage', {
      locks: z.array(lockStatus),
      next: text.nullable().describe('start_after of the next page.'),
    }),
  },
  'GET /v1/lock/{name}': {
    id: 'getLock',
    summary: 'Returns the holder and the queue of a lock.',
    answer: lockStatus,
  },
  'POST /v1/lock/{name}': {
    id: 'acquireLock',
    summary: 'Acquires a lock. Fails with LockHeld if it is not free within wait_ms.',
    body: z.object({
      id: text.optional().describe('Unique ID of this acquisition, by which a retry is recognized.'),
      owner: text.optional().describe('Description of the caller, for listings.'),
      ttl_ms: wholeNumber(1000, 3_600_000).optional().describe('Duration of the lease. Default: 30 s.'),
      wait_ms: wholeNumber(0, 60_000).optional().describe('Maximum wait in the queue. Default: 0.'),
      keep_place: z
        .boolean()
        .optional()
        .describe('Stay in the queue after wait_ms, to ask again with the same id.'),
    }),
    answer: named('LockGrant', { name: text, id: text, ...holder, waited_ms: z.int() }),
  },
  'POST /v1/lock/{name}/renew': {
    id: 'renewLock',
    summary: "Restarts the lease. Fails with LockLost if the token is not the holder's.",
    body: z.object({ token: z.int() }),
    answer: named('LockRenewal', { name: text, ...holder }),
  },
  'DELETE /v1/lock/{name}': {
    id: 'releaseLock',
    summary: 'Releases a lock or leaves its queue. Needs either token or id.',
    query: z.object({ token: z.int().optional(), id: text.optional() }),
    answer: named('LockRelease', {
      released: z.boolean().describe('False if there was no such holder or waiter.'),
    }),
  },
} satisfies Routes;
