import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import type { Engine } from '../engine/engine.ts';
import type { GlobalState } from '../state/global_state.ts';
import { putRow } from '../state/state_rows.ts';
import { openFilesystemBackend, type FilesystemBackendOptions } from './filesystem_backend.ts';

const owner = { id: 'me', displayName: 'me' };
const region = 'us-east-1';
const logger = {
  debug: () => undefined,
  info: () => undefined,
  warn: () => undefined,
  error: () => undefined,
};
const [key, value] = [Buffer.from('outbox/a'), Buffer.from('new')];

async function open(options: Pick<FilesystemBackendOptions, 'observers' | 'workers'>): Promise<Engine> {
  const basePath = await mkdtemp(join(tmpdir(), 's3d-own-rows-'));
  const backend = await openFilesystemBackend({ ...options, basePath, region, logger });
  onTestFinished(() => backend.close().then(() => rm(basePath, { recursive: true })));
  return backend;
}

test("an observer of the library's user stores a row of its own with the change", async () => {
  const opened = Promise.withResolvers<GlobalState>();
  const backend = await open({
    observers: [
      ({ state }) => {
        opened.resolve(state);
        return () => ({ operations: [putRow(key, value)] });
      },
    ],
  });
  await backend.createBucket({ bucket: 'photos', owner, region });
  await backend.putObject({
    bucket: 'photos',
    key: 'a',
    owner,
    authorize: () => undefined,
    metadata: { system: {}, user: {} },
    body: { stream: ReadableStream.from([value]) },
  });
  expect(Buffer.from((await (await opened.promise).get('state', key)) ?? [])).toEqual(value);
});

test("a worker of the library's user stores a row of its own", async () => {
  const opened = Promise.withResolvers<GlobalState>();
  await open({
    workers: [({ state }) => ({ start: () => opened.resolve(state), close: async () => undefined })],
  });
  const state = await opened.promise;
  await state.set('state', key, value);
  expect(await state.exists('state', key)).toBe(true);
});
