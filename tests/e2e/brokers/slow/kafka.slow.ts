import { expect, test } from 'vitest';
import { brokerTests } from '../scenario.ts';
import { prepareKafka } from '../servers/kafka.ts';

const { broker, send } = brokerTests(prepareKafka, { nodes: 0, databases: 0 });

test("a message has MinIO's key and fields and the event's ID, and a missing topic is created", async () => {
  const message = (await broker().read()).find(({ key }) => String(key) === 'photos/secure');
  expect(message?.headers.map((header) => header.map(String))).toEqual([['x-s3d-event-id', 'id-1']]);
  expect(JSON.parse(String(message?.value))).toMatchObject({
    EventName: 's3:ObjectCreated:Put',
    Key: 'photos/secure',
  });
  await expect.poll(() => send({ topic: 'new' })).toBeUndefined();
});
