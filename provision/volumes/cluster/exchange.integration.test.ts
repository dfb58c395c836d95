import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { connect, createServer, type TLSSocket } from 'node:tls';
import { expect, onTestFinished, test } from 'vitest';
import { createAuthority } from '../../../server/certificates/authority.ts';
import { ReadPool } from './disk_reads.ts';
import { answerHosts, askHost, connectForReads, memberOf, type Standing } from './exchange.ts';

const host = '127.0.0.1';
const given = { hosts: [host, 'b'], terms: { line: 'one' }, user: 'root', password: 'the right password' };
const answering = await memberOf({ ...given, host });
const asking = { ...answering, host: 'b' };
const wrong = await memberOf({ ...given, host: 'b', password: 'a wrong password' });
const standing: Standing = { disks: 'used', secrets: 'the secrets' };

async function listen(member = answering) {
  const said: string[] = [];
  const say = (line: string): void => void said.push(line);
  const server = await answerHosts(member, { bind: host, port: 0, standing: async () => standing, say });
  onTestFinished(() => server.close());
  return { address: { host, port: server.port }, said };
}

/** Starts a TLS server that doesn't know the password. */
async function standIn(serve: (socket: TLSSocket) => void) {
  const { certificatePem: cert, privateKeyPem: key } = await createAuthority({
    clusterId: 'x',
    nowMs: Date.now(),
  });
  const server = createServer({ cert, key }, serve);
  await once(server.listen(0, host), 'listening');
  onTestFinished(() => void server.close());
  return { host, port: (server.address() as AddressInfo).port };
}

test('a host with the password gets the standing', async () => {
  expect(await askHost(asking, (await listen()).address)).toEqual(standing);
});

test('both sides say that the password differs, and guesses are throttled', async () => {
  const { address, said } = await listen();
  const answers = await Promise.all(Array.from({ length: 12 }, () => askHost(wrong, address)));
  expect(answers).toContainEqual({ differs: 'root user or password' });
  expect(answers).toContainEqual({ problem: expect.stringContaining('too many wrong passwords') as string });
  expect(said).toEqual(['refused b at 127.0.0.1: it has another root user or password than this host']);
});

test('both sides say that the line differs', async () => {
  const { address, said } = await listen();
  const other = await memberOf({ ...given, host: 'b', terms: { line: 'two' } });
  expect(await askHost(other, address)).toEqual({ differs: 'line' });
  expect(said).toEqual(['refused b at 127.0.0.1: it has another line than this host']);
});

test("one host doesn't answer for another", async () => {
  const { address } = await listen({ ...answering, host: 'c' });
  expect(await askHost(asking, address)).toEqual({ problem: 'has the address of another host' });
});

test('a proof is worth nothing on another connection', async () => {
  const { address } = await listen();
  const between = await standIn((socket) => {
    socket.pipe(connect({ ...address, rejectUnauthorized: false })).pipe(socket);
  });
  expect(await askHost(asking, between)).toEqual({ differs: 'root user or password' });
});

test("a host doesn't take its own proof for an answer", async () => {
  const mirror = await standIn((socket) => {
    socket.once('data', (question: Buffer) => {
      socket.end(`${JSON.stringify({ ...(JSON.parse(question.toString()) as object), standing })}\n`);
    });
  });
  expect(await askHost(asking, mirror)).toEqual({ problem: "can't prove the password" });
});

test.for(['{}\n', 'x'.repeat(5000)])('refuses a malformed question (%#)', async (question) => {
  const socket = connect({ ...(await listen()).address, rejectUnauthorized: false });
  socket.write(question);
  expect((await socket.toArray()).join('')).toBe('{"refused":"malformed"}\n');
});

async function listenForReads() {
  const state = { isAllowed: true, connections: 0 };
  async function* twice(request: Uint8Array): AsyncGenerator<Uint8Array> {
    yield* [request, request];
  }
  const server = await answerHosts(answering, {
    ...{ bind: host, port: 0, standing: async () => standing, say: () => undefined },
    reads: () => (state.isAllowed ? twice : undefined),
  });
  onTestFinished(() => server.close());
  const address = { host, port: server.port };
  const pool = new ReadPool(() => {
    state.connections += 1;
    return connectForReads(asking, address);
  });
  onTestFinished(() => pool[Symbol.dispose]());
  const read = async (text: string) =>
    Buffer.concat(await Array.fromAsync(pool.send(Buffer.from(text)))).toString();
  return { state, address, read };
}

test('many reads share a few connections', async () => {
  const { state, read } = await listenForReads();
  const texts = Array.from({ length: 200 }, (_, at) => String(at).repeat(1 + at * 100));
  expect(await Promise.all(texts.map(read))).toEqual(texts.map((text) => text + text));
  expect(state.connections).toBe(16);
});

test('reads need the password and a limited size, and end when the host has a store', async () => {
  const { state, address, read } = await listenForReads();
  await expect(connectForReads(wrong, address)).rejects.toThrow('another root user or password');
  await expect(read('x'.repeat(2 * 1024 ** 2))).rejects.toThrow(/closed|EPIPE|ECONNRESET/);
  expect(await read('a')).toBe('aa');
  state.isAllowed = false;
  await expect(read('a')).rejects.toThrow(/closed|ECONNRESET/);
  await expect(read('a')).rejects.toThrow('has a store already');
});
