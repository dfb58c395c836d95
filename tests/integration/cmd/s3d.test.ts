import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { chmod, mkdtemp, open, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { connect } from 'node:tls';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { runS3d } from '../../harness/run_s3d.ts';
import { ServerProcess } from '../../harness/server_process.ts';
import { writeTestConfig, type TestConfig } from '../../harness/test_config.ts';
import { makeCertificates } from '../../../cmd/commands/setup/certs.ts';
import { parseFlags } from '../../../server/config/flags.ts';

/** Runs `s3d` to its end. */
const s3d = (...args: readonly string[]) => runS3d(args);

/** The serial number of the certificate that a server shows. */
async function servedSerial(url: string): Promise<string> {
  const { hostname, port } = new URL(url);
  return new Promise((resolve, reject) => {
    const socket = connect({ host: hostname, port: Number(port), rejectUnauthorized: false }, () => {
      resolve(socket.getPeerCertificate().serialNumber);
      socket.destroy();
    });
    socket.on('error', reject);
  });
}

describe('the s3d command', { timeout: 400_000 }, () => {
  let config: TestConfig;
  beforeAll(async () => {
    // With more gateways, a reload reads the certificate twice, and a pipe can be read only once.
    config = await writeTestConfig({ nodes: 0, databases: 0, top: 'gateways = 1' });
  });
  afterAll(async () => {
    await config.remove();
  });

  test('version and help', async () => {
    expect((await s3d('version')).stdout).toMatch(/^s3d \d+\.\d+\.\d+ \(Node v2[4-9]\./);
    const help = await s3d('help');
    expect(help.stdout).toContain('-db-node N');
    expect(help.code).toBe(0);
  });

  test('help of every command is on stdout, with exit code 0', async () => {
    const asked: readonly (readonly [readonly string[], string])[] = [
      [['admin'], 's3d admin node status'],
      [['admin', 'help'], 's3d admin node status'],
      [['admin', 'user', 'add', '--help'], 's3d admin user add'],
      [['admin', 'db'], 's3d admin db backup'],
      [['wal', 'verify', '--help'], 's3d wal verify'],
      [['init', '-h'], 's3d init'],
      [['format', '-help'], 's3d format'],
      [['join', '-h'], 's3d join'],
      [['help', 'admin', 'db'], 's3d admin db backup'],
      [['-log-level', 'warn', '-h'], 's3d certs'],
    ];
    for (const [args, text] of asked) {
      const { code, stdout, stderr } = await s3d(...args);
      expect({ args, code, stderr }).toEqual({ args, code: 0, stderr: '' });
      expect(stdout).toContain(text);
    }
    // A call without arguments always had this exit code, and scripts may know it.
    expect(await s3d('wal')).toMatchObject({ code: 78, stderr: '' });
  });

  test('-V and -v print the version', async () => {
    for (const flag of ['-V', '-v']) {
      expect(await s3d(flag)).toMatchObject({
        code: 0,
        stdout: expect.stringMatching(/^s3d \d+\./) as string,
      });
    }
  });

  test('an unknown command is named in one line', async () => {
    expect(await s3d('serve', '-port', '1')).toEqual({
      code: 78,
      stdout: '',
      stderr: "s3d: 'serve' is not a command of s3d; 's3d help' lists the commands\n",
    });
  });

  test('a wrong flag or config is one line on stderr and exit code 78', async () => {
    const directory = await mkdtemp(join(tmpdir(), 's3d-typo-'));
    const file = join(directory, 'typo.toml');
    await writeFile(file, 'version = "1.0"\nregin = "x"\n');
    expect(await s3d('-config', file)).toEqual({
      code: 78,
      stdout: '',
      stderr: `s3d: ${file}: regin: unknown key; did you mean 'region'?\n`,
    });
    expect(await s3d('-prot', '1')).toMatchObject({
      code: 78,
      stderr: "s3d: Unknown option '-prot'; 's3d help' lists the flags\n",
    });
    await rm(directory, { recursive: true });
  });

  test.runIf(process.platform === 'linux')(
    'a base path that the system does not let anybody create ends the start',
    async () => {
      const file = join(config.directory, 'nowhere.toml');
      await writeFile(file, 'version = "1.0"\nbase_path = "/proc/s3d/data"\n');
      const { code, stderr } = await s3d('-config', file, '-log-level', 'error');
      expect(code).toBe(78);
      expect(stderr).toMatch(/^s3d: \/proc\/s3d\S*: can't be written \(ENOENT\)\n$/);
    },
  );

  test('example keys are refused on any address but loopback', async () => {
    const refused = await s3d(
      '-config',
      'config/server.toml',
      '-host',
      '0.0.0.0',
      '-base-path',
      config.basePath,
    );
    expect(refused.code).toBe(78);
    expect(refused.stderr).toContain(
      "'AKIAIOSFODNN7EXAMPLE' is an example or default pair, which is refused on 0.0.0.0",
    );
  });

  test('a node of a real cluster does not make an identity of its own', async () => {
    const cluster = await writeTestConfig({ nodes: 5, databases: 3 });
    const refused = await s3d('-backend', 'distributed', '-config', cluster.file, '-node', '0');
    expect(refused.code).toBe(78);
    expect(refused.stderr).toContain('cluster.secret');
    // The command that the message names makes what was missing, for this config and not for the default one.
    const command = /'(.*s3d certs.*?)'/.exec(refused.stderr)?.[1] ?? '';
    expect(execFileSync('sh', ['-c', command], { encoding: 'utf8' })).toContain(
      `made ${join(cluster.basePath, 'cluster.secret')}`,
    );
    await cluster.remove();
  });

  test('certs makes everything once; a secret that others can read is refused', async () => {
    const cluster = await writeTestConfig({ nodes: 5, databases: 3 });
    expect((await s3d('certs', '-config', cluster.file)).stdout).toContain('ca.pem');
    expect((await s3d('certs', '-config', cluster.file)).stdout).toContain('nothing to do');
    await chmod(join(cluster.basePath, 'cluster.secret'), 0o644);
    const refused = await s3d('-db', '-config', cluster.file, '-db-node', '1');
    expect(refused.code).toBe(78);
    expect(refused.stderr).toContain('cluster.secret');
    await cluster.remove();
  });

  test('format marks a directory, wal looks into it, and another node is refused', async () => {
    const cluster = await writeTestConfig({ nodes: 5, databases: 3 });
    await s3d('certs', '-config', cluster.file);
    expect((await s3d('format', '-config', cluster.file, '-node', '2')).stdout).toContain(
      'belongs to node 2 of cluster',
    );
    const node = join(cluster.basePath, 'shards/node-2');
    expect(await s3d('wal', 'verify', node)).toMatchObject({
      code: 0,
      stdout: expect.stringMatching(/0 shards\nsound\n$/) as string,
    });
    expect(await s3d('wal', 'reindex', node)).toMatchObject({ code: 0 });
    expect(await s3d('wal', 'dump', node)).toMatchObject({ code: 0 });
    expect((await s3d('wal', 'verify', cluster.directory)).code).toBe(78);
    await rm(join(cluster.basePath, 'certs'), { recursive: true });
    await rm(join(cluster.basePath, 'cluster.secret'));
    await s3d('certs', '-config', cluster.file);
    const refused = await s3d('format', '-config', cluster.file, '-node', '2');
    expect(refused.code).toBe(78);
    expect(refused.stderr).toMatch(/^s3d: .*node-2.*cluster.*\n$/);
    await cluster.remove();
  });

  test('serves until SIGTERM and exits with 0; SIGHUP takes new certificates', async () => {
    const server = await ServerProcess.start({
      name: 'server',
      args: ['-config', config.file],
      logFile: join(config.directory, 'log'),
    });
    expect(server.stdout.at(-1)).toBe(`s3d ready ${server.url}`);
    const before = await servedSerial(server.url);
    await rm(join(config.basePath, 'certs/127.0.0.1.pem'));
    await s3d('certs', '-config', config.file);
    server.signal('SIGHUP');
    await expect.poll(() => servedSerial(server.url), { timeout: 120_000 }).not.toBe(before);
    expect(await server.kill('SIGTERM')).toEqual({ code: 0, signal: null });
  });

  test('a slow reload does not put an old certificate back in place of a newer one', async () => {
    const logFile = join(config.directory, 'reloads.log');
    const server = await ServerProcess.start({ name: 'server', args: ['-config', config.file], logFile });
    onTestFinished(async () => {
      await server.kill('SIGTERM');
    });
    const before = await servedSerial(server.url);
    const file = join(config.basePath, 'certs/127.0.0.1.pem');
    const old = await readFile(file, 'utf8');
    // The first reload reads from a pipe. So it takes until the test has written the old certificate into it.
    await rm(file);
    execFileSync('mkfifo', [file]);
    server.signal('SIGHUP');
    const pipe = await open(file, 'w');
    await rm(file);
    await makeCertificates(parseFlags(['-config', config.file], {}));
    server.signal('SIGHUP');
    // The server goes on, but the second reload waits for the first.
    for (let i = 0; i < 20; i++) expect(await servedSerial(server.url)).toBe(before);
    await pipe.writeFile(old);
    await pipe.close();
    const reloads = async (): Promise<number> =>
      [...(await readFile(logFile, 'utf8')).matchAll(/read again/g)].length;
    await expect.poll(reloads, { timeout: 120_000 }).toBe(2);
    expect(await servedSerial(server.url)).not.toBe(before);
  });

  test('SIGHUP does not end a start that waits for others, and SIGTERM does', async () => {
    const cluster = await writeTestConfig({ nodes: 0, databases: 2 });
    await s3d('certs', '-config', cluster.file);
    const replica = await ServerProcess.start({
      name: 'db-1',
      args: ['-db', '-config', cluster.file, '-db-node', '1'],
      logFile: join(cluster.directory, 'log'),
      readyLine: /(no cluster yet)/,
    });
    replica.signal('SIGHUP');
    expect(await replica.kill('SIGTERM')).toEqual({ code: 0, signal: null });
    await cluster.remove();
  });

  test('what nobody closed keeps no process that has ended its work', async () => {
    const shutdown = new URL('../../../server/process/shutdown.ts', import.meta.url).href;
    const program = `import { exitWithin } from '${shutdown}';
      setInterval(() => undefined, 1000);
      process.exitCode = 3;
      exitWithin(100, (held) => process.stdout.write(held.join()));`;
    const child = spawn(process.execPath, ['--input-type=module', '--eval', program], {
      stdio: ['ignore', 'pipe', 'inherit'],
    });
    const ended = once(child, 'exit');
    expect(await text(child.stdout)).toContain('Timeout');
    expect(await ended).toEqual([3, null]);
  });
});
