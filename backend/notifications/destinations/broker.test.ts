import { expect, test } from 'vitest';
import { BrokerDestination, RefusedError, type Link, type Publish } from './broker.ts';

const event = { id: '1', body: '{}' };
const never = new AbortController().signal;

function open(publish: Publish): { destination: BrokerDestination; links: Link[] } {
  const links: Link[] = [];
  const destination = new BrokerDestination({
    name: 'bus',
    type: 'mqtt',
    readLogin: async () => ({ password: 'sesame', tls: {} }),
    connect: async (link) => {
      links.push(link);
      return publish;
    },
  });
  return { destination, links };
}

test('a refusal keeps the connection, any other error ends it, and no error has the password', async () => {
  let error: Error = new RefusedError('no queue');
  const { destination, links } = open(() => Promise.reject(error));
  await expect(destination.deliver(event, never)).rejects.toThrow('no queue');
  error = new AggregateError([new Error('unknown command AUTH sesame')], 'failed');
  await expect(destination.deliver(event, never)).rejects.toThrow(
    /failed: unknown command AUTH \[withheld\]$/,
  );
  expect(links.map(({ signal }) => signal.aborted)).toEqual([true]);
  await expect(destination.deliver(event, never)).rejects.toThrow();
  expect(links).toHaveLength(2);
});

test('a delivery that is given up ends its connection, so that the library can not send it later', async () => {
  const late = new AbortController();
  const { destination, links } = open(() => {
    queueMicrotask(() => late.abort(new Error('too late')));
    return new Promise(() => undefined);
  });
  const deliveries = [destination.deliver(event, never), destination.deliver(event, late.signal)];
  await Promise.all(deliveries.map((delivery) => expect(delivery).rejects.toThrow('too late')));
  expect(links.map(({ signal }) => signal.aborted)).toEqual([true]);
});
