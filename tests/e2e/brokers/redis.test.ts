import { expect, test } from 'vitest';
import { brokerTests } from './scenario.ts';
import { recordOf } from './servers/broker.ts';
import { prepareRedis } from './servers/redis.ts';

const { broker, send } = brokerTests(prepareRedis, { nodes: 0, databases: 0, top: 'gateways = 2' });

test("a stream has the event's ID and key, and the list and the hash are those of MinIO", async () => {
  const { ask } = broker();
  for (const format of ['stream', 'access', 'namespace']) {
    for (const key of ['a b', 'gone']) await send({ format, key: format }, { key });
    await send({ format, key: format }, { key: 'gone', event: 'LifecycleExpiration:Delete' });
  }
  const [[, fields]] = await ask<[[string, string[]]]>('XRANGE', 'stream', '-', '+');
  expect(fields.slice(0, 5)).toEqual(['id', 'id-1', 'key', 'photos/a b', 'event']);
  const record = recordOf(fields[5]!);
  expect(JSON.parse(await ask('LINDEX', 'access', '0'))).toEqual([
    { Event: [record], EventTime: '1970-01-01T00:00:00.000Z' },
  ]);
  expect(await ask('HGETALL', 'namespace')).toEqual(['photos/a b', JSON.stringify({ Records: [record] })]);
  await expect(send({ key: 'access' })).rejects.toThrow('WRONGTYPE');
});
