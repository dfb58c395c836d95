import { randomBytes } from 'node:crypto';
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { UnavailableError } from '../../s3db/errors.ts';
import { alice, anyone, bob, newBucket, put } from '../../tests/contract/requests.ts';
import { openFixture, type Fixture } from '../engine/testing/fixture.ts';
import { brokerTypes, type NotificationRule } from './configuration.ts';
import { DeliveryWorker, type DeliveryOptions } from './delivery_worker.ts';
import type { QueueObservation } from './destination_queue.ts';
import { UndeliverableError, type Destination } from './destination.ts';
import { webhookDestination } from './destinations/webhook.ts';
import { eventObserver } from './event_observer.ts';
import { queuePrefix } from './queue_rows.ts';
import { stateKey } from '../state/keys.ts';

const silent = { debug: vi.fn(), info: vi.fn(), warn: vi.fn(), error: vi.fn() };
const origin = { requestId: 'R1', principalId: alice.id, sourceAddress: '127.0.0.9' };

interface Received {
  readonly id: string;
  readonly authorization: string | undefined;
  readonly record: {
    readonly eventName: string;
    readonly s3: { readonly object: Readonly<Record<string, unknown>>; readonly configurationId: string };
  };
}

let fixture: Fixture;
let server: Server;
let received: Received[];
let answerWith: (event: Received) => number;
/** IDs of the events that were sent to the path `/mute`. They are answered only while `muteAnswers` is set. */
let unanswered: string[];
let muteAnswers: boolean;
/** Number of requests to `/mute` that the worker has given up. */
let cancelled: number;
/** For what takes milliseconds, but may take much longer on a busy machine. */
const patiently = { timeout: 60_000 };
const workers: DeliveryWorker[] = [];

