import { randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import { cp, mkdir, readFile } from 'node:fs/promises';
import { describe, expect, onTestFinished, test } from 'vitest';
import { FolderServer } from '../harness/folder_server.ts';
import { canMountFuse, mountFuse } from '../harness/fuse_mounts.ts';
import { runS3d, s3dOutput } from '../harness/run_s3d.ts';
import { ServerProcess } from '../harness/server_process.ts';

const Bucket = 'photos';
const Body = randomBytes(200_000);
const container = ['unshare', '--pid', '--fork', '--mount-proc', '--kill-child'];

async function expectObjects(server: FolderServer, keys: readonly string[]): Promise<void> {
  for (const Key of keys) {
    const answer = await server.client().getObject({ Bucket, Key });
    expect(Body.equals(await answer.Body!.transformToByteArray()), Key).toBe(true);
  }
}

async function putFirst(server: FolderServer): Promise<void> {
  await server.client().createBucket({ Bucket });
  await server.client().putObject({ Bucket, Key: 'first', Body });
}

/** Mounts one folder as `a` and as `b`. */
async function mountTwice(server: FolderServer): Promise<AsyncDisposable> {
  const mounts = new AsyncDisposableStack();
  for (const name of ['a', 'b'])
    mounts.use(await mountFuse('bindfs', { source: server.path('volume'), path: server.path(name) }));
  return mounts;
}

/** Starts a server in a PID namespace of its own. Returns its ID outside of that. */
async function startContainer(
  server: FolderServer,
  folders: string,
): Promise<{ readonly pid: number; readonly outer: ServerProcess }> {
  const outer = await ServerProcess.start({
    name: 'container',
    args: ['server', '--address', `127.0.0.1:${server.port}`, folders],
    prefix: container,
    cwd: server.folder,
    env: { ...server.env, S3D_RUNTIME_DIR: server.path('run') },
    logFile: server.path('log'),
  });
  onTestFinished(() => outer.signal('SIGKILL'));
  return { outer, pid: Number(await readFile(`/proc/${outer.pid}/task/${outer.pid}/children`, 'latin1')) };
}

describe.runIf(canMountFuse).each([
  ['one folder', 'data'],
  ['three disks', 'd{1...3}'],
])('%s on a volume whose locks do not meet', (_, folders) => {
  test('a second server is refused, even while the first is paused, but one on a copy starts', async () => {
    await using first = await FolderServer.create();
    await using second = await FolderServer.create();
    await using _mounts = await mountTwice(first);
    const { pid, outer } = await startContainer(first, `a/${folders}`);
    await putFirst(first);
    const fromOutside = await second.refused([first.path('b', folders)]);
    expect(fromOutside).toMatchObject({
      code: 75,
      stderr: expect.stringContaining('in use by process 1 on') as string,
    });
    await first.client().putObject({ Bucket, Key: 'second', Body });

    // The container comes back as another one.
    process.kill(pid, 'SIGKILL');
    await outer.exit();
    await first.start([`a/${folders}`]);
    first.signal('SIGSTOP');
    expect((await second.refused([first.path('b', folders)])).stderr).toMatch(/in use by process \d+,/);
    first.signal('SIGCONT');
    await cp(first.path('volume'), first.path('copy'), { recursive: true });
    await using _copy = await mountFuse('bindfs', { source: first.path('copy'), path: second.path('c') });
    await second.start([`c/${folders}`]);
    for (const server of [first, second]) await expectObjects(server, ['first', 'second']);
  });

  test('a server that was paused under load ends when another has taken over, and nothing is lost', async () => {
    await using first = await FolderServer.create();
    await using second = await FolderServer.create();
    await using _mounts = await mountTwice(first);
    const { pid, outer } = await startContainer(first, `a/${folders}`);
    await putFirst(first);
    const acknowledged: string[] = [];
    const write = async (server: FolderServer, Key: string): Promise<void> => {
      await server.client().putObject({ Bucket, Key, Body });
      acknowledged.push(Key);
    };
    const load = Promise.allSettled(
      [1, 2, 3].map(async (writer) => {
        for (let count = 0; count < 100; count++) await write(first, `old-${writer}-${count}`);
      }),
    );
    await expect.poll(() => acknowledged.length, { timeout: 60_000 }).toBeGreaterThan(10);
    process.kill(pid, 'SIGSTOP');
    await second.start([first.path('b', folders)]);
    for (const Key of ['new-1', 'new-2', 'new-3']) await write(second, Key);
    process.kill(pid, 'SIGCONT');
    expect(await outer.exit()).toMatchObject({ code: 1 });
    await load;
    expect(await readFile(first.path('log'), 'utf8')).toContain('was taken over by process');
    await second.start([first.path('b', folders)]);
    await expectObjects(second, acknowledged);
  });
});

test.runIf(canMountFuse).each([[[]], [['-disks', 'd1,d2,d3']]])(
  "a second process and 'recover' are refused on a store of 'init %s'",
  async (flags) => {
    await using place = await FolderServer.create();
    await using _mounts = await mountTwice(place);
    const cwd = place.path('a');
    for (const disk of flags[1]?.split(',') ?? []) await mkdir(place.path('a', disk));
    await s3dOutput(['init', ...flags, '-port', String(place.port), '-yes'], { cwd });
    const first = await ServerProcess.start({ name: 'first', args: [], cwd, logFile: place.path('log') });
    onTestFinished(() => first.signal('SIGKILL'));
    // The config's paths lead through the other mount.
    const prefix = [...container, 'sh', '-c', 'mount --bind b a && cd a && exec "$@"', 'sh'];
    const lines = [[], ...(flags.length === 0 ? [] : [['recover', ...flags, '-yes']])];
    for (const args of lines) {
      const { stderr } = await runS3d(args, { cwd: place.folder, prefix, limitMs: 60_000 });
      expect(stderr).toContain(`is in use by process ${first.pid} on`);
    }
    expect(await first.kill('SIGTERM')).toMatchObject({ code: 0 });
  },
);

test.runIf(canMountFuse).each(['data', 'd{1...3}'])(
  'mergerfs without mmap is refused for %s, at the first start and at later ones',
  async (folders) => {
    await using server = await FolderServer.create();
    const withFiles = (cache: string): Promise<AsyncDisposable> =>
      mountFuse('mergerfs', {
        source: server.path('branch'),
        path: server.path('pool'),
        options: `cache.files=${cache},minfreespace=1M`,
      });
    for (const isNew of [true, false]) {
      {
        await using _pool = await withFiles('off');
        expect((await server.refused([`pool/${folders}`])).stderr).toContain(
          'cache.files=auto-full instead of',
        );
        const disk = folders.replace('{1...3}', '1');
        expect(existsSync(server.path('pool', disk, '.s3d.sys/store.json'))).toBe(!isNew);
      }
      await using _pool = await withFiles('auto-full');
      await server.start([`pool/${folders}`]);
      if (isNew) await putFirst(server);
      await expectObjects(server, ['first']);
      await server.stop();
    }
  },
);
