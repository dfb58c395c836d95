/** Notices the loss of those uses in docs/internals/private-interfaces.md that no test of their subject would. */
import { spawnSync } from 'node:child_process';
import { mkdtemp, readFile, rm, symlink } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { PassThrough } from 'node:stream';
import { setImmediate } from 'node:timers/promises';
import { MqttClient } from 'mqtt';
import pg from 'pg';
import { parse } from 'smol-toml';
import { expect, onTestFinished, test } from 'vitest';
import { isLevelFull, LevelStore } from '../../base/level/level_store.ts';
import { garbageCollector } from '../../base/runtime/collect_garbage.ts';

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

test('the allocator of the HTTP/3 library knows our setting', async () => {
  const code = await readFile('node_modules/@currentspace/http3/http3.linux-x64-gnu.node');
  expect(['_RJEM_MALLOC_CONF', 'calloc_madvise_threshold'].filter((name) => !code.includes(name))).toEqual(
    [],
  );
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
