import { expect, test } from 'vitest';
import type { Naming } from '../../auth/policy/minio/foreign_names.ts';
import { openStores } from '../../backend/migration/testing/stores.ts';
import { dialects } from '../../base/dialect/dialect.ts';
import { findEffects } from '../../control/dialect/effects.ts';
import { ownKeysPolicy } from '../../iam/minio/own_keys.ts';
import { memoryDirectory, testActor } from '../../iam/testing/memory_directory.ts';
import { minioApi } from './minio_api.ts';

const accountId = '1';
const asMinio = { accountId, isMinio: true };

async function open(ldap: Naming['ldap'], dialect = dialects.minio) {
  const { directory } = memoryDirectory({ dialect: () => dialect, ldap: () => ldap });
  const home = (key: string) => {
    const Statement = [{ Effect: 'Allow', Action: 's3:*', Resource: `arn:aws:s3:::home/\${${key}}/*` }];
    return { name: 'home', document: JSON.stringify({ Version: '2012-10-17', Statement }) };
  };
  const users = {
    ann: home('aws:username'),
    bob: home('ldap:username'),
    cy: ownKeysPolicy({ mayCreate: true }),
  };
  await directory.change(testActor, async (change) => {
    for (const [name, policy] of Object.entries(users))
      await change.create({ kind: 'user', accountId, name }, { inlinePolicies: [policy] });
  });
  return directory;
}

test.each([
  [asMinio, 'minio', ['ann, bob', 'ann, bob, cy']],
  [{ accountId, isMinio: false }, 'minio', ['bob', 'bob']],
  [{ ...asMinio, accountId: '2' }, 'minio', ['1:bob']],
  [asMinio, 'aws', []],
  [undefined, 'minio', []],
] as const)('health names the users beside %j in the dialect %s', async (ldap, dialect, names) => {
  const identities = { directory: await open(ldap, dialects[dialect]) };
  const notes = (await minioApi.suggestions?.({ identities } as never)()) ?? [];
  expect(notes.map(({ problem }) => problem.split(': ')[1])).toEqual(names);
});

test("the preview of the dialect's change lists who gains or loses a folder", async () => {
  const { context: engine } = await openStores();
  const store = { engine, state: engine.state, directory: await open(asMinio) };
  const { signal } = new AbortController();
  expect(await findEffects(store, { to: 'minio', signal })).toMatchObject([
    { kind: 'closes', examples: ['ann', 'bob'] },
    { kind: 'closes', examples: ['ann', 'bob', 'cy'] },
  ]);
  expect(await findEffects(store, { to: 'aws', signal })).toMatchObject([
    { kind: 'opens', examples: ['ann', 'bob'] },
    { kind: 'opens', examples: ['ann', 'bob', 'cy'] },
  ]);
});
