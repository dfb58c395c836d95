import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdir, readdir, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { promisify } from 'node:util';
import { describe, expect, test } from 'vitest';
import { identityFile } from '../../s3db/replica/replica_identity.ts';
import { STAMP_FILES } from '../../shards/store/stamp.ts';
import { canMountDisks, Disk } from '../harness/disks.ts';
import { FolderServer } from '../harness/folder_server.ts';
import { runS3d, type Finished } from '../harness/run_s3d.ts';

const run = promisify(execFile);
const object = { Bucket: 'photos', Key: 'cat' };
const Body = randomBytes(100_000);
const patience = { timeout: 90_000, interval: 1000 };
const noWait = { S3D_MOUNT_WAIT: '0' };

async function fill(server: FolderServer): Promise<void> {
  await server.client().createBucket({ Bucket: object.Bucket });
  await server.client().putObject({ ...object, Body });
}

async function expectObject(server: FolderServer): Promise<void> {
  const answer = await server.client().getObject(object);
  expect(Body.equals(await answer.Body!.transformToByteArray())).toBe(true);
}

async function expectHealth(server: FolderServer, text: string): Promise<void> {
  await expect.poll(async () => (await server.run(['admin', 'health'])).stdout, patience).toContain(text);
}

async function mount(stack: AsyncDisposableStack, path: string): Promise<Disk> {
  return stack.adopt(await Disk.mount(path), (disk) => disk.close());
}

/** Returns the names, sizes and times of all that is below a folder. */
/** A probe that is under way while a disk is mounted may set the time of that disk's marks, so their bytes are compared. */
async function listing(folder: string): Promise<string> {
  const isMark = [identityFile, ...STAMP_FILES].flatMap((name) => ['-o', '-name', name]).slice(1);
  const ofMarks = ['(', ...isMark, ')', '-exec', 'sha256sum', '{}', ';'];
  return (await run('find', [folder, ...ofMarks, '-o', '-printf', '%p %s %T@\n'])).stdout;
}

/** Returns the prefix for a command that sees `file` as /etc/fstab, in a mount namespace of its own. */
function withFstab(file: string): string[] {
  return [
    'unshare',
    '--mount',
    '--propagation',
    'private',
    'sh',
    '-c',
    'mount --bind "$0" /etc/fstab && exec "$@"',
    file,
  ];
}