beforeEach(async () => {
  received = [];
  answerWith = () => 204;
  unanswered = [];
  muteAnswers = false;
  cancelled = 0;
  server = createServer((request, response) => {
    if (request.url === '/mute' && !muteAnswers) {
      unanswered.push(String(request.headers['x-s3d-event-id']));
      response.on('close', () => (cancelled += 1));
      return;
    }
    let text = '';
    request.on('data', (chunk: Buffer) => (text += chunk.toString('utf8')));
    request.on('end', () => {
      const { Records } = JSON.parse(text) as { Records: [Received['record']] };
      const event = {
        id: String(request.headers['x-s3d-event-id']),
        authorization: request.headers.authorization,
        record: Records[0],
      };
      received.push(event);
      response.writeHead(answerWith(event)).end();
    });
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  fixture = await openFixture({
    observers: [
      (ports) =>
        eventObserver({
          ...ports,
          region: 'eu-test-1',
          hasDestination: async (name) => ['hook', 'mute'].includes(name),
          randomBytes,
          logger: silent,
        }),
    ],
  });
});

afterEach(async () => {
  for (const worker of workers.splice(0)) await worker.close();
  await fixture.close();
  server.closeAllConnections();
  await new Promise((resolve) => server.close(resolve));
});

/** Returns a destination that sends to the test's server. */
function webhook(name = 'hook', path = '/'): Destination {
  const { port } = server.address() as AddressInfo;
  return webhookDestination({ name, url: `http://127.0.0.1:${port}${path}`, authorization: 'Bearer t' });
}

function deliver(options: Partial<DeliveryOptions> = {}): DeliveryWorker {
  const worker = new DeliveryWorker({
    state: fixture.state.inner,
    destinations: [webhook()],
    clock: Date.now,
    randomBytes,
    logger: silent,
    holder: 'test',
    maxQueued: 1000,
    retentionMs: 60_000,
    intervalMs: 10,
    backOffMs: { first: 5, longest: 20 },
    ...options,
  });
  workers.push(worker);
  worker.start();
  return worker;
}

async function bucketWith(rules: Partial<NotificationRule>[], owner = alice): Promise<string> {
  const bucket = await newBucket(fixture.engine, owner);
  const full = rules.map((rule, at) => ({
    id: `rule-${at}`,
    kind: 'queue',
    arn: 'arn:s3d:sqs::hook:webhook',
    events: ['s3:ObjectCreated:*'],
    prefix: '',
    suffix: '',
    ...rule,
  }));
  await fixture.engine.updateBucketSettings({
    bucket,
    authorize: anyone,
    change: () => ({ notification: JSON.stringify(full) }),
  });
  return bucket;
}

async function waiting(destination?: string): Promise<number> {
  const page = await fixture.state.inner.scan({
    table: 'state',
    prefix: queuePrefix(destination),
    limit: 10_000,
  });
  return page.items.length;
}

describe('event notifications', () => {
  it('reach a webhook in S3’s form, for the events and keys that were asked for', async () => {
    const { engine } = fixture;
    const bucket = await bucketWith([
      { prefix: 'in/', suffix: '.jpg' },
      { events: ['s3:ObjectRemoved:Delete'] },
    ]);
    await put(engine, { bucket, key: 'in/a b+c.jpg' }, 'picture', { origin });
    await put(engine, { bucket, key: 'in/a.txt' }, 'text', { origin });
    await put(engine, { bucket, key: 'out/a.jpg' }, 'other', { origin });
    await engine.deleteObject({ bucket, key: 'in/a b+c.jpg', authorize: anyone, origin });
    deliver();
    await vi.waitFor(async () => expect(await waiting()).toBe(0), patiently);
    received.sort((a, b) => a.id.localeCompare(b.id));
    expect(received.map(({ authorization }) => authorization)).toEqual(['Bearer t', 'Bearer t']);
    const [made, removed] = received.map(({ record }) => record);
    expect(made).toMatchObject({
      eventVersion: '2.1',
      awsRegion: 'eu-test-1',
      eventName: 'ObjectCreated:Put',
      userIdentity: { principalId: `AWS:${alice.id}` },
      requestParameters: { sourceIPAddress: '127.0.0.9' },
      responseElements: { 'x-amz-request-id': 'R1' },
      s3: {
        configurationId: 'rule-0',
        bucket: { name: bucket, ownerIdentity: { principalId: alice.id }, arn: `arn:aws:s3:::${bucket}` },
        object: { key: 'in/a+b%2Bc.jpg', size: 7, eTag: expect.stringMatching(/^[0-9a-f]{32}$/) as string },
      },
    });
    expect(removed).toMatchObject({ eventName: 'ObjectRemoved:Delete', s3: { configurationId: 'rule-1' } });
    expect(removed?.s3.object).not.toHaveProperty('size');
    expect(String(removed?.s3.object['sequencer']) > String(made?.s3.object['sequencer'])).toBe(true);
  });

  it('for a broker can be asked for only when all gateways know brokers', async () => {
    const mixed = await fixture.another({ requireFormat: () => Promise.reject(new Error('upgrade')) });
    const bucket = await newBucket(mixed);
    const ask = (type: string): Promise<void> =>
      mixed.updateBucketSettings({
        bucket,
        authorize: anyone,
        change: () => ({ notification: JSON.stringify([{ arn: `arn:s3d:sqs::bus:${type}` }]) }),
      });
    await ask('nats');
    for (const type of brokerTypes) await expect(ask(type)).rejects.toThrow('upgrade');
  });

  it('wait where the change is committed, and only there', async () => {
    const bucket = await bucketWith([{}]);
    await put(fixture.engine, { bucket, key: 'a' }, 'x');
    expect(await waiting()).toBe(1);
    const refused = put(fixture.engine, { bucket, key: 'a' }, 'y', { preconditions: { ifNoneMatch: ['*'] } });
    await expect(refused).rejects.toThrow();
    expect(await waiting()).toBe(1);
  });

  it('are tried again until they are acknowledged, and one that never is holds up no other', async () => {
    const bucket = await bucketWith([{}]);
    for (let i = 0; i < 20; i++) await put(fixture.engine, { bucket, key: `k${i}` }, 'x');
    const refusals = new Map<string, number>();
    answerWith = ({ id, record }) => {
      if (record.s3.object['key'] === 'k3') return 500;
      const before = refusals.get(id) ?? 0;
      refusals.set(id, before + 1);
      return before < 1 ? 503 : 200;
    };
    deliver();
    await vi.waitFor(async () => expect(await waiting()).toBe(1), patiently);
    answerWith = () => 200;
    await vi.waitFor(async () => expect(await waiting()).toBe(0), patiently);
    const keys = new Set(received.map(({ record }) => record.s3.object['key']));
    expect(keys.size).toBe(20);
  });

  it('of one key arrive in order, and wait for one that is refused while those of other keys pass', async () => {
    const bucket = await bucketWith([{}]);
    // These are more than one page of the queue.
    const sizes = Array.from({ length: 50 }, (_, at) => at + 1);
    for (const size of sizes)
      for (const key of ['held', 'free']) await put(fixture.engine, { bucket, key }, 'x'.repeat(size));
    const sizesOf = (key: string): unknown[] =>
      received.flatMap(({ record: { s3 } }) => (s3.object['key'] === key ? [s3.object['size']] : []));
    answerWith = ({ record: { s3 } }) => (s3.object['key'] === 'held' && s3.object['size'] === 2 ? 500 : 200);
    deliver();
    await vi.waitFor(() => expect(sizesOf('free')).toHaveLength(50), patiently);
    expect(sizesOf('free')).toEqual(sizes);
    expect([...new Set(sizesOf('held'))]).toEqual([1, 2]);
    answerWith = () => 200;
    await vi.waitFor(async () => expect(await waiting()).toBe(0), patiently);
    expect([...new Set(sizesOf('held'))]).toEqual(sizes);
  });

  it('are given up only for a status that is about their body', async () => {
    const event = { id: '1', body: '{"Records":[{}]}' };
    const final: number[] = [];
    for (const status of [301, 400, 401, 403, 404, 405, 408, 409, 413, 415, 422, 429, 500, 503]) {
      answerWith = () => status;
      const error: unknown = await webhook()
        .deliver(event, AbortSignal.timeout(60_000))
        .catch((one: unknown) => one);
      if (error instanceof UndeliverableError) final.push(status);
    }
    expect(final).toEqual([400, 409, 413, 422]);
  });

  it('survive the gateway that was to deliver them, and come from one gateway at a time', async () => {
    const bucket = await bucketWith([{}]);
    answerWith = () => 500;
    const first = deliver({ backOffMs: { first: 1, longest: 1 } });
    await put(fixture.engine, { bucket, key: 'a' }, 'x');
    await vi.waitFor(() => expect(received.length).toBeGreaterThan(2), patiently);
    await first.close();
    const before = received.length;
    expect(await waiting()).toBe(1);
    answerWith = () => 200;
    deliver();
    deliver();
    await vi.waitFor(async () => expect(await waiting()).toBe(0), patiently);
    expect(received.length).toBe(before + 1);
    expect(new Set(received.map(({ id }) => id)).size).toBe(1);
  });

  it('beyond what may wait are dropped and counted, the oldest first, once their destination was tried', async () => {
    const bucket = await bucketWith([{}]);
    for (let i = 0; i < 12; i++) await put(fixture.engine, { bucket, key: `k${i}` }, 'x');
    const seen: QueueObservation[] = [];
    const observe = (observation: QueueObservation): void => void seen.push(observation);
    answerWith = () => 503;
    const worker = deliver({ maxQueued: 5, observe });
    await vi.waitFor(async () => expect(await waiting()).toBe(5), patiently);
    expect(received.length).toBeGreaterThan(0);
    await worker.close();
    expect(seen.find(({ dropped }) => dropped !== undefined)).toMatchObject({ dropped: 7, queued: 5 });
    received = [];
    answerWith = () => 200;
    deliver();
    await vi.waitFor(async () => expect(await waiting()).toBe(0), patiently);
    expect(received.map(({ record }) => record.s3.object['key']).sort()).toEqual(
      ['k10', 'k11', 'k7', 'k8', 'k9'].sort(),
    );
  });

  it('of one account do not displace those of others', async () => {
    const busy = await bucketWith([{}]);
    const quiet = await bucketWith([{}], bob);
    for (let i = 0; i < 3; i++) await put(fixture.engine, { bucket: quiet, key: `quiet${i}` }, 'x');
    for (let i = 0; i < 12; i++) await put(fixture.engine, { bucket: busy, key: `busy${i}` }, 'x');
    answerWith = () => 503;
    const worker = deliver({ maxQueued: 8 });
    await vi.waitFor(async () => expect(await waiting()).toBe(8), patiently);
    await worker.close();
    received = [];
    answerWith = () => 200;
    deliver();
    await vi.waitFor(async () => expect(await waiting()).toBe(0), patiently);
    expect(received.map(({ record }) => record.s3.object['key']).sort()).toEqual(
      ['busy10', 'busy11', 'busy7', 'busy8', 'busy9', 'quiet0', 'quiet1', 'quiet2'].sort(),
    );
  });

  it('wait during a pause, in a queue that keeps its limit', async () => {
    const bucket = await bucketWith([{}]);
    for (let i = 0; i < 5; i++) await put(fixture.engine, { bucket, key: `k${i}` }, 'x');
    const { job } = deliver({ maxQueued: 3 });
    job.setPaused(true);
    await vi.waitFor(async () => expect(await waiting()).toBe(3), patiently);
    expect(received).toEqual([]);
    job.setPaused(false);
    await vi.waitFor(() => expect(job.status().done).toBe(3), patiently);
    expect(received).toHaveLength(3);
  });

  it('older than may be are delivered all the same where nobody has tried yet', async () => {
    const bucket = await bucketWith([{}]);
    for (let i = 0; i < 20; i++) await put(fixture.engine, { bucket, key: `k${i}` }, 'x');
    let refusals = 5;
    answerWith = () => (refusals-- > 0 ? 503 : 204);
    deliver({ clock: () => Date.now() + 120_000 });
    await vi.waitFor(async () => expect(await waiting()).toBe(0), patiently);
    const keys = new Set(received.map(({ record }) => record.s3.object['key']));
    expect(keys.size).toBe(20);
  });

  it('older than may be go where their destination has taken nothing for long enough', async () => {
    const bucket = await bucketWith([{}]);
    for (let i = 0; i < 20; i++) await put(fixture.engine, { bucket, key: `k${i}` }, 'x');
    answerWith = () => 503;
    const clock = (): number => Date.now() + 120_000;
    const worker = deliver({ clock, patienceMs: 300 });
    await vi.waitFor(async () => expect(await waiting()).toBe(0), patiently);
    await worker.close();
    expect(received.length).toBeGreaterThan(8);
  });

  it('that fail while others arrive go when they are older than may be, not before', async () => {
    const bucket = await bucketWith([{}]);
    for (const key of ['bad', 'good']) await put(fixture.engine, { bucket, key }, 'x');
    answerWith = ({ record }) => (record.s3.object['key'] === 'bad' ? 500 : 204);
    let ahead = 0;
    deliver({ clock: () => Date.now() + ahead, patienceMs: 100 });
    await vi.waitFor(async () => expect(await waiting()).toBe(1), patiently);
    const tried = received.length;
    await vi.waitFor(() => expect(received.length).toBeGreaterThan(tried + 20), patiently);
    expect(await waiting()).toBe(1);
    ahead = 120_000;
    await vi.waitFor(async () => expect(await waiting()).toBe(0), patiently);
  });

  it('are delivered while another destination never answers, and the lease is renewed meanwhile', async () => {
    const bucket = await bucketWith([{}, { arn: 'arn:s3d:sqs::mute:webhook' }]);
    await put(fixture.engine, { bucket, key: 'a' }, 'x');
    const destinations = [webhook(), webhook('mute', '/mute')];
    // The attempt lasts until the worker is closed.
    const worker = deliver({ destinations, timeoutMs: 3_600_000, leaseMs: 3000 });
    await vi.waitFor(() => expect(unanswered.length).toBeGreaterThan(0), patiently);
    await put(fixture.engine, { bucket, key: 'b' }, 'x');
    await vi.waitFor(async () => expect(await waiting('hook')).toBe(0), patiently);
    const lease = (): Promise<Uint8Array | undefined> =>
      fixture.state.inner.get('state', stateKey('notify:lease'));
    const before = await lease();
    await vi.waitFor(async () => expect(await lease()).not.toEqual(before), patiently);

    await worker.close();
    expect(await waiting('mute')).toBe(2);
    muteAnswers = true;
    received = [];
    deliver({ destinations });
    await vi.waitFor(async () => expect(await waiting()).toBe(0), patiently);
    expect(received.map(({ id }) => id)).toContain(unanswered[0]);
  });

  it('are left to others by a gateway that can not renew its lease, and taken up again when it can', async () => {
    const bucket = await bucketWith([{ arn: 'arn:s3d:sqs::mute:webhook' }]);
    await put(fixture.engine, { bucket, key: 'a' }, 'x');
    const seen: QueueObservation[] = [];
    deliver({
      destinations: [webhook('mute', '/mute')],
      timeoutMs: 3_600_000,
      leaseMs: 1500,
      observe: (observation) => void seen.push(observation),
    });
    await vi.waitFor(() => expect(unanswered.length).toBeGreaterThan(0), patiently);
    const lease = vi.spyOn(fixture.state.inner, 'get').mockRejectedValue(new UnavailableError('cut off'));
    await vi.waitFor(() => expect(cancelled).toBe(unanswered.length), patiently);
    expect(await waiting()).toBe(1);
    muteAnswers = true;
    lease.mockRestore();
    await vi.waitFor(async () => expect(await waiting()).toBe(0), patiently);
    expect(seen.filter(({ failed = 0, dropped = 0 }) => failed + dropped > 0)).toEqual([]);
  });

  it('are tried again after the time limit, even if the destination does not stop by itself', async () => {
    const bucket = await bucketWith([{}]);
    await put(fixture.engine, { bucket, key: 'a' }, 'x');
    const hook = webhook();
    let attempts = 0;
    const stuck: Destination = {
      ...hook,
      deliver: (event, signal) =>
        attempts++ === 0 ? new Promise<never>(() => undefined) : hook.deliver(event, signal),
    };
    deliver({ destinations: [stuck], timeoutMs: 1000 });
    await vi.waitFor(async () => expect(await waiting()).toBe(0), patiently);
    expect(attempts).toBeGreaterThan(1);
  });

  it('of a destination that is gone wait for it, but not for ever', async () => {
    const bucket = await bucketWith([{}]);
    await put(fixture.engine, { bucket, key: 'a' }, 'x');
    const options = { destinations: [], clock: () => Date.now() + 120_000 };
    const passes = vi.spyOn(fixture.state.inner, 'batch');
    const worker = deliver({ ...options, leaseMs: 300 });
    // Wait for several passes: the lease is taken and renewed.
    await vi.waitFor(() => expect(passes.mock.calls.length).toBeGreaterThan(2), patiently);
    await worker.close();
    expect(await waiting()).toBe(1);
    deliver({ ...options, patienceMs: 50 });
    await vi.waitFor(async () => expect(await waiting()).toBe(0), patiently);
    expect(received).toEqual([]);
  });
});
