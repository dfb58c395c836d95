/**
 * `make bench-events`: measures how fast a backlog of events reaches real brokers behind a proxy that adds latency, and
 * checks that each arrives once and in order for its key. The events are those of delete markers, which are quick to make.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { rm } from 'node:fs/promises';
import { connect, createServer, type AddressInfo, type Socket } from 'node:net';
import { loadavg } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { DeleteObjectsCommand, PutBucketVersioningCommand } from '@aws-sdk/client-s3';
import { stringify } from 'smol-toml';
import { BrokerFolder } from '../e2e/brokers/certificates.ts';
import { subscribe } from '../e2e/brokers/event_store.ts';
import { password, type EventRecord } from '../e2e/brokers/servers/broker.ts';
import { prepareKafka } from '../e2e/brokers/servers/kafka.ts';
import { prepareMosquitto } from '../e2e/brokers/servers/mosquitto.ts';
import { prepareNats } from '../e2e/brokers/servers/nats.ts';
import { preparePostgresql } from '../e2e/brokers/servers/postgresql.ts';
import { prepareRabbitmq } from '../e2e/brokers/servers/rabbitmq.ts';
import { prepareRedis } from '../e2e/brokers/servers/redis.ts';
import { askAdmin } from '../harness/cluster_status.ts';
import { Site } from '../harness/replication/site.ts';
import type { TestConfigOptions } from '../harness/test_config.ts';
import { cpuSeconds } from './process_cpu.ts';

const { values } = parseArgs({
  options: {
    only: { type: 'string', default: 'redis,mqtt,nats,postgresql' },
    backend: { type: 'string', default: 'distributed' },
    events: { type: 'string', default: '20000' },
    keys: { type: 'string', default: '2000' },
    'latency-ms': { type: 'string', default: '40' },
  },
});
const [events, keys, latencyMs] = [Number(values.events), Number(values.keys), Number(values['latency-ms'])];
const targetPerSecond = 2000;
const brokers: Readonly<Record<string, typeof prepareNats>> = {
  redis: prepareRedis,
  mqtt: prepareMosquitto,
  nats: prepareNats,
  postgresql: preparePostgresql,
  kafka: prepareKafka,
  amqp: prepareRabbitmq,
};
const stores: Readonly<Record<string, TestConfigOptions>> = {
  filesystem: { nodes: 0, databases: 0 },
  distributed: { nodes: 3, rs: { data: 2, parity: 1 }, databases: 1 },
  postgres: { nodes: 3, rs: { data: 2, parity: 1 }, databases: 'postgres' },
};

/** Starts a proxy that delays each direction by half of the latency, and returns its port. */
async function delayed(port: number, stack: AsyncDisposableStack): Promise<number> {
  const forward = (from: Socket, to: Socket): void => {
    from.on('data', (chunk) => setTimeout(() => to.write(chunk), latencyMs / 2));
    from.on('error', () => to.destroy());
    from.on('close', () => setTimeout(() => to.destroy(), latencyMs / 2));
  };
  const proxy = createServer({ noDelay: true }, (client) => {
    const server = connect({ host: '127.0.0.1', port, noDelay: true });
    forward(client, server);
    forward(server, client);
  });
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  stack.defer(() => void proxy.close());
  return (proxy.address() as AddressInfo).port;
}

async function fillQueue({ s3 }: Site): Promise<void> {
  const Bucket = 'photos';
  await s3.send(new PutBucketVersioningCommand({ Bucket, VersioningConfiguration: { Status: 'Enabled' } }));
  const step = Math.min(keys, 1000);
  for (let done = 0; done < events; done += step) {
    const Objects = Array.from({ length: Math.min(step, events - done) }, (_, at) => ({
      Key: `k${(done + at) % keys}`,
    }));
    await s3.send(new DeleteObjectsCommand({ Bucket, Delete: { Objects, Quiet: true } }));
  }
}

/** Waits until so many events are delivered, and returns the figures of that moment. */
async function reached(
  site: Site,
  count: number,
): Promise<Record<'done' | 'seconds' | 'cpuSeconds', number>> {
  const signal = AbortSignal.timeout(600_000);
  for (;;) {
    const { jobs } = (await askAdmin(site.endpoint, { path: '/jobs' })).body as {
      jobs: { name: string; done: number }[];
    };
    const done = jobs.find(({ name }) => name === 'notifications')?.done ?? 0;
    if (done >= count)
      return { done, seconds: performance.now() / 1000, cpuSeconds: await cpuSeconds([site.pid]) };
    await sleep(200, undefined, { signal });
  }
}

function checkOrder(records: readonly EventRecord[]): void {
  assert.equal(records.length, events, 'each event arrives once');
  for (const ofKey of Map.groupBy(records, ({ s3 }) => s3.object.key).values()) {
    const sequencers = ofKey.map(({ s3 }) => s3.object.sequencer);
    assert.deepEqual(sequencers, [...new Set(sequencers)].sort(), 'the events of a key are in order');
  }
}

async function measure(type: string): Promise<void> {
  const [prepare, store] = [brokers[type], stores[values.backend]];
  assert(prepare !== undefined && store !== undefined, `${type} or ${values.backend} is unknown`);
  await using stack = new AsyncDisposableStack();
  const folder = await BrokerFolder.create();
  stack.defer(() => rm(folder.directory, { recursive: true, force: true }));
  const broker = await prepare(folder, { maxMessageBytes: 2 ** 20, reach: (port) => delayed(port, stack) });
  stack.defer(async () => {
    await broker.kill();
    await broker.remove?.();
  });
  await broker.start();
  const destination = { name: 'bus', ...broker.secure, ...broker.plain, username: 's3d', password };
  const site = stack.use(await Site.open({ ...store, extra: stringify({ notifications: [destination] }) }));
  await subscribe(site.s3, { bucket: 'photos', arn: `arn:s3d:sqs::bus:${type}` });
  await site.admin('jobs', 'pause', 'notifications');
  await fillQueue(site);
  await site.admin('jobs', 'resume', 'notifications');
  const [from, to] = [await reached(site, 1), await reached(site, events)];
  const count = to.done - from.done;
  const perSecond = count / (to.seconds - from.seconds);
  const cpuMs = (1000 * (to.cpuSeconds - from.cpuSeconds)) / count;
  process.stdout.write(
    `  ${type.padEnd(10)} ${perSecond.toFixed(0)} a second, ${cpuMs.toFixed(2)} ms of s3d's CPU time each, load ${loadavg()[0]?.toFixed(1)}\n`,
  );
  checkOrder(await broker.received());
  if (perSecond < targetPerSecond) process.exitCode = 1;
}

process.stdout.write(
  `${events} events of ${keys} keys, ${latencyMs} ms of latency, ${values.backend}; target: ${targetPerSecond} a second\n`,
);
for (const type of values.only.split(',')) await measure(type);