describe.skipIf(!canMountDisks)('a boot before the disks are mounted', () => {
  test('one folder waits for the mount that it had, and makes no second store', async () => {
    await using server = await FolderServer.create();
    await using stack = new AsyncDisposableStack();
    const disk = await mount(stack, server.path('mnt'));
    stack.defer(() => server.stop());
    await server.start(['mnt/data']);
    await fill(server);
    await server.stop();
    await disk.vanish();
    const refused = await server.refused(['mnt/data'], noWait);
    expect([refused.code, await readdir(disk.path)]).toEqual([75, []]);
    expect(refused.stderr).toContain('mnt was a mount point at an earlier start');

    const waiting = server.spawn(['mnt/data']);
    await expect.poll(() => waiting.stdout.join('\n'), patience).toContain('waiting for a disk');
    await disk.restore();
    await expect.poll(() => waiting.stdout.join('\n'), patience).toContain('s3d ready');
    await expectObject(server);
  }, 180_000);

  test("no store is made in a mount point of fstab, by 's3d server', by 's3d init' or by its config", async () => {
    await using server = await FolderServer.create();
    await mkdir(server.path('mnt'));
    await writeFile(server.path('fstab'), `LABEL=data ${server.path('mnt')} xfs nofail 0 2\n`);
    const prefix = withFstab(server.path('fstab'));
    const s3d = (...args: readonly string[]): Promise<Finished> =>
      runS3d(args, { cwd: server.folder, env: { HOME: server.folder, ...noWait }, prefix, limitMs: 100_000 });
    const init = ['init', '-base-path', 'mnt/data', '-port', String(server.port)];
    const answers = [await server.refused(['mnt/d{1...4}'], noWait, prefix), await s3d(...init)];
    expect((await server.run(init)).code).toBe(0);
    answers.push(await s3d());
    for (const { stderr } of answers) expect(stderr).toContain(`/etc/fstab names ${server.path('mnt')}`);
    expect([answers[0]?.code, answers[2]?.code, await readdir(server.path('mnt'))]).toEqual([75, 75, []]);
  }, 180_000);

  test.each(['mnt/d1', 'mnt/d{1...3}'])(
    'a store that runs in the bare mount point at %s writes nothing to the disk that comes, and is reported',
    async (line) => {
      await using server = await FolderServer.create();
      await using stack = new AsyncDisposableStack();
      const disk = await mount(stack, server.path('mnt'));
      stack.defer(() => server.stop());
      await server.start([line]);
      await fill(server);
      await server.stop();
      const before = await listing(disk.path);
      await disk.vanish();
      await rm(server.path('.local'), { recursive: true });
      const second = server.spawn([line]);
      await expect.poll(() => second.stdout.join('\n'), patience).toContain('s3d ready');
      await server.client().createBucket({ Bucket: 'second' });
      await disk.restore();
      await expect.poll(() => second.running, patience).toBe(false);
      expect(await listing(disk.path)).toBe(before);

      await server.start([line]);
      await expectObject(server);
      const { stdout } = await server.run(['admin', 'health']);
      expect(stdout).toContain(`they lie below the mounts, in ${server.path('mnt/d1')}`);
      await run('sh', ['-c', /\brm .*/.exec(stdout)?.[0] ?? 'false']);
      expect((await server.run(['admin', 'health'])).stdout).not.toContain('another store');
    },
    180_000,
  );

  test('a store ends also if a folder of its own disk is bound over it', async () => {
    await using server = await FolderServer.create();
    await using stack = new AsyncDisposableStack();
    await server.start(['real']);
    await fill(server);
    await server.stop();
    const before = await listing(server.path('real'));
    const second = server.spawn(['data']);
    await expect.poll(() => second.stdout.join('\n'), patience).toContain('s3d ready');
    await run('mount', ['--bind', server.path('real'), server.path('data')]);
    stack.defer(async () => {
      await run('umount', ['--lazy', server.path('data')]);
    });
    await expect.poll(() => second.running, { timeout: 20_000 }).toBe(false);
    expect(await listing(server.path('real'))).toBe(before);
  }, 180_000);

  test('a host without a memory makes no store on some of its disks, nor in a volume whose disk it has seen', async () => {
    await using server = await FolderServer.create();
    await using stack = new AsyncDisposableStack();
    await mount(stack, server.path('volume'));
    const disk = await mount(stack, server.path('volume/d1'));
    stack.defer(() => server.stop());
    const partly = await server.refused(['volume/d{1...2}']);
    expect([partly.code, partly.stderr]).toEqual([75, expect.stringContaining('d2, unlike at the other')]);
    await server.start(['volume/d1']);
    await server.stop();
    await disk.vanish();
    await rm(server.path('.local'), { recursive: true });
    expect((await server.refused(['volume/d1'], noWait)).stderr).toContain('d1 was a mount point');
  }, 180_000);

  test('a second store in the mount points is left alone, and no folder there joins', async () => {
    await using server = await FolderServer.create();
    await using stack = new AsyncDisposableStack();
    const line = ['d{1...3}'];
    await server.start(line);
    await server.stop();
    const stray = await listing(server.path('d1'));
    const disks = await Promise.all([1, 2, 3].map((at) => mount(stack, server.path(`d${at}`))));
    stack.defer(() => server.stop());
    await server.start(line);
    await fill(server);
    await server.stop();
    await mkdir(server.path('d4'));
    expect((await server.refused(['d{1...4}'])).stderr).toContain('d4 is on the system disk');

    for (const disk of disks) await disk.vanish();
    expect((await server.refused(line, noWait)).code).toBe(75);
    for (const disk of disks.slice(1)) await disk.restore();
    // Without its memory, s3d goes by the majority.
    await rm(server.path('.local'), { recursive: true });
    expect(await server.start(line)).toContain('d1 belongs to another store');
    await expectObject(server);
    await expectHealth(server, 'd1 belongs to another store');
    expect((await server.run(['disk', 'replace', 'd1', '-system-disk'])).stderr).toContain(
      'belongs to another store',
    );
    expect(await listing(server.path('d1'))).toBe(stray);
    await disks[0]?.restore();
    await expectHealth(server, '3 of 3 disks online. Reads and writes work');
  }, 240_000);
});

