import { execFile } from 'node:child_process';
import { mkdir, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { openDistributedBackend, openFilesystemBackend, readKeyring } from '../../../index.ts';
import { writeTestConfig } from '../../harness/test_config.ts';

/** Runs Node and gives what it printed; one that doesn't end by itself is killed, and fails. */
async function runNode(args: readonly string[]): Promise<string> {
  const limits = { timeout: 60_000, killSignal: 'SIGKILL' } as const;
  return (await promisify(execFile)(process.execPath, args, limits)).stdout;
}
const owner = { id: 'me', displayName: 'me' };

test('a program that embeds the backend is held to the same keys as s3d', async () => {
  const directory = await mkdtemp(join(tmpdir(), 's3d-embed-'));
  const dev = await readFile('config/dev.toml', 'utf8');
  const configFile = join(directory, 'exposed.toml');
  const exposed = dev
    .replaceAll('"127.0.0.1"', '"0.0.0.0"')
    .replace('"data/dev/"', `"${join(directory, 'data')}"`);
  await writeFile(configFile, exposed);
  await expect(openDistributedBackend({ configFile })).rejects.toThrow(
    "'AKIAIOSFODNN7EXAMPLE' is an example or default pair, which is refused on 0.0.0.0",
  );
  expect(await readdir(directory)).toEqual(['exposed.toml']);
  await rm(directory, { recursive: true });
});

test('a program that embeds the backend does not write to a disk that is not mounted either', async () => {
  const config = await writeTestConfig({ nodes: 5, databases: 1 });
  const text = await readFile(config.file, 'utf8');
  await writeFile(config.file, text.replace('path = "shards/node-2/"', '$&\nrequire_mark = true'));
  await expect(openDistributedBackend({ configFile: config.file })).rejects.toThrow('node-2 has no mark');
  expect(await readdir(config.directory)).toEqual(['cluster.toml']);
  await config.remove();
});

describe('a program that embeds both backends', () => {
  test(
    'uses every option with what the package exports, and ends by itself',
    { timeout: 90_000 },
    async () => {
      const config = await writeTestConfig({ nodes: 3, databases: 1, rs: { data: 2, parity: 1 } });
      try {
        await mkdir(join(config.directory, 'served'));
        const program = ['tests/docs/library_program.ts', config.directory, config.file];
        const stdout = await runNode(program);
        expect(JSON.parse(stdout)).toEqual({
          content: ['hello', 'hello'],
          active: 'default',
          changes: ['started', 'ObjectCreated:Put a', 'closed'],
          refusals: ['UsageError', 'KeyringError', 'NoSuchBucket'],
          sameListeners: true,
          found: [],
        });
      } finally {
        await config.remove();
      }
    },
  );
});

describe('the options of the filesystem backend', () => {
  let basePath: string;
  beforeEach(async () => {
    basePath = await mkdtemp(join(tmpdir(), 's3d-embed-'));
  });
  afterEach(() => rm(basePath, { recursive: true }));

  test.each([
    [{ region: undefined }, 'region must be a text that is not empty, not undefined'],
    [{ logger: {} }, 'logger must be an object with the methods debug, info, warn and error, not {}'],
    [{ gcDelayMs: '1h' }, "gcDelayMs must be a number of milliseconds, 0 or more, not '1h'"],
    [{ compressionLevel: 99 }, 'compressionLevel must be a whole number from 1 to 22, not 99'],
    [{ buckets: [{ name: 'photos' }] }, 'buckets[0].owner must be an object, not undefined'],
    [{ encryption: { atRest: true } }, 'content would be stored as plain text'],
    [{ encryption: 'a1a1' }, 'encryption must be an object, not a value of type string'],
  ])('refuse %o before anything is made', async (wrong, message) => {
    const options = { basePath, region: 'us-east-1', ...wrong } as Parameters<
      typeof openFilesystemBackend
    >[0];
    await expect(openFilesystemBackend(options)).rejects.toThrow(message);
    expect(await readdir(basePath)).toEqual([]);
  });

  test('need no logger, and a directory that is in use is named', async () => {
    const backend = await openFilesystemBackend({ basePath, region: 'us-east-1' });
    await backend.createBucket({ bucket: 'photos', owner, region: 'us-east-1' });
    await expect(openFilesystemBackend({ basePath, region: 'us-east-1' })).rejects.toThrow(
      `openFilesystemBackend: basePath: ${basePath}/state is in use by process ${process.pid}`,
    );
    await backend.close();
  });
});

test('the options of the distributed backend are named as the program gave them', async () => {
  const open = (options: object): Promise<unknown> =>
    openDistributedBackend(options as Parameters<typeof openDistributedBackend>[0]);
  await expect(open({})).rejects.toThrow('configFile must be a text that is not empty, not undefined');
  await expect(open({ configFile: 'config/dev.toml', node: 1.5 })).rejects.toThrow(
    'node must be a whole number from -1 to 65535, not 1.5',
  );
  await expect(open({ configFile: 'config/dev.toml', node: 17 })).rejects.toThrow(
    'openDistributedBackend: node: config/dev.toml has no [[nodes]] with id 17',
  );
  await expect(open({ configFile: 'no/such/file' })).rejects.toThrow('give one as configFile');
});

test('a keyring is refused without a word of what was given in place of its source', async () => {
  const key = 'a1'.repeat(32);
  const refusal = readKeyring(key as unknown as Parameters<typeof readKeyring>[0]);
  await expect(refusal).rejects.toThrow(
    "source must be { file: 'PATH' } or { command: ['PROGRAM', 'ARGUMENT'] }",
  );
  await expect(refusal).rejects.not.toThrow(key);
});
