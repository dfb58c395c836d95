import { expect, test } from 'vitest';
import { UndeliverableError } from '../../../backend/notifications/destination.ts';
import { brokerTests, maxMessageBytes } from './scenario.ts';
import { prepareMosquitto } from './servers/mosquitto.ts';

const { broker, send } = brokerTests(prepareMosquitto, {
  nodes: 3,
  rs: { data: 2, parity: 1 },
  databases: 1,
});

test("a message has MinIO's fields and the event's ID, and is not delivered if the broker drops it", async () => {
  const [first] = broker().packets;
  expect(first?.properties?.userProperties).toEqual({ 'x-s3d-event-id': 'id-1' });
  expect(JSON.parse(String(first?.payload))).toMatchObject({
    EventName: 's3:ObjectCreated:Put',
    Key: 'photos/secure',
  });
  await expect(send({ topic: 's3/other' })).rejects.toThrow('nobody has subscribed');
  await expect(send({ topic: 'forbidden' })).rejects.toThrow('Not authorized');
  await expect(send({}, { key: 'x'.repeat(2 * maxMessageBytes) })).rejects.toThrow(UndeliverableError);
});
