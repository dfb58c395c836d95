/** The tests that every broker passes, against its real server. */
import { readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { stringify } from 'smol-toml';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { UndeliverableError } from '../../../backend/notifications/destination.ts';
import { minioEventJson } from '../../../backend/notifications/minio_event.ts';
import type { ObjectChange, ObjectEvent } from '../../../backend/object_changes.ts';
import { destinationSchema } from '../../../server/config/notifications.ts';
import { openDestination } from '../../../server/features/event_destinations.ts';
import { Site } from '../../harness/replication/site.ts';
import { S3Caller } from '../../harness/s3_caller.ts';
import { ServerProcess } from '../../harness/server_process.ts';
import { testKeys, testRegion, writeTestConfig, type TestConfigOptions } from '../../harness/test_config.ts';
import { BrokerFolder } from './certificates.ts';
import { password, type Broker, type EventRecord, type ServerOptions, type Table } from './servers/broker.ts';
import { expireAll, refusedEvents, subscribe, upload } from './event_store.ts';

export const maxMessageBytes = 2500;

/** Delivers one event in this process, to the broker's destination with some other keys. */
type Send = (keys?: Table, change?: { readonly event?: ObjectEvent; readonly key?: string }) => Promise<void>;

/** Declares the tests, and returns what further tests of this broker need. */
export function brokerTests<One extends Broker>(
  prepare: (folder: BrokerFolder, options: ServerOptions) => Promise<One>,
  store: TestConfigOptions,
): { readonly broker: () => One; readonly send: Send } {
  let folder: BrokerFolder;
  let broker: One;
  beforeAll(async () => {
    folder = await BrokerFolder.create();
    await writeFile(folder.path('password'), `${password}\n`);
    broker = await prepare(folder, { maxMessageBytes, reach: (port) => Promise.resolve(port) });
    await broker.start();
  });
  afterAll(async () => {
    await broker.kill();
    await broker.remove?.();
    await rm(folder.directory, { recursive: true, force: true });
  });

  const send: Send = async (keys = {}, { event = 'ObjectCreated:Put', key = 'single' } = {}) => {
    const login = {
      username: 's3d',
      password,
      ca: await folder.read('ca.pem'),
      client_cert: await folder.read('client.pem'),
      client_key: await folder.read('client.key'),
    };
    const config = destinationSchema.parse({ name: 'bus', ...broker.secure, ...login, ...keys });
    const change = { event, key, bucket: { name: 'photos', owner: { id: '1' } }, atMs: 0 } as ObjectChange;
    const body = minioEventJson(change, { rule: { id: 'rule' } as never, region: testRegion });
    const destination = openDestination(config, folder.directory);
    await destination
      .deliver({ id: 'id-1', body }, AbortSignal.timeout(60_000))
      .finally(() => destination.close());
  };

  test('an event is sent with and without TLS, but not with a wrong login or to a server that is not trusted', async () => {
    const noCertificate = { client_cert: undefined, client_key: undefined };
    const byName = JSON.parse(JSON.stringify(broker.secure).replaceAll('127.0.0.1', 'localhost')) as Table;
    // On a busy machine, the first handshake of a new server can outlast the time limit for connections.
    await expect.poll(() => send({}, { key: 'secure' })).toBeUndefined();
    await send({ ...broker.plain, ...noCertificate, ca: undefined }, { key: 'plain' });
    const stranger = send({ password: 'wrong word' });
    await expect(stranger).rejects.toThrow(broker.refusal);
    await expect(stranger).rejects.not.toBeInstanceOf(UndeliverableError);
    await expect(send({ ca: await folder.read('other-ca.pem') })).rejects.toThrow(/certificate/);
    await expect(send(byName)).rejects.toThrow(/does not match/);
    await expect(send(noCertificate)).rejects.toThrow('did not confirm');
    const keys = async (): Promise<string[]> =>
      (await broker.received()).map(({ s3 }) => s3.object.key).sort();
    await expect.poll(keys).toEqual(['plain', 'secure']);
  });

  test('the broker and s3d are killed under load: every committed event arrives, in order for its key', () =>
    killUnderLoad(broker, { folder, store }));

  test('an event that is too large becomes a dead letter, others arrive once, and an expiry is a removal', () =>
    refuseAndExpire(broker, { folder, store }));

  return { broker: () => broker, send };
}

interface Setting {
  readonly folder: BrokerFolder;
  readonly store: TestConfigOptions;
}

function destinationOf(broker: Broker, folder: BrokerFolder): Table {
  return {
    name: 'bus',
    ...broker.secure,
    username: 's3d',
    password_file: folder.path('password'),
    ca_file: folder.path('ca.pem'),
    client_cert_file: folder.path('client.pem'),
    client_key_file: folder.path('client.key'),
  };
}

async function refuseAndExpire(broker: Broker, { folder, store }: Setting): Promise<void> {
  const extra = stringify({ notifications: [destinationOf(broker, folder)], lifecycle: { debug_day: '1s' } });
  await using site = await Site.open({ ...store, extra });
  for (const bucket of ['large', 'small'])
    await subscribe(site.s3, { bucket, arn: `arn:s3d:sqs::bus:${broker.secure.type}` });
  const arrived = async (start: string): Promise<EventRecord[]> =>
    (await broker.received()).filter(({ s3 }) => s3.object.key.startsWith(start));

  // The large event is under way together with the others.
  await site.admin('jobs', 'pause', 'notifications');
  const others = Array.from({ length: 60 }, (_, at) => `other${at}`);
  for (const [at, key] of others.entries()) {
    if (at === 30) await upload(site.s3, 'large/mixed', { size: 1, metadataBytes: 1900 });
    await upload(site.s3, `small/${key}`);
  }
  await upload(site.s3, 'large/mixed', { size: 2 });
  await site.admin('jobs', 'resume', 'notifications');
  const { tooLarge } = broker;
  const sizes = async (): Promise<unknown[]> => (await arrived('mixed')).map(({ s3 }) => s3.object.size);
  await expect.poll(sizes).toEqual(tooLarge ? [2] : [1, 2]);
  const refused = tooLarge ? [{ key: 'mixed', reason: expect.stringMatching(tooLarge) as string }] : [];
  await expect.poll(() => refusedEvents(site)).toMatchObject(refused);

  await expireAll(site.s3, 'large');
  await expect
    .poll(async () => (await arrived('mixed')).at(-1))
    .toMatchObject({
      eventName: 's3:ObjectRemoved:Delete',
      source: { userAgent: 'Internal: [ILM-Expiry]' },
    });
  await expect
    .poll(async () => (await arrived('other')).map(({ s3 }) => s3.object.key).sort())
    .toEqual(others.sort());
}

async function killUnderLoad(broker: Broker, { folder, store }: Setting): Promise<void> {
  const destination = destinationOf(broker, folder);
  const config = await writeTestConfig({ ...store, extra: stringify({ notifications: [destination] }) });
  const logFile = join(config.directory, 'log');
  const start = (): Promise<ServerProcess> =>
    ServerProcess.start({ name: 's3d', args: ['-config', config.file], logFile });
  let s3d = await start();
  const ca = await readFile(join(config.basePath, 'certs', 'ca.pem'), 'utf8');
  const caller = new S3Caller({ host: '127.0.0.1', port: config.port, ca, region: testRegion, ...testKeys });
  const load = new Load(caller);
  onTestFinished(async () => {
    await load.stop();
    caller.close();
    await s3d.kill('SIGKILL');
    await config.remove();
  });
  const rule = `<NotificationConfiguration><QueueConfiguration><Queue>arn:minio:sqs::bus:${broker.secure.type}</Queue>
    <Event>s3:ObjectCreated:*</Event><Event>s3:ObjectRemoved:*</Event></QueueConfiguration></NotificationConfiguration>`;
  await caller.call({ method: 'PUT', path: '/photos' });
  const subscribed = await caller.call({
    method: 'PUT',
    path: '/photos?notification',
    body: Buffer.from(rule),
  });
  expect(subscribed.status).toBe(200);

  const arrived = async (): Promise<EventRecord[]> =>
    (await broker.received()).filter(({ source }) => source.userAgent !== '');
  const progress = async (count: () => number | Promise<number>): Promise<void> => {
    const before = await count();
    load.allow(400);
    await expect.poll(count, { timeout: 400_000, interval: 50 }).toBeGreaterThan(before + 30);
    // What follows happens under load too.
    load.allow(100);
  };
  const deliveries = (): Promise<void> => progress(async () => (await arrived()).length);
  const writes = (): Promise<void> => progress(() => load.acknowledged.length);

  await deliveries();
  await broker.kill();
  await writes();
  await expect.poll(() => readFile(logFile, 'utf8')).toContain('did not confirm an event');
  await broker.start();
  await deliveries();
  await s3d.kill('SIGKILL');
  s3d = await start();
  await writes();
  await load.stop();

  const missing = async (): Promise<number[]> => {
    const steps = new Set((await arrived()).map(stepOf));
    return load.acknowledged.filter((step) => !steps.has(step));
  };
  await expect.poll(missing, { timeout: 400_000, interval: 500 }).toEqual([]);
  const records = await arrived();
  const byKey = Map.groupBy(records, ({ s3 }) => s3.object.key);
  expect(byKey.size).toBe(writers);
  for (const ofKey of byKey.values()) {
    // Without the repeats, the events are in the order of their changes. And the last message is the last change.
    const firsts = [...new Set(ofKey.map(stepOf))];
    expect(firsts).toEqual(firsts.toSorted((a, b) => a - b));
    expect(stepOf(ofKey.at(-1)!)).toBe(firsts.at(-1));
  }
  expect(records.find(({ eventName }) => eventName === 's3:ObjectCreated:Put')).toMatchObject({
    eventSource: 'minio:s3',
    s3: {
      bucket: { name: 'photos' },
      object: {
        key: expect.stringMatching(/^in%2Fkey\+\d$/) as string,
        size: 1,
        contentType: 'image/png',
        userMetadata: { 'content-type': 'image/png', 'X-Amz-Meta-Made-By': 'test' },
      },
    },
  });
  expect(await s3d.kill('SIGTERM')).toEqual({ code: 0, signal: null });
  expect(await readFile(logFile, 'utf8')).not.toContain(password);
}

const writers = 6;

function stepOf({ source }: EventRecord): number {
  return Number(source.userAgent);
}

/** Writers that upload and delete a key each. A request has its number as the user agent, which its event repeats. */
class Load {
  readonly acknowledged: number[] = [];
  readonly #writers: readonly Promise<void>[];
  #steps = 0;
  #limit = 0;
  #isStopped = false;

  constructor(caller: S3Caller) {
    this.#writers = Array.from({ length: writers }, (_, at) => this.#write(caller, `/photos/in/key%20${at}`));
  }

  /** Lets the writers go on for so many changes. Without a limit, the queue would grow while a server starts. */
  allow(changes: number): void {
    this.#limit = this.acknowledged.length + changes;
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.all(this.#writers);
  }

  async #write(caller: S3Caller, path: string): Promise<void> {
    // Only the deletion of an object that exists has an event.
    let exists = false;
    while (!this.#isStopped) {
      if (this.acknowledged.length >= this.#limit) {
        await sleep(10);
        continue;
      }
      const step = ++this.#steps;
      const deletes: boolean = exists && step % 3 === 0;
      const headers = {
        'user-agent': String(step),
        'content-type': 'image/png',
        'x-amz-meta-made-by': 'test',
      };
      const request: { method: 'PUT' | 'DELETE'; body?: Buffer } = deletes
        ? { method: 'DELETE' }
        : { method: 'PUT', body: Buffer.from('x') };
      const isDone: boolean = await caller.call({ ...request, path, headers }).then(
        ({ status }) => status < 300,
        () => false,
      );
      exists = isDone && !deletes;
      if (isDone) this.acknowledged.push(step);
      else await sleep(200);
    }
  }
}
