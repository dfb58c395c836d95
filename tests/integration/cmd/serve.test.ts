import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { promisify } from 'node:util';
import { fileURLToPath } from 'node:url';
import { afterEach, describe, expect, test } from 'vitest';
import { ServerProcess } from '../../harness/server_process.ts';
import { writeTestConfig, type TestConfig } from '../../harness/test_config.ts';

const binary = fileURLToPath(new URL('../../../bin/s3d', import.meta.url));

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
    await promisify(execFile)(binary, ['certs', '-config', other]);

    const args = ['-backend', 'distributed', '-config', other, '-node', '5'];
    const child = spawn(binary, args, { stdio: ['ignore', 'ignore', 'pipe'] });
    const ended = once(child, 'exit');
    const lines: string[] = [];
    let database: Promise<ServerProcess> | undefined;
    try {
      for await (const line of createInterface({ input: child.stderr })) {
        if (line.startsWith('s3d: ')) lines.push(line);
        if (line.includes('shard store is open')) database = start(other, '-db', '-db-node', '1');
      }
      expect(lines).toEqual([`s3d: -node 5: 127.0.0.1:${port + 40} is the address of node 0`]);
      expect(await ended).toEqual([78, null]);
    } finally {
      child.kill('SIGKILL');
      await database;
    }
  });

  test('when a bucket has a file instead of a directory', async () => {
    config = await writeTestConfig({ nodes: 0, databases: 0 });
    const { file } = config;
    await writeFile(
      file,
      `${await readFile(file, 'utf8')}\n[[buckets]]\nname = "photos"\npathname = "${file}"\n`,
    );
    await expect(promisify(execFile)(binary, ['-config', file])).rejects.toMatchObject({
      code: 78,
      stderr: `s3d: ${file}: buckets: pathname of 'photos': ${file} is not a directory that can be read (ENOTDIR); make or mount it\n`,
    });
  });
});
