import { execFileSync } from 'node:child_process';
import { mkdir, mkdtemp, readFile, readdir, rm, stat, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { freePortBlock } from '../../../base/testing/free_ports.ts';
import { runInProcess } from '../../../cmd/commands/testing/run_in_process.ts';
import { logLines } from '../../harness/log_lines.ts';
import { runS3d } from '../../harness/run_s3d.ts';
import { ServerProcess } from '../../harness/server_process.ts';
import { loadConfig } from '../../../server/config/load.ts';

function isInstalled(program: string): boolean {
  try {
    execFileSync(program, ['--version'], { stdio: 'ignore' });
    return true;
  } catch {
    return false;
  }
}

describe('a first start in an empty folder', { timeout: 400_000 }, () => {
  let parent: string;
  let folder: string;
  const servers: ServerProcess[] = [];
  beforeEach(async () => {
    parent = await mkdtemp(join(tmpdir(), 's3d-init-'));
    folder = join(parent, `it's a "test" $HOME ü`);
    await mkdir(folder);
  });
  afterEach(async () => {
    await Promise.all(servers.splice(0).map((server) => server.kill('SIGTERM')));
    await rm(parent, { recursive: true });
  });

  const s3d = (...args: readonly string[]) => runS3d(args, { cwd: folder });

  /** Runs the command that `s3d init` printed, as a shell does it. */
  const start = async (printed: string): Promise<ServerProcess> => {
    const command = /^ {2}(\S.*)$/m.exec(printed)?.[1] ?? '';
    const server = await ServerProcess.start({
      name: 'the printed command',
      command: 'sh',
      // With exec the server has the process id that the test ends.
      args: ['-c', `exec ${command}`],
      logFile: join(parent, 'log'),
    });
    servers.push(server);
    return server;
  };

  test('s3d without a config says what to do', async () => {
    const { code, stderr } = await s3d();
    expect(code).toBe(78);
    expect(stderr.trim().split('\n').length).toBeLessThanOrEqual(3);
    expect(stderr).toMatch(/s3d'? init$/m);
    expect(stderr).toMatch(/s3d'? recover -disks DIR/);
    expect(await readdir(folder)).toEqual([]);
  });

  test('a config that was named and is missing is still named', async () => {
    const { code, stderr } = await s3d('-config', 'config/server.toml');
    expect({ code, stderr }).toEqual({
      code: 78,
      stderr: "s3d: config/server.toml: the config file can't be read (ENOENT); give one with -config FILE\n",
    });
  });

  test('init writes a private config with keys of its own, and never overwrites one', async () => {
    expect(await s3d('init')).toMatchObject({ code: 0, stderr: '' });
    const file = join(folder, 'config/server.toml');
    expect((await stat(file)).mode & 0o777).toBe(0o600);
    const text = await readFile(file, 'utf8');
    const again = await s3d('init');
    expect(again.code).toBe(78);
    expect(again.stderr).toBe(`s3d: init: ${file} exists already and is left as it is\n`);
    expect(await readFile(file, 'utf8')).toBe(text);
    await s3d('init', '-config', 'other.toml');
    const [first, second] = [await loadConfig(file), await loadConfig(join(folder, 'other.toml'))];
    expect(first.auth[0]?.secret_access_key).toHaveLength(40);
    expect(first.auth[0]?.secret_access_key).not.toBe(second.auth[0]?.secret_access_key);
    expect(first.base_path).toBe(join(folder, 'data'));
  });

  test('init leaves no config behind that could not be used', async () => {
    const refused = await s3d('init', '-host', 'no host');
    expect(refused.code).toBe(78);
    expect(refused.stderr).toContain("'no host' is neither an IP address nor a host name");
    expect(await readdir(folder)).toEqual([]);
    expect(await s3d('init')).toMatchObject({ code: 0 });
  });

  test('init for the distributed backend makes a config for one process', async () => {
    const { stdout } = await s3d('init', '-backend', 'distributed', '-host', '0.0.0.0');
    expect(stdout).toMatch(/^ {2}.*s3d'? -config /m);
    expect(stdout).toContain('If the disk of that database is lost, all buckets');
    const config = await loadConfig(join(folder, 'cluster.toml'));
    expect(config).toMatchObject({
      backend: 'distributed',
      host: '0.0.0.0',
      base_path: join(folder, 'data'),
    });
    expect([config.nodes.length, config.db.length]).toEqual([5, 1]);
  });

  test('a new store is refused if its backend ignores a part of the config', async () => {
    await s3d('init', '-backend', 'distributed');
    const file = join(folder, 'cluster.toml');
    const text = await readFile(file, 'utf8');
    await writeFile(file, text.replace('backend = "distributed"\n', ''));
    const asFilesystem = await s3d('-config', 'cluster.toml', '-backend', 'filesystem');
    expect(asFilesystem.code).toBe(78);
    expect(asFilesystem.stderr).toContain(
      "has [[nodes]] and [[db]], which the filesystem backend doesn't use",
    );
    await writeFile(file, `${text}\n[[buckets]]\nname = "downloads"\n`);
    const withBucket = await s3d('-config', 'cluster.toml');
    expect(withBucket.code).toBe(78);
    expect(withBucket.stderr).toContain("has [[buckets]], which the distributed backend doesn't use");
    expect(await readdir(folder)).toEqual(['cluster.toml']);
  });

  test.skipIf(!isInstalled('aws'))(
    'the printed commands work as printed, also after a restart (needs aws-cli)',
    async () => {
      const { stdout } = await s3d('init', '-port', String(await freePortBlock()));
      const { auth } = await loadConfig(join(folder, 'config/server.toml'));
      const secret = auth[0]?.secret_access_key ?? '';
      expect(secret).toHaveLength(40);
      for (const round of ['first start', 'restart']) {
        const server = await start(stdout);
        const lines = server.stdout.filter((line) => line.startsWith('  '));
        // The output of a service is kept in a log, where a secret doesn't belong.
        expect(server.stdout.join('\n')).not.toContain(secret);
        const env = {
          ...process.env,
          AWS_CONFIG_FILE: join(parent, 'none'),
          AWS_EC2_METADATA_DISABLED: 'true',
        };
        // From another folder, as in a second terminal.
        const output = execFileSync('sh', ['-e', '-c', lines.join('\n')], {
          cwd: '/',
          env,
          encoding: 'utf8',
        });
        expect(output, round).toMatch(/hello\.txt\nhello\n$/);
        expect(await server.kill('SIGTERM')).toEqual({ code: 0, signal: null });
      }
      expect((await readdir(folder)).sort()).toEqual(['config', 'data']);
    },
  );

  test('the ports of the database move with -port, so that two stores can run on one host', async () => {
    await s3d('init', '-backend', 'distributed', '-port', '8543');
    expect(await readFile(join(folder, 'cluster.toml'), 'utf8')).toContain('port = 6760\nraft_port = 7760');
  });

  test.each(['a,b,c,d', 'a'])(
    's3d alone starts a store on the disks %s, and all commands find it',
    async (disks) => {
      await Promise.all(disks.split(',').map((name) => mkdir(join(folder, name))));
      // The databases stay on 127.0.0.1, so the certificate of their host doesn't have this address.
      await s3d('init', '-disks', disks, '-host', '127.0.0.2', '-port', String(await freePortBlock()));
      servers.push(
        await ServerProcess.start({
          name: 's3d without flags',
          args: [],
          cwd: folder,
          logFile: join(parent, 'log'),
        }),
      );
      for (const command of ['admin health', 'admin db backup metadata.bak'])
        expect(await s3d(...command.split(' ')), command).toMatchObject({ code: 0, stderr: '' });
    },
  );

  test.each([
    ['the filesystem', []],
    ['four disks', ['-disks', 'a,b,c,d']],
  ])('a healthy start on %s, with threads, logs no warning', async (_, flags) => {
    await Promise.all(['a', 'b', 'c', 'd'].map((name) => mkdir(join(folder, name))));
    await s3d('init', ...flags, '-port', String(await freePortBlock()));
    const file = join(folder, 'config/server.toml');
    await writeFile(file, `gateways = 2\n${await readFile(file, 'utf8')}`);
    for (const name of ['first start', 'restart']) {
      const logFile = join(parent, name);
      const server = await ServerProcess.start({ name, args: [], cwd: folder, logFile });
      servers.push(server);
      const health = () => runInProcess(['admin', 'health', '-config', file]);
      await expect.poll(health, { interval: 500, timeout: 120_000 }).toMatchObject({ code: 0 });
      expect(
        (await logLines(logFile)).filter(({ level }) => level !== 'info'),
        name,
      ).toEqual([]);
      await server.kill('SIGTERM');
    }
  });

  test('s3d alone starts what init has made, and s3d admin finds it', async () => {
    await s3d('init', '-port', String(await freePortBlock()));
    const file = join(folder, 'config/server.toml');
    await writeFile(
      file,
      (await readFile(file, 'utf8')).replace(/^base_path = .*$/m, 'base_path = "relative"'),
    );
    const server = await ServerProcess.start({
      name: 's3d without flags',
      args: [],
      cwd: folder,
      logFile: join(parent, 'log'),
    });
    servers.push(server);
    expect(server.stdout).toContain(`base path ${join(folder, 'relative')}`);
    const added = await s3d('admin', 'user', 'add', 'ann', '-account', '123456789012');
    expect([added.code, added.stderr]).toEqual([0, expect.stringMatching(/^s3d: .* given no policy.*\n$/)]);
    expect((await s3d('admin', 'user', 'list')).stdout).toContain('ann  account 123456789012');
  });
});
