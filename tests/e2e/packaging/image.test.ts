/** The container image, started as `compose.yaml` says, but without a runtime. `slow/containers.slow.ts` uses Docker. */
import { mkdir, mkdtemp, readdir, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { installDebian } from '../programs.ts';
import { composeServices, createService } from './compose.ts';
import { Container, namedVolume } from './container.ts';
import { buildImage, contextEntries, type Image } from './dockerfile.ts';
import { run } from './namespaces.ts';
import { storeClient } from './store.ts';

let folder: string;
let image: Image;

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 's3d-image-'));
  await installDebian(['curl', 'iproute2']);
  image = await buildImage(folder);
}, 600_000);
afterAll(() => rm(folder, { recursive: true, force: true }));

test('the image is smaller than 250 MB, and has no set-user-ID program', async () => {
  expect(Number.parseInt(await run(['du', '--summarize', '--bytes', image.root]))).toBeLessThan(250_000_000);
  expect(await run(['find', image.root, '-type', 'f', '-perm', '/6000'])).toBe('');
});

test('the build gets all sources, and no data or config', async () => {
  const { include } = JSON.parse(await readFile('tsconfig.json', 'utf8')) as { include: string[] };
  const sources = include.filter((name) => !['tests', '*.config.ts'].includes(name));
  const context = contextEntries();
  expect(context).toEqual(expect.arrayContaining(sources));
  expect(context.filter((name) => ['data', 'config', 'cluster.toml', '.git'].includes(name))).toEqual([]);
});

test('an empty volume becomes a store, which keeps its keys and objects', async () => {
  const service = (await composeServices('compose.yaml'))['s3d']!;
  expect(service.read_only).toBe(true);
  expect(service.volumes.map(({ target }) => target)).toEqual(image.volumes);
  const { container, command } = await createService(image, service);
  onTestFinished(() => container.close());
  expect(await container.exec('id', '-u')).toBe('10001\n');
  await expect(container.exec('touch', '/tmp/file')).rejects.toThrow('Read-only file system');
  await expect(container.exec(...image.healthcheck)).rejects.toThrow('exited with 1');

  const first = await container.start(...command);
  expect(first.stdout).toContain('to print them: docker exec CONTAINER s3d env');
  expect(await container.exec(...image.healthcheck)).toBe('{"status":"ok"}');
  const variables = await container.exec('s3d', 'env', '-json');
  const ca = await container.exec('cat', '/data/certs/ca.pem');
  const client = await storeClient({ network: container.namespaces, variables, ca, folder });
  await client.store();
  expect(await container.exec('s3d', 'admin', 'bucket', 'quota', 'first', '-json')).toContain('"first"');
  expect(await first.kill('SIGTERM')).toEqual({ code: 0, signal: null });
  const output = first.stdout.join('\n') + (await readFile(container.logFile, 'utf8'));
  expect(output).not.toContain((JSON.parse(variables) as Record<string, string>)['AWS_SECRET_ACCESS_KEY']);

  await container.start(...command);
  await client.expectStored();
});

test('the temporary folder has room for a database', async () => {
  const volume = await namedVolume(image, { name: 'temporary', target: '/data' });
  const container = await Container.create(image, { mounts: [volume], hasSharedMemory: true });
  onTestFinished(() => container.close());
  const script = 'cd "$(mktemp -d)" && fallocate -l 100M backup && echo made';
  expect(await container.exec('sh', '-c', script)).toBe('made\n');
});

test('commands and the parts of a cluster get no config', async () => {
  const volume = await namedVolume(image, { name: 'unused', target: '/data' });
  const container = await Container.create(image, { mounts: [volume] });
  onTestFinished(() => container.close());
  expect(await container.exec(...image.entrypoint, 'version')).toMatch(/^s3d /);
  for (const args of [['-node', '1'], ['--db'], ['-config=other.toml']])
    await expect(container.exec(...image.entrypoint, ...args)).rejects.toThrow('exited with 78');
  expect(await readdir(volume.source)).toEqual([]);
});

test('a shared folder of the host keeps its mode', async () => {
  const source = join(folder, 'shared');
  await run(['mkdir', '--mode=1777', source]);
  const container = await Container.create(image, { mounts: [{ source, target: '/data' }], user: '0:0' });
  onTestFinished(() => container.close());
  await container.exec(...image.entrypoint, 'version');
  expect(await run(['stat', '--format=%a', source])).toBe('1777\n');
});

test("a folder of another user is refused, with the user's ID", async () => {
  const source = join(folder, 'of-root');
  await mkdir(source, { mode: 0o755 });
  const container = await Container.create(image, { mounts: [{ source, target: '/data' }] });
  onTestFinished(() => container.close());
  await expect(container.exec(...image.entrypoint)).rejects.toThrow("user 10001 can't write to /data");
});

test('the five nodes of compose.cluster.yaml each mount only their own volume', async () => {
  const { setup, ...nodes } = await composeServices('compose.cluster.yaml');
  const names = Object.keys(nodes);
  expect(setup?.volumes.map(({ source }) => source)).toEqual(['authority', ...names]);
  expect(Object.values(nodes).map(({ volumes }) => volumes.map(({ source }) => source).join())).toEqual(
    names,
  );
  expect(names).toHaveLength(5);
});
