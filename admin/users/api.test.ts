import { expect, test } from 'vitest';
import { users } from './api.ts';

test('an import takes 5,000 users with a policy each', () => {
  const { body, maxBodyBytes } = users['POST /users/import'];
  const user = {
    account_id: '1',
    policy: [],
    inline_policies: [{ name: 'own', document: 'x'.repeat(2048) }],
  };
  const file = { version: 2, users: Array.from({ length: 5000 }, (_, at) => ({ ...user, name: `u${at}` })) };
  expect(body.safeParse(file).error).toBeUndefined();
  expect(JSON.stringify(file).length).toBeLessThan(maxBodyBytes);
});