describe("disks that come late, at each other's paths", () => {
  async function swap(server: FolderServer, [a, b]: readonly [string, string]): Promise<void> {
    for (const [from, to] of [
      [a, 'aside'],
      [b, a],
      ['aside', b],
    ] as const)
      await rename(server.path(from), server.path(to));
  }

  test("'s3d server' uses them, and still does after a restart", async () => {
    await using server = await FolderServer.create();
    const line = ['d{1...6}'];
    await server.start(line);
    await fill(server);
    await server.stop();
    // Only one of the two has a database.
    for (const disk of ['d1', 'd6']) await rename(server.path(disk), server.path(`late-${disk}`));
    await server.start(line);
    await rename(server.path('late-d6'), server.path('d1'));
    await expectHealth(server, '5 of 6 disks online');
    await rename(server.path('late-d1'), server.path('d6'));
    await expectHealth(server, '6 of 6 disks online. Reads and writes work');
    await server.stop('SIGKILL');
    await swap(server, ['d1', 'd2']);
    await server.start(line);
    await expectHealth(server, '6 of 6 disks online. Reads and writes work');
    await expectObject(server);
    expect(await readFile(server.path('log'), 'utf8')).not.toContain('"failing"');
  }, 240_000);

  test("a store of 's3d init -disks' uses them, and 's3d disk replace' takes none", async () => {
    await using server = await FolderServer.create();
    for (const at of [1, 2, 3, 4]) await mkdir(server.path(`d${at}`));
    expect((await server.run(['init', '-disks', 'd1,d2,d3,d4', '-port', String(server.port)])).code).toBe(0);
    await swap(server, ['d1', 'd4']);
    await swap(server, ['d2', 'd3']);
    expect((await server.run(['disk', 'replace', 'd1'])).stderr).toContain("mounted at each other's paths");
    expect(await readdir(server.path('d1'))).toEqual(['shards']);
    await server.startConfig();
    await expectHealth(server, '4 of 4 disks online. Reads and writes work');
    await swap(server, ['d1', 'd4']);
    await expect
      .poll(() => readFile(server.path('log'), 'utf8'), patience)
      .toContain('no longer uses this directory');
    await expectHealth(server, '4 of 4 disks online. Reads and writes work');
  }, 240_000);

  test.skipIf(!canMountDisks)(
    'a config without marks uses them if each is a mount',
    async () => {
      await using server = await FolderServer.create();
      await using stack = new AsyncDisposableStack();
      const names = ['d1', 'd2', 'd3', 'd4'];
      const bind = (from: string, to: string) =>
        run('mount', ['--bind', server.path(`own-${from}`), server.path(to)]);
      for (const name of names) {
        await mount(stack, server.path(`own-${name}`));
        await mkdir(server.path(name));
        await bind(name, name);
        stack.defer(async () => {
          await run('umount', [server.path(name)]);
        });
      }
      stack.defer(() => server.stop());
      expect((await server.run(['init', '-disks', names.join(), '-port', String(server.port)])).code).toBe(0);
      const file = server.path('config/server.toml');
      await writeFile(file, (await readFile(file, 'utf8')).replaceAll(/^require_mark.*/gm, ''));
      await server.startConfig();
      await expectHealth(server, '4 of 4 disks online. Reads and writes work');
      await server.stop();

      // Only one of the two has a database.
      await run('umount', [server.path('d1'), server.path('d4')]);
      await Promise.all([bind('d1', 'd4'), bind('d4', 'd1')]);
      await server.startConfig();
      await expectHealth(server, '4 of 4 disks online. Reads and writes work');
      expect(await readdir(server.path('d1'))).not.toContain('db');
    },
    240_000,
  );
});
