/**
 * A separate process for tests that need one. Arguments: the task, and a JSON file with host, port and keys.
 *
 * - `serve`: a server with `echo` that runs until its parent exits; it sends its port.
 * - `visit`: a server and a peer that call each other, then close; the process must then end by itself.
 * - `transfer`: a peer that has bodies of many sizes echoed by a server, and fails if one doesn't come back.
 */
import assert from 'node:assert/strict';
import { Buffer } from 'node:buffer';
import { readFileSync } from 'node:fs';
import { buffer } from 'node:stream/consumers';
import { bodyOf } from '../bodies.ts';
import type { ServerTls } from '../driver.ts';
import type { DriverName } from '../drivers/select.ts';
import { type DialedPeer, dialPeer } from '../peer.ts';
import { type ReloadableServer, listenTransport } from '../server.ts';

interface ChildOptions {
  readonly driver: DriverName;
  readonly host?: string;
  readonly port: number;
  readonly clusterId: string;
  readonly secret: string;
  readonly tls: ServerTls;
}

const [action = '', file = ''] = process.argv.slice(2);
const options = JSON.parse(readFileSync(file, 'utf8')) as ChildOptions;
const secret = Buffer.from(options.secret, 'hex');
const { host = '127.0.0.1' } = options;

function listen(): Promise<ReloadableServer> {
  return listenTransport({
    driver: options.driver,
    host,
    port: options.port,
    self: 'node-1',
    clusterId: options.clusterId,
    secret,
    tls: options.tls,
    handlers: { calls: { echo: (call) => Promise.resolve({ header: call.header, body: call.body }) } },
  });
}

function dial(port: number): DialedPeer {
  return dialPeer({
    driver: options.driver,
    host,
    port,
    peer: 'node-1',
    self: 'gateway-1',
    clusterId: options.clusterId,
    secret,
    tls: options.tls,
  });
}

async function visit(): Promise<void> {
  const server = await listen();
  const peer = dial(server.port);
  const response = await peer.call('echo', { header: Buffer.from('hello') }, { deadlineMs: 60_000 });
  process.stdout.write(Buffer.from(response.header).toString());
  await peer.close();
  await server.close();
}

async function serve(): Promise<void> {
  const server = await listen();
  process.on('disconnect', () => process.exit(0));
  process.send?.({ port: server.port });
}

async function transfer(): Promise<void> {
  const peer = dial(options.port);
  await peer.connected(60_000);
  // Small bodies make packets of all sizes, and large ones make full packets.
  for (let sizeBytes = 1000; sizeBytes < 4e6; sizeBytes = Math.ceil(sizeBytes * 1.1)) {
    const bytes = Buffer.alloc(sizeBytes, String(sizeBytes));
    const response = await peer.call('echo', { body: bodyOf(bytes) }, { deadlineMs: 60_000, lane: 'bulk' });
    assert(bytes.equals(await buffer(response.body)));
  }
  await peer.close();
}

await (action === 'serve' ? serve() : action === 'visit' ? visit() : transfer());
