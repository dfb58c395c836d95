import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { afterEach, describe, expect, test } from 'vitest';
import { runInProcess } from '../../../cmd/commands/testing/run_in_process.ts';
import { runS3d } from '../../harness/run_s3d.ts';
import { ServerProcess } from '../../harness/server_process.ts';
import { writeTestConfig, type TestConfig, type TestConfigOptions } from '../../harness/test_config.ts';

const s3d = (...args: readonly string[]) => runS3d(args);

describe('a second s3d', { timeout: 400_000 }, () => {
  const closers: (() => Promise<unknown>)[] = [];
  afterEach(async () => {
    for (const close of closers.splice(0).reverse()) await close();
  });

  async function makeConfig(options: TestConfigOptions): Promise<TestConfig> {
    const config = await writeTestConfig(options);
    closers.push(() => config.remove());
    return config;
  }

  async function serve(config: TestConfig, ...args: readonly string[]): Promise<ServerProcess> {
    const server = await ServerProcess.start({
      name: 'first',
      args: ['-config', config.file, ...args],
      logFile: join(config.directory, 'log'),
    });
    closers.push(() => server.kill('SIGKILL'));
    return server;
  }

  /** Starts a process that waits for the rest of its cluster, and resolves once its log has this line. */
  async function startUntil(
    config: TestConfig,
    line: string,
    args: readonly string[],
  ): Promise<ServerProcess> {
    const logFile = join(config.directory, 'log');
    const server = await ServerProcess.start({
      name: 'first',
      args,
      logFile,
      readyLine: RegExp(`(${line})`),
    });
    closers.push(() => server.kill('SIGKILL'));
    return server;
  }

  const inUse = (folder: string, pid: number | undefined): RegExp =>
    new RegExp(
      `^s3d: ${folder}\\S* is in use by ${process.platform === 'linux' ? `process ${pid}` : 'another process'}\\n$`,
    );

  test('on the folder of a gateway is refused with the process that has it', async () => {
    const config = await makeConfig({ nodes: 0, databases: 0 });
    const { pid } = await serve(config);
    const { code, stderr } = await s3d('-config', config.file, '-port', String(config.port + 1));
    expect(stderr).toMatch(inUse(config.basePath, pid));
    expect(code).not.toBe(0);
  });

  test('on the folder of a cluster in one process is refused likewise', async () => {
    const config = await makeConfig({ nodes: 5, databases: 1 });
    const { pid } = await serve(config, '-backend', 'distributed');
    const { code, stderr } = await s3d('-config', config.file, '-backend', 'distributed');
    expect(stderr).toMatch(inUse(config.basePath, pid));
    expect(code).not.toBe(0);
  });

  test('on the folder of a shard node or a database is refused likewise', async () => {
    const config = await makeConfig({ nodes: 5, databases: 2 });
    await runInProcess(['certs', '-config', config.file]);
    const node = ['-config', config.file, '-backend', 'distributed', '-node', '0', '-log-level', 'info'];
    const first = await startUntil(config, 'shard store is open', node);
    const refusedNode = await s3d(...node);
    expect(refusedNode.stderr).toMatch(inUse(join(config.basePath, 'shards/node-0'), first.pid));
    expect(refusedNode.code).not.toBe(0);
    const database = ['-config', config.file, '-db', '-db-node', '1'];
    const replica = await startUntil(config, 'no cluster yet', database);
    const refusedReplica = await s3d(...database);
    expect(refusedReplica.stderr).toMatch(inUse(join(config.basePath, 'db/node-1'), replica.pid));
    expect(refusedReplica.code).not.toBe(0);
  });

  test('on the port of the first in one process is told of that port, not of those that follow from it', async () => {
    const config = await makeConfig({ nodes: 5, databases: 1 });
    await serve(config, '-backend', 'distributed');
    const other = join(config.directory, 'other');
    const { code, stderr } = await s3d(
      '-config',
      config.file,
      '-backend',
      'distributed',
      '-base-path',
      other,
    );
    expect(stderr).toBe(
      `s3d: port ${config.port} (S3) is in use by another process; port in ${config.file}, or -port, sets it\n`,
    );
    expect(code).not.toBe(0);
  });

  test('runs beside the first in one process, by the same config with another port', async () => {
    const config = await makeConfig({ nodes: 5, databases: 1 });
    await serve(config, '-backend', 'distributed');
    const other = ['-backend', 'distributed', '-base-path', join(config.directory, 'other')];
    const second = await serve(config, ...other, '-port', String(config.port + 2));
    expect(second.url).toContain(`:${config.port + 2}`);
    // What it has stored is there by yet another port.
    await second.kill('SIGTERM');
    await serve(config, ...other, '-port', String(config.port + 4));
  });
});

describe('a port that another process has is named with its key', { timeout: 400_000 }, () => {
  const gateway = { config: { nodes: 0, databases: 0 }, args: [] };
  const cluster = { nodes: 5, databases: 2 };
  const http = (driver: string): string => `[transport]\ndriver = "${driver}"`;
  const database = (driver: string): object => ({
    config: { ...cluster, extra: http(driver) },
    args: ['-db', '-db-node', '1'],
  });
  const node = (driver: string): object => ({
    config: { ...cluster, extra: http(driver) },
    args: ['-backend', 'distributed', '-node', '0'],
  });

  test.each([
    { what: 'S3', offset: 0, key: 'port', ...gateway },
    { what: 'admin', offset: 1000, key: 'port', ...gateway },
    { what: 'REST', offset: 21, key: 'port of [[db]] id 1', ...database('http2') },
    { what: 'Raft by http2', offset: 31, key: 'raft_port of [[db]] id 1', ...database('http2') },
    { what: 'Raft by http3', offset: 31, key: 'raft_port of [[db]] id 1', ...database('http3') },
    { what: 'shards by http2', offset: 40, key: 'port of [[nodes]] id 0', ...node('http2') },
    { what: 'shards by http3', offset: 40, key: 'port of [[nodes]] id 0', ...node('http3') },
    { what: 'shards by UDP', offset: 40, key: 'port of [[nodes]] id 0', udp: true, ...node('http3') },
  ] as readonly {
    what: string;
    offset: number;
    key: string;
    udp?: boolean;
    config: TestConfigOptions;
    args: readonly string[];
  }[])('$what', async ({ offset, key, udp = false, config: options, args }) => {
    const config = await writeTestConfig(options);
    const port = config.port + offset;
    const holder = udp ? createSocket('udp4') : createServer();
    if ('listen' in holder) holder.listen(port, '127.0.0.1');
    else holder.bind(port, '127.0.0.1');
    await once(holder, 'listening');
    try {
      if (args.length > 0) await runInProcess(['certs', '-config', config.file]);
      const { code, stderr } = await s3d('-config', config.file, '-log-level', 'error', ...args);
      expect(stderr).toMatch(/^s3d: [^\n]*\n$/);
      expect(stderr).toContain(`port ${port} `);
      expect(stderr).toContain(`in use by another process; ${key} in ${config.file}`);
      expect(code).not.toBe(0);
    } finally {
      holder.close();
      await config.remove();
    }
  });
});
