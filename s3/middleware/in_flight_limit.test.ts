import { Hono } from 'hono';
import { expect, it } from 'vitest';
import { S3Error } from '../errors.ts';
import type { Exchange, S3Env } from '../exchange.ts';
import { inFlightLimit } from './in_flight_limit.ts';

interface Client {
  readonly signed: boolean;
  readonly address: string;
  readonly key?: string;
}

/** Returns a function that begins a request and tells whether it got a slot. Requests with a slot go on until `end`. */
function limited(max: number) {
  const app = new Hono<S3Env>();
  const exchanges: Exchange[] = [];
  let next: Client = { signed: false, address: '' };
  app.use(async (c, following) => {
    const exchange = {
      caller: { kind: next.signed ? 'signed' : 'anonymous', credential: { accessKeyId: next.key ?? 'AK' } },
      remoteAddress: next.address,
      access: {},
      onSettled: [],
    } as unknown as Exchange;
    c.set('exchange', exchange);
    exchanges.push(exchange);
    await following();
  });
  const limit = inFlightLimit({ max });
  app.use((c, next) => {
    limit(c.get('exchange'));
    return next();
  });
  app.all('/', (c) => c.text(''));
  app.onError((error, c) => c.text(error instanceof S3Error ? error.code : '', 503));
  return {
    begin: async (client: Client): Promise<boolean> => {
      next = client;
      return (await app.request('/')).status === 200;
    },
    end: (): void => {
      for (const { onSettled } of exchanges) for (const done of onSettled.splice(0)) done();
    },
  };
}

async function count(times: number, begin: () => Promise<boolean>): Promise<number> {
  let begun = 0;
  for (let i = 0; i < times; i += 1) if (await begin()) begun += 1;
  return begun;
}

it('leaves slots for other clients and for signed requests', async () => {
  const slots = limited(100);
  const anonymous = (address: string) => () => slots.begin({ signed: false, address });
  const signed = () => slots.begin({ signed: true, address: '192.0.2.1' });
  for (let round = 0; round < 2; round += 1) {
    expect(await count(200, anonymous('192.0.2.1'))).toBe(50);
    expect(await count(200, anonymous('2001:db8::1'))).toBe(25);
    expect(await count(200, anonymous('2001:db8::2'))).toBe(0);
    expect(await count(200, signed)).toBe(25);
    slots.end();
  }
  expect(await count(200, signed)).toBe(100);
  expect(await count(1, anonymous('192.0.2.2'))).toBe(0);
});

it('has a limited reserve for other keys when one key has taken all slots', async () => {
  const slots = limited(100);
  const of = (key: string) => () => slots.begin({ signed: true, address: '192.0.2.1', key });
  expect([await count(200, of('a')), await count(200, of('b')), await count(200, of('c'))]).toEqual([
    100, 8, 4,
  ]);
});
