/** Notices the loss of those uses in docs/internals/private-interfaces.md that no test of their subject would. */
import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { globSync, statSync } from 'node:fs';
import { mkdtemp, readFile, realpath, rm, symlink, utimes } from 'node:fs/promises';
import { createServer, type IncomingMessage } from 'node:http';
import { connect, type AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import { PassThrough } from 'node:stream';
import { setImmediate } from 'node:timers/promises';
import { MqttClient } from 'mqtt';
import pg from 'pg';
import { parse } from 'smol-toml';
import { expect, onTestFinished, test, vi } from 'vitest';
import { withTempFolder } from '../../base/files/temp_folder.ts';
import { isLevelFull, LevelStore } from '../../base/level/level_store.ts';
import { garbageCollector } from '../../base/runtime/collect_garbage.ts';
import { freePortBlock } from '../../base/testing/free_ports.ts';
import { canPass } from '../../base/threads/connection_spread.ts';
import { parseDeclaration } from '../../control/apply/declaration.ts';
import { gatherBody } from '../../s3/http/gather_body.ts';
import { loadHttp3 } from '../../transport/drivers/http3.ts';
import { certificate } from '../../transport/testing/rig.ts';

const onLinux = test.runIf(process.platform === 'linux');

onLinux('native calls load, and without a warning', () => {
  const script = "import('./base/runtime/native.ts').then(({ native }) => console.log(typeof native))";
  const result = spawnSync(process.execPath, ['--eval', script], { encoding: 'utf8', env: {} });
  expect(result).toMatchObject({ stdout: 'object\n', stderr: '' });
});

test.each(['regular', 'last-resort'] as const)('a %s collection frees an object at once', async (flavor) => {
  const reference = new WeakRef({});
  // A new reference keeps its object until the end of the turn.
  await setImmediate();
  garbageCollector(flavor)();
  expect(reference.deref()).toBeUndefined();
});

test('V8 knows the last-resort flavor of a collection', () => {
  const script =
    "import('./base/runtime/collect_garbage.ts').then((it) => it.garbageCollector('last-resort')())";
  const result = spawnSync(process.execPath, ['--trace-gc', '--eval', script], { encoding: 'utf8', env: {} });
  expect(result.stdout).toContain('Mark-Compact (reduce)');
});

test('the HTTP parser delivers a body through the `push` that joins chunks', async () => {
  const server = createServer().listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  const socket = connect((server.address() as AddressInfo).port, '127.0.0.1');
  onTestFinished(() => void socket.destroy());
  socket.write('PUT / HTTP/1.1\r\nHost: a\r\nContent-Length: 4\r\n\r\n');
  const [incoming] = (await once(server, 'request')) as [IncomingMessage];
  gatherBody(incoming);
  expect(Object.hasOwn(incoming, 'push')).toBe(true);
  const push = vi.spyOn(incoming, 'push');
  socket.write('body');
  await once(incoming.resume(), 'end');
  // An end that took another way would overtake the chunks that are held back.
  expect(push.mock.calls).toEqual([[Buffer.from('body')], [null]]);
});

test.runIf(Number.parseInt(process.versions.node, 10) >= 26)(
  'sockets have the symbol that lets them move',
  () => {
    expect(canPass).toBe(true);
  },
);

test('the allocator of the HTTP/3 library knows our setting', async () => {
  const code = await readFile('node_modules/@currentspace/http3/http3.linux-x64-gnu.node');
  expect(['_RJEM_MALLOC_CONF', 'calloc_madvise_threshold'].filter((name) => !code.includes(name))).toEqual(
    [],
  );
});

test('the HTTP/3 library writes to TMPDIR before `listen` returns', async () => {
  const folder = await mkdtemp(join(tmpdir(), 's3d-key-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  // The library removes its files at once, so only the folder's time shows them.
  await utimes(folder, 0, 0);
  const { cert, key } = certificate;
  const server = (await loadHttp3()).createSecureServer({ cert, key, runtimeMode: 'portable' });
  onTestFinished(() => server.close());
  const port = await freePortBlock();
  withTempFolder(folder, () => server.listen(port, '127.0.0.1'));
  const { mtimeMs } = statSync(folder);
  await once(server, 'listening');
  expect(mtimeMs).toBeGreaterThan(0);
});

test('the HTTP/3 library loads only files that the npm package copies', async () => {
  const patterns = ['package.json', 'index.js', 'dist/*.js', '*.node'];
  const build = await readFile('packaging/build.ts', 'utf8');
  expect(patterns.filter((pattern) => !build.includes(`'${pattern}'`))).toEqual([]);
  const folder = await realpath('node_modules/@currentspace/http3');
  // The add-on is loaded on first use, by the file that the build of the executable patches.
  const script = `require('@currentspace/http3');
    require('./node_modules/@currentspace/http3/dist/event-loop.js').getBinding();
    console.log(JSON.stringify(Object.keys(require.cache)));`;
  const { stdout } = spawnSync(process.execPath, ['--eval', script], { encoding: 'utf8', env: {} });
  const loaded = (JSON.parse(stdout) as string[]).map((file) => relative(folder, file));
  expect(loaded).toContainEqual(expect.stringMatching(/\.node$/));
  expect(globSync(patterns, { cwd: folder })).toEqual(expect.arrayContaining(loaded));
});

test('the WebTransport library loads without output', () => {
  const script = "import('./transport/drivers/webtransport/library.ts').then((it) => it.loadLibrary())";
  const result = spawnSync(process.execPath, ['--eval', script], { encoding: 'utf8', env: {} });
  expect(result).toMatchObject({ status: 0, stdout: '' });
});

test('pg and MQTT.js have the fields that s3d reads', () => {
  expect(new pg.Client()).toHaveProperty('processID');
  const stream = new PassThrough({ transform: (_chunk, _encoding, done) => done() });
  const client = new MqttClient(() => stream, { reconnectPeriod: 0, writeCache: false });
  onTestFinished(() => void client.end(true));
  expect(client.stream).toBe(stream);
});

onLinux("LevelDB reports a full disk in the system's words", async () => {
  const directory = await mkdtemp(join(tmpdir(), 's3d-full-'));
  onTestFinished(() => rm(directory, { recursive: true }));
  await (await LevelStore.open(directory)).close();
  // Each opening writes CURRENT through a temporary file with one of the next numbers.
  for (let number = 1; number < 10; number++)
    await symlink('/dev/full', join(directory, `00000${number}.dbtmp`));
  await expect(LevelStore.open(directory)).rejects.toSatisfy(isLevelFull);
});

test('the first line of a TOML error has the reason, and nothing of the file', () => {
  expect(() => parse('secret = hidden')).toThrow(/^Invalid TOML document: invalid value\n/);
});

test.each([
  [{ users: { ann: { policies: 1 } } }, 'users.ann.policies: expected array, received number'],
  [
    { users: { ann: { policy: { access: 'read', bucket: undefined } } } },
    'the key is missing; expected text in quotes',
  ],
])("zod's own words about %j are recognized", (content, message) => {
  expect(() => parseDeclaration(content)).toThrow(message);
});
