import { expect, onTestFinished, test } from 'vitest';
import { DistributedState } from '../../../backend/distributed/distributed_state.ts';
import { memoryDirectory, testActor } from '../../../iam/testing/memory_directory.ts';
import { PostgresServer } from '../../harness/postgres_server.ts';
import { openDatabase } from './support.ts';

test('ten changes of identities on two gateways all succeed, and only one gets a name', async () => {
  const server = await PostgresServer.create();
  onTestFinished(() => server.remove());
  const { url } = await server.createDatabase();
  const open = async () => {
    const database = await openDatabase(url);
    onTestFinished(() => database.close());
    return memoryDirectory({ state: new DistributedState(database) }).directory;
  };
  const [first, second] = [await open(), await open()];
  const accountId = '111111111111';
  const addUser = (name: string, at: number) =>
    (at % 2 === 0 ? first : second).change(testActor, (change) =>
      change.create({ kind: 'user', accountId, name }, { groups: ['staff'] }),
    );
  await first.change(testActor, (change) => change.create({ kind: 'group', accountId, name: 'staff' }));
  await Promise.all(Array.from({ length: 10 }, (_, at) => addUser(`user-${at}`, at)));
  const outcomes = await Promise.allSettled(['ann', 'Ann'].map(addUser));
  expect(outcomes.filter(({ status }) => status === 'rejected')).toMatchObject([
    { reason: { code: 'AlreadyExists' } },
  ]);
  expect(await Array.fromAsync(second.holders(accountId, { group: 'staff' }))).toHaveLength(11);
});
