import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { mkdtempSync, readdirSync, rmSync, statfsSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { NodeFileSystem } from '../files/node_file_system.ts';
import { native } from './native.ts';

const directory = mkdtempSync(join(tmpdir(), 's3d-native-'));
const path = join(directory, 'größe');
const content = randomBytes(20_000);
writeFileSync(path, content);
afterAll(() => rmSync(directory, { recursive: true }));

test.runIf(process.platform === 'linux')('a cached read gives all bytes or says that it did not', () => {
  const target = Buffer.alloc(9000).subarray(3);
  const isRead = native!.readCachedFile(path, [target.subarray(0, 93), target.subarray(93)], 4000);
  // Not every file system knows RWF_NOWAIT, but ext4 does.
  if (isRead || statfsSync(path).type === 0xef53) expect(target).toEqual(content.subarray(4000, 12_997));
  expect(native!.readCachedFile(`${path}-missing`, [target], 0)).toBe(false);
  const before = readdirSync('/proc/self/fd').length;
  for (let i = 0; i < 500; i += 1) expect(native!.readCachedFile(path, [target], 19_999)).toBe(false);
  expect(readdirSync('/proc/self/fd').length).toBeLessThan(before + 250);
});

test('a loop of cached reads lets the event loop turn', async () => {
  const file = await new NodeFileSystem().open(path, 'read');
  let hasTurned = false;
  setImmediate(() => (hasTurned = true));
  for (let i = 0; i < 1000; i += 1) await file.read(Buffer.alloc(100), i);
  expect(hasTurned).toBe(true);
  await file.close();
});

test('files are read the same with S3D_NATIVE=off', () => {
  const program = `
    const { native } = await import('${new URL('native.ts', import.meta.url).href}');
    const { NodeFileSystem } = await import('${new URL('../files/node_file_system.ts', import.meta.url).href}');
    const target = Buffer.alloc(8);
    await (await new NodeFileSystem().open(process.argv[1], 'read')).read(target, 5);
    console.log(typeof native, target.toString('hex'));`;
  const env = { ...process.env, S3D_NATIVE: 'off' };
  const output = execFileSync(process.execPath, ['--input-type=module', '--eval', program, path], { env });
  expect(String(output)).toBe(`undefined ${content.toString('hex', 5, 13)}\n`);
});

test.runIf(process.platform === 'linux').each([
  { bind: '127.0.0.1', received: [8000, 8011], answered: [8000, 1] },
  { bind: '0.0.0.0', received: [8000, 8001, 8010, 8011], answered: [8001] },
])('only a loopback socket loses datagrams of some sizes: $bind', async ({ bind, received, answered }) => {
  async function open(address: string) {
    const socket = createSocket('udp4').bind(0, address);
    onTestFinished(() => void socket.close());
    const sizes: number[] = [];
    socket.on('message', ({ length }) => sizes.push(length));
    await once(socket, 'listening');
    return { socket, sizes, port: socket.address().port };
  }
  const [server, client] = [await open(bind), await open('127.0.0.1')];
  native!.loseLoopbackDatagrams(server.port, { aboveBytes: 8000, upToBytes: 8010 });
  for (const size of [8000, 8001, 8010, 8011])
    client.socket.send(Buffer.alloc(size), server.port, '127.0.0.1');
  server.socket.send(Buffer.alloc(8001), client.port, '127.0.0.1');
  await expect.poll(() => [server.sizes, client.sizes]).toEqual([received, answered]);
});
