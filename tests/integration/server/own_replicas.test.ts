import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { parse } from 'smol-toml';
import { expect, onTestFinished, test } from 'vitest';
import { runInProcess } from '../../../cmd/commands/testing/run_in_process.ts';
import { ServerProcess } from '../../harness/server_process.ts';
import { writeTestConfig } from '../../harness/test_config.ts';

/** Returns the ports to which TCP connections are established. */
async function connectedPorts(): Promise<number[]> {
  const rows = (await readFile('/proc/net/tcp', 'utf8')).matchAll(/:([0-9A-F]{4}) 01 /g);
  return [...rows].map(([, port]) => parseInt(port!, 16));
}

test.runIf(process.platform === 'linux').each([1, 2])(
  'with gateways = %i, a process reaches its own replicas without the network, also for its health',
  async (gateways) => {
    const config = await writeTestConfig({ nodes: 5, databases: 3, top: `gateways = ${gateways}` });
    onTestFinished(() => config.remove());
    const [args, logFile] = [['-config', config.file], join(config.directory, 'log')];
    const server = await ServerProcess.start({ name: 's3d', args, logFile });
    onTestFinished(async () => {
      await server.kill('SIGKILL');
    });
    await expect
      .poll(() => runInProcess(['admin', 'health', ...args]), { timeout: 60_000 })
      .toMatchObject({ code: 0 });

    const replicas = parse(await readFile(config.file, 'utf8'))['db'] as {
      port: number;
      raft_port: number;
    }[];
    const ports = replicas.flatMap((db) => [db.port, db.raft_port]);
    expect((await connectedPorts()).filter((port) => ports.includes(port))).toEqual([]);
    expect(new Set((await readFile(logFile, 'utf8')).match(/"via":"\w+"/g))).toEqual(
      new Set(['"via":"process"']),
    );
    expect(await server.kill('SIGTERM')).toEqual({ code: 0, signal: null });
  },
  180_000,
);
