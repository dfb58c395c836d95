import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { Random } from '../sim/random.ts';
import { openNetwork } from './network.ts';
import type { TestNetwork } from './network/test_network.ts';

const port = 7001;

/** Program that returns everything it receives. */
const echo = `
const host = process.argv[1];
const server = require('node:net').createServer((socket) => { socket.on('error', () => undefined); socket.pipe(socket); });
const socket = require('node:dgram').createSocket('udp4');
socket.on('message', (data, caller) => socket.send(data, caller.port, caller.address));
socket.bind(${port}, host, () => server.listen(${port}, host, () => console.log('ready')));
`;

/**
 * Program that prints the milliseconds of a round trip over UDP and TCP, and whether a mebibyte comes back unchanged.
 */
const call = `
const host = process.argv[1];
const { randomBytes } = require('node:crypto');
const content = randomBytes(1024 * 1024);
const result = {};
const done = () => { if (Object.keys(result).length === 3) { console.log(JSON.stringify(result)); process.exit(); } };
const socket = require('node:dgram').createSocket('udp4');
const startMs = performance.now();
socket.send('datagram', ${port}, host);
socket.on('message', () => { result.udpMs = performance.now() - startMs; done(); });
const connection = require('node:net').connect({ host, port: ${port} }, () => connection.end(content));
const pieces = [];
connection.on('error', (error) => { console.error(error); process.exit(1); });
connection.on('data', (piece) => { result.tcpMs ??= performance.now() - startMs; pieces.push(piece); });
connection.on('end', () => { result.whole = Buffer.concat(pieces).equals(content); done(); });
setTimeout(() => process.exit(1), Number(process.argv[2]));
`;

/** Program that prints whether bytes sent over one protocol come back in time. */
const echoOver = `
const [host, protocol, bytes, ms] = process.argv.slice(1);
const end = (isBack) => { console.log(isBack); process.exit(); };
setTimeout(() => end(false), Number(ms));
const data = Buffer.alloc(Number(bytes));
if (protocol === 'udp') {
  const socket = require('node:dgram').createSocket('udp4');
  socket.on('message', () => end(true));
  socket.send(data, ${port}, host);
} else {
  const connection = require('node:net').connect({ host, port: ${port} }, () => connection.write(data));
  connection.on('data', () => end(true));
}
`;

interface RoundTrip {
  readonly udpMs: number;
  readonly tcpMs: number;
  readonly whole: boolean;
}

let network: TestNetwork;
const servers: ChildProcess[] = [];

function start(host: number, args: readonly string[]): ChildProcess {
  const command = [...network.prefix(host), process.execPath, '--eval', ...args];
  return spawn(command[0] ?? '', command.slice(1), { stdio: ['ignore', 'pipe', 'inherit'] });
}

async function linesOf(child: ChildProcess): Promise<string> {
  if (child.stdout === null) throw new Error('stdout is not piped');
  for await (const line of createInterface({ input: child.stdout })) return line;
  throw new Error('it ended without an answer');
}

async function roundTrip(from: number, to: number, withinMs = 20_000): Promise<RoundTrip> {
  const caller = start(from, [call, network.address(to), String(withinMs)]);
  const line = await linesOf(caller);
  if (caller.exitCode === null) await once(caller, 'exit');
  return JSON.parse(line) as RoundTrip;
}

/** Sends bytes from host 1 to host 2. An echo that is expected may take long on a busy machine. */
async function expectEcho(protocol: 'udp' | 'tcp', bytes: number, isExpected: boolean): Promise<void> {
  const args = [network.address(2), protocol, String(bytes), isExpected ? '30000' : '1000'];
  expect(await linesOf(start(1, [echoOver, ...args]))).toBe(String(isExpected));
}

beforeAll(async () => {
  network = await openNetwork(3);
  if (!network.canDelay) return;
  for (const host of [1, 2, 3]) servers.push(start(host, [echo, network.address(host)]));
  for (const server of servers) expect(await linesOf(server)).toBe('ready');
}, 60_000);

afterAll(async () => {
  for (const server of servers) server.kill('SIGKILL');
  await network.close();
});

describe('a network of namespaces', () => {
  test('a host that is slow to reach is slow both ways, for the others only, and as long as it is told', async (context) => {
    context.skip(!network.canDelay, network.description);
    const listeners = [1, 2, 3].map((host) => ({ host, port }));
    // Long delays, so that a busy machine can't be mistaken for a slow network.
    await network.delay({
      host: 2,
      toMs: [900, 1000],
      fromMs: [600, 700],
      lossShare: 0,
      listeners,
      random: new Random(1),
    });
    const slow = await Promise.all([roundTrip(1, 2), roundTrip(2, 1)]);
    for (const { whole } of slow) expect(whole).toBe(true);
    for (const { udpMs, tcpMs } of slow) expect(Math.min(udpMs, tcpMs)).toBeGreaterThan(1490);
    // A delayed link is never this quick. A busy machine can slow any link for a while, so the trip is repeated.
    const becomesQuick = async (from: number, to: number): Promise<void> => {
      for (let attempt = 1; ; attempt++) {
        const { whole, udpMs, tcpMs } = await roundTrip(from, to);
        expect(whole).toBe(true);
        if (Math.max(udpMs, tcpMs) < 1490) return;
        expect(attempt, `attempts from ${from} to ${to}`).toBeLessThan(20);
      }
    };
    await Promise.all([becomesQuick(1, 3), becomesQuick(0, 2)]);
    await network.delay(undefined);
    await Promise.all([becomesQuick(1, 2), becomesQuick(2, 1)]);
  });

  test('what is cut does not arrive, slow or not', async (context) => {
    context.skip(!network.canDelay, network.description);
    await network.delay({
      host: 2,
      toMs: [1, 2],
      fromMs: [1, 2],
      lossShare: 0,
      listeners: [{ host: 2, port }],
      random: new Random(1),
    });
    await network.cut([[1, 2]]);
    await expect(roundTrip(1, 2, 2000)).rejects.toThrow('without an answer');
    expect((await roundTrip(3, 2)).whole).toBe(true);
    await network.cut([]);
    expect((await roundTrip(1, 2)).whole).toBe(true);
    await network.delay(undefined);
  });

  test('a cut may be named twice', async (context) => {
    context.skip(!network.canCut, network.description);
    await network.cut([
      [1, 2],
      [1, 2],
    ]);
    await network.cut([]);
    await expectEcho('tcp', 1, true);
  });

  test('one protocol can be blocked alone', async (context) => {
    context.skip(!network.canCut, network.description);
    await network.cut([[1, 2, 'udp']]);
    await expectEcho('tcp', 1, true);
    await expectEcho('udp', 1, false);
    await network.cut([[1, 2, 'tcp']]);
    await expectEcho('tcp', 1, false);
    await expectEcho('udp', 1, true);
    await network.cut([]);
  });

  test('large packets can vanish, and their sender is not told', async (context) => {
    context.skip(!network.canCut, network.description);
    await network.cut([[1, 2, 'large']]);
    for (const protocol of ['udp', 'tcp'] as const) {
      await expectEcho(protocol, 1300, true);
      await expectEcho(protocol, 1440, false);
    }
    await network.cut([]);
    await expectEcho('udp', 1440, true);
  });
});
