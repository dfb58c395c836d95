import { expect, test } from 'vitest';
import { z } from 'zod';
import { UserRefusedError } from '../../iam/store/user_refusals.ts';
import { users } from '../users/api.ts';
import { answerErrors } from './errors.ts';
import { ControlRefusedError } from '../../control/refused_error.ts';
import { anyObject, text, wholeNumber } from './route.ts';
import { Router } from './router.ts';

const echo = { id: 'echo', summary: '', answer: anyObject() };
const router = new Router({
  'GET /things/{id}': {
    ...echo,
    path: z.object({ id: wholeNumber(0, 9) }),
    query: z.strictObject({ all: z.boolean().default(false), prefix: text.optional() }),
  },
  'POST /users/import': { ...users['POST /users/import'], ...echo },
  'POST /failure': echo,
});
let failure: Error;
const logged: unknown[] = [];
router.use((c, next) => {
  c.set('payload', { kind: 'unsigned' });
  c.set('confirmKey', async () => undefined);
  return next();
});
router.serve('GET /things/{id}', ({ path, query }) => ({ ...path, ...query }));
router.serve('POST /users/import', ({ body }) => body);
router.serve('POST /failure', () => Promise.reject(failure));
router.onError(answerErrors({ error: (fields) => void logged.push(fields) }));

async function send(method: string, path: string, body?: object): Promise<[number, unknown]> {
  const response = await router.request(path, {
    method,
    body: body === undefined ? null : JSON.stringify(body),
  });
  return [response.status, await response.json()];
}

test('a handler gets parameters in the types of their schemas', async () => {
  expect(await send('GET', '/things/7?all=true&prefix=1')).toEqual([200, { id: 7, all: true, prefix: '1' }]);
  expect(await send('GET', '/things/7')).toEqual([200, { id: 7, all: false }]);
});

test.each([
  ['/things/1.5', 'id: expected a whole number from 0 to 9'],
  ['/things/1?al=true', 'al: unknown parameter; expected all, prefix'],
  ['/things/1?prefix=a&prefix=b', 'prefix: expected only one value'],
])('%s is refused', async (path, message) => {
  expect(await send('GET', path)).toEqual([400, { error: 'InvalidArgument', message }]);
});

test.each([
  [
    { version: 1, users: [{ name: 'ann', account_id: '2' }] },
    'users.0.policy: the field is missing; expected a list',
  ],
  [{ users: [] }, 'version: the field is missing; expected 1 or 2'],
  [undefined, 'body: the body is missing; expected an object'],
])('the body %j is told what it lacks', async (body, message) => {
  expect(await send('POST', '/users/import', body)).toEqual([400, { error: 'InvalidArgument', message }]);
});

test.each([
  [new ControlRefusedError('unknown_member', 'why'), 409],
  [new ControlRefusedError('InvalidArgument', 'why'), 400],
  [new UserRefusedError('NoSuchUser', 'why'), 404],
])('the refusal $code has its status', async (error, status) => {
  failure = error;
  expect(await send('POST', '/failure')).toEqual([status, { error: error.code, message: 'why' }]);
});

test("a stored row that doesn't fit its schema is logged, and not blamed on the client", async () => {
  failure = text.safeParse(1).error!;
  expect(await send('POST', '/failure')).toMatchObject([500, { error: 'InternalError' }]);
  expect(logged).toMatchObject([{ err: failure }]);
});
