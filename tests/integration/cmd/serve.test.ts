import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, describe, expect, test } from 'vitest';
import { runS3d, s3dOutput } from '../../harness/run_s3d.ts';
import { ServerProcess } from '../../harness/server_process.ts';
import { writeTestConfig, type TestConfig } from '../../harness/test_config.ts';

describe('a wrong setting ends the process with one line and code 78', { timeout: 240_000 }, () => {
  let config: TestConfig | undefined;
  const servers: ServerProcess[] = [];
  afterEach(async () => {
    for (const server of servers.splice(0)) await server.kill('SIGKILL');
    await config?.remove();
  });

  /** Starts a server that is killed after the test. */
  async function start(file: string, ...args: readonly string[]): Promise<ServerProcess> {
    const options = {
      name: 'server',
      args: ['-config', file, ...args],
      logFile: `${file}.log`,
      readyMs: 120_000,
    };
    const server = await ServerProcess.start(options);
    servers.push(server);
    return server;
  }

  test('when only the database, which starts later, shows that it is wrong', async () => {
    config = await writeTestConfig({ nodes: 1, databases: 1, rs: { data: 1, parity: 0 } });
    const { file, port } = config;
    await (await start(file, '-backend', 'distributed')).kill('SIGTERM');
    // Node 5 has the address of node 0, which is a member. Node 6 keeps node 5 from running the database as well.
    const text = await readFile(file, 'utf8');
    const node = `[[nodes]]\nid = 6\nhost = "127.0.0.1"\nport = ${port + 41}\npath = "shards/node-6/"\n`;
    const other = join(config.directory, 'other.toml');
    await writeFile(other, `${text.replace(/id = 0\b/, 'id = 5').replace('node-0/', 'node-5/')}\n${node}`);
    await s3dOutput(['certs', '-config', other]);

    const args = ['-backend', 'distributed', '-config', other, '-node', '5'];
    const logFile = join(config.directory, 'node-5.log');
    const wrong = await ServerProcess.start({
      name: 'node-5',
      args,
      logFile,
      readyLine: /(shard store is open)/,
    });
    servers.push(wrong);
    await start(other, '-db', '-db-node', '1');
    expect(await wrong.exit()).toEqual({ code: 78, signal: null });
    await expect
      .poll(async () => (await readFile(logFile, 'utf8')).match(/^s3d: .*/gm))
      .toEqual([`s3d: -node 5: 127.0.0.1:${port + 40} is the address of node 0`]);
  });

  test('when a bucket has a file instead of a directory', async () => {
    config = await writeTestConfig({ nodes: 0, databases: 0, top: 'gateways = 1' });
    const { file } = config;
    await writeFile(
      file,
      `${await readFile(file, 'utf8')}\n[[buckets]]\nname = "photos"\npathname = "${file}"\n`,
    );
    expect(await runS3d(['-config', file])).toMatchObject({
      code: 78,
      stderr: `s3d: ${file}: buckets: pathname of 'photos': ${file} is not a directory that can be read (ENOTDIR); make or mount it\n`,
    });
  });
});
