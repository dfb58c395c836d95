import {
  answer,
  between,
  boolean,
  described,
  integer,
  json,
  list,
  nullable,
  object,
  ref,
  text,
  type Subject,
} from '../http/notation.ts';

const holder = {
  owner: text,
  token: described(integer, 'Fencing token: greater than that of every earlier holder.'),
  ttl_ms: integer,
  expires_ms: described(
    integer,
    'Earliest end of the lease in log time. Do not compare it with a wall clock.',
  ),
};

/** Distributed locks. */
export const locks: Subject = {
  schemas: {
    LockHolder: object(holder),
    LockWaiter: object({ owner: text }),
    LockStatus: object({ name: text, holder: nullable(ref('LockHolder')), waiters: list(ref('LockWaiter')) }),
    LockPage: object({
      locks: list(ref('LockStatus')),
      next: described(nullable(text), 'start_after of the next page.'),
    }),
    LockGrant: object({ name: text, id: text, ...holder, waited_ms: integer }),
    LockRenewal: object({ name: text, ...holder }),
    LockRelease: object({ released: described(boolean, 'False if there was no such holder or waiter.') }),
  },
  routes: {
    'GET /v1/lock': {
      id: 'listLocks',
      summary: 'Lists the locks that have a holder or waiters.',
      query: { 'prefix?': text, 'start_after?': text, 'limit?': between(1, 1000) },
      answers: { 200: answer('LockPage') },
    },
    'GET /v1/lock/{name}': {
      id: 'getLock',
      summary: 'Returns the holder and the queue of a lock.',
      answers: { 200: answer('LockStatus') },
    },
    'POST /v1/lock/{name}': {
      id: 'acquireLock',
      summary: 'Acquires a lock. Fails with LockHeld if it is not free within wait_ms.',
      body: json(
        object({
          'id?': described(text, 'Unique ID of this acquisition, by which a retry is recognized.'),
          'owner?': described(text, 'Description of the caller, for listings.'),
          'ttl_ms?': described(between(1000, 3_600_000), 'Duration of the lease. Default: 30 s.'),
          'wait_ms?': described(between(0, 60_000), 'Maximum wait in the queue. Default: 0.'),
          'keep_place?': described(
            boolean,
            'Stay in the queue after wait_ms, to ask again with the same id.',
          ),
        }),
      ),
      answers: { 200: answer('LockGrant') },
    },
    'POST /v1/lock/{name}/renew': {
      id: 'renewLock',
      summary: "Restarts the lease. Fails with LockLost if the token is not the holder's.",
      body: json(object({ token: integer })),
      answers: { 200: answer('LockRenewal') },
    },
    'DELETE /v1/lock/{name}': {
      id: 'releaseLock',
      summary: 'Releases a lock or leaves its queue. Needs either token or id.',
      query: { 'token?': integer, 'id?': text },
      answers: { 200: answer('LockRelease') },
    },
  },
};
