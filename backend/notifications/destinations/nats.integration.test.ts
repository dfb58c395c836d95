import { spawn, spawnSync, type ChildProcess } from 'node:child_process';
import { mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { once } from 'node:events';
import { createServer, type AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { getCACertificates, setDefaultCACertificates } from 'node:tls';
import { jetstreamManager } from '@nats-io/jetstream';
import { connect } from '@nats-io/transport-node';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { TestAuthority } from '../../../transport/testing/certificates.ts';
import { UndeliverableError } from '../destination.ts';
import { NatsDestination } from './nats.ts';

/** Path of the real broker, if it is installed: `apt-get install nats-server`. */
const broker = ['nats-server', '/usr/sbin/nats-server'].find(
  (path) => spawnSync(path, ['--version']).status === 0,
);

let directory: string;
let server: ChildProcess | undefined;
let url: string;

async function start(port = -1, more: readonly string[] = []): Promise<void> {
  const ports = await mkdtemp(join(directory, 'ports-'));
  server = spawn(
    broker ?? '',
    [
      '-a',
      '127.0.0.1',
      '-p',
      String(port),
      '-js',
      '-sd',
      directory,
      '--ports_file_dir',
      ports,
      '--auth',
      's3cret',
      ...more,
    ],
    { stdio: 'ignore' },
  );
  url = await vi.waitFor(
    async () => {
      const [file = ''] = await readdir(ports);
      const { nats } = JSON.parse(await readFile(join(ports, file), 'utf8')) as { nats: [string] };
      return nats[0];
    },
    { timeout: 60_000 },
  );
}

async function stop(): Promise<void> {
  const process = server;
  if (process === undefined) return;
  server = undefined;
  const ended = new Promise((resolve) => process.once('exit', resolve));
  process.kill('SIGKILL');
  await ended;
}

describe.skipIf(broker === undefined)('NATS (needs nats-server)', () => {
  beforeEach(async () => {
    directory = await mkdtemp(join(tmpdir(), 's3d-nats-'));
    await start();
  });
  afterEach(async () => {
    await stop();
    await rm(directory, { recursive: true });
  });

  it('reaches plain subscribers without JetStream, and fails while the server is away', async () => {
    const connection = await connect({ servers: url, token: 's3cret' });
    const messages = Array.fromAsync(connection.subscribe('plain', { max: 1 }), (one) => one.string());
    await connection.flush();
    const destination = new NatsDestination({
      name: 'queue',
      servers: [url],
      subject: 'plain',
      token: 's3cret',
      jetstream: false,
    });
    const signal = AbortSignal.timeout(30_000);
    await destination.deliver({ id: '1', body: 'one' }, signal);
    expect(await messages).toEqual(['one']);
    await connection.close();
    await stop();
    await expect(destination.deliver({ id: '2', body: 'two' }, signal)).rejects.toThrow();
    await destination.close();
  }, 60_000);

  it('acknowledges what a stream has stored, drops repetitions, and is found again after a restart', async () => {
    const connection = await connect({ servers: url, token: 's3cret' });
    const manager = await jetstreamManager(connection);
    await manager.streams.add({ name: 'S3', subjects: ['s3.events'] });
    const stored = async (): Promise<number> => (await manager.streams.info('S3')).state.messages;
    const destination = new NatsDestination({
      name: 'queue',
      servers: [url],
      subject: 's3.events',
      token: 's3cret',
    });
    const signal = AbortSignal.timeout(30_000);
    await destination.deliver({ id: '1', body: '{"n":1}' }, signal);
    await destination.deliver({ id: '1', body: '{"n":1}' }, signal);
    await destination.deliver({ id: '2', body: '{"n":2}' }, signal);
    expect(await stored()).toBe(2);
    expect((await manager.streams.getMessage('S3', { seq: 2 }))?.string()).toBe('{"n":2}');

    await connection.close();
    const port = Number(new URL(url).port);
    await stop();
    await expect(destination.deliver({ id: '3', body: '{"n":3}' }, signal)).rejects.toThrow();
    await start(port);
    await vi.waitFor(() => destination.deliver({ id: '3', body: '{"n":3}' }, signal), { timeout: 60_000 });
    await destination.close();
    const again = await connect({ servers: url, token: 's3cret' });
    expect((await (await jetstreamManager(again)).streams.info('S3')).state.messages).toBe(3);
    await again.close();
  }, 60_000);

  it('does not acknowledge what nobody stores, or lets nobody in without the token', async () => {
    const signal = AbortSignal.timeout(30_000);
    const event = { id: '1', body: '{}' };
    const nobody = new NatsDestination({ name: 'n', servers: [url], subject: 'no.stream', token: 's3cret' });
    await expect(nobody.deliver(event, signal)).rejects.toThrow();
    await nobody.close();
    const stranger = new NatsDestination({ name: 'n', servers: [url], subject: 'no.stream', token: 'wrong' });
    await expect(stranger.deliver(event, signal)).rejects.toThrow(/authorization/i);
    await stranger.close();
  }, 60_000);

  it('gives up an event that is too large for the stream or the server, but none that a full stream refuses', async () => {
    const connection = await connect({ servers: url, token: 's3cret' });
    const limits = { max_msg_size: 1000, max_msgs: 1, discard: 'new' } as const;
    await (await jetstreamManager(connection)).streams.add({ name: 'S3', subjects: ['small'], ...limits });
    await connection.close();
    const isFinal = async (bytes: number, jetstream = true): Promise<boolean | 'delivered'> => {
      const destination = new NatsDestination({
        name: 'n',
        servers: [url],
        subject: 'small',
        token: 's3cret',
        jetstream,
      });
      return destination
        .deliver({ id: String(bytes), body: 'x'.repeat(bytes) }, AbortSignal.timeout(30_000))
        .then(
          () => 'delivered' as const,
          (error: unknown) => error instanceof UndeliverableError,
        )
        .finally(() => destination.close());
    };
    expect([await isFinal(2000), await isFinal(2 ** 21), await isFinal(2 ** 21, false)]).toEqual([
      true,
      true,
      true,
    ]);
    expect([await isFinal(1), await isFinal(2)]).toEqual(['delivered', false]);
  }, 60_000);

  it('is reached over TLS, if its certificate is trusted', async () => {
    await stop();
    const { ca, cert, key } = new TestAuthority().issue('localhost');
    const files = { cert: join(directory, 'cert.pem'), key: join(directory, 'key.pem') };
    await writeFile(files.cert, cert);
    await writeFile(files.key, key);
    await start(-1, ['--tls', '--tlscert', files.cert, '--tlskey', files.key]);
    const destination = new NatsDestination({
      name: 'n',
      servers: [`tls://localhost:${new URL(url).port}`],
      subject: 'no.stream',
      token: 's3cret',
    });
    const deliver = (): Promise<void> =>
      destination.deliver({ id: '1', body: '{}' }, AbortSignal.timeout(30_000));
    await expect(deliver()).rejects.toThrow(/certificate/);
    const trusted = getCACertificates();
    setDefaultCACertificates([...trusted, ca]);
    try {
      // This answer comes from the broker, after it has accepted the token.
      await expect(deliver()).rejects.toThrow(/jetstream/i);
    } finally {
      setDefaultCACertificates(trusted);
      await destination.close();
    }
  }, 60_000);
});

describe('a NATS server with the scheme tls://', () => {
  it('does not get the token if it offers no TLS', async () => {
    let received = '';
    const server = createServer((socket) => {
      socket.on('error', () => undefined);
      socket.on('data', (chunk) => {
        received += chunk.toString('latin1');
        if (received.includes('PING')) socket.write('PONG\r\n');
      });
      socket.write('INFO {"server_id":"1","version":"2.10.0","proto":1,"max_payload":1048576}\r\n');
    });
    server.listen(0, '127.0.0.1');
    await once(server, 'listening');
    const { port } = server.address() as AddressInfo;
    const destination = new NatsDestination({
      name: 'n',
      servers: [`tls://127.0.0.1:${port}`],
      subject: 's3.events',
      token: 's3cret',
    });
    const delivery = destination.deliver({ id: '1', body: '{}' }, AbortSignal.timeout(30_000));
    const error: unknown = await delivery.catch((reason: unknown) => reason);
    await destination.close();
    server.close();
    expect(received).toBe('');
    expect(String(error)).toMatch(/does not support 'tls'/);
  });
});
