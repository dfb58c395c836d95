import { expect, test } from 'vitest';
import { brokerTests } from '../scenario.ts';
import { prepareRabbitmq } from '../servers/rabbitmq.ts';

const { broker, send } = brokerTests(prepareRabbitmq, { nodes: 0, databases: 0 });

test("a message has MinIO's headers and fields and the event's ID", async () => {
  const [first] = await broker().read();
  expect(first?.properties).toMatchObject({
    contentType: 'application/json',
    deliveryMode: 2,
    messageId: 'id-1',
    headers: { 'minio-bucket': 'photos', 'minio-event': 's3:ObjectCreated:Put' },
  });
  expect(JSON.parse(String(first?.content))).toMatchObject({
    EventName: 's3:ObjectCreated:Put',
    Key: 'photos/secure',
  });
});

test('a certificate alone logs in, and what no queue takes is not delivered', async () => {
  await send({ username: undefined, password: undefined });
  await expect(send({ routing_key: 'other' })).rejects.toThrow('no queue is bound');
  await expect(send({ exchange: 'missing' })).rejects.toThrow('NOT_FOUND');
  const full = { arguments: { 'x-max-length': 0, 'x-overflow': 'reject-publish' } };
  await broker().withChannel((channel) => channel.assertQueue('full', full));
  await expect(send({ exchange: '', routing_key: 'full' })).rejects.toThrow('nacked');
});
