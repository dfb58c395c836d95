import assert from 'node:assert/strict';
import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { parse } from 'smol-toml';
import { freePortBlock } from '../../../base/testing/free_ports.ts';
import { runInProcess } from '../../../cmd/commands/testing/run_in_process.ts';
import { rawRequest } from '../../harness/raw_request.ts';
import { s3dOutput } from '../../harness/run_s3d.ts';
import { S3Caller } from '../../harness/s3_caller.ts';
import { ServerProcess, type Launcher } from '../../harness/server_process.ts';

interface StoreOptions extends Launcher {
  /** None for the filesystem backend. */
  readonly disks: readonly string[];
  readonly gateways: number;
}

/** Starts a store as `s3d init` makes it. Its client has a stored key, which the store must look up. */
export async function startStore(folder: string, { disks, gateways, ...launcher }: StoreOptions) {
  await mkdir(folder);
  const [file, data, port] = [join(folder, 's3d.toml'), join(folder, 'data'), await freePortBlock()];
  const config = ['-config', file];
  const layout = disks.length > 0 ? ['-disks', disks.join()] : [];
  await s3dOutput(['init', ...config, ...layout, '-port', `${port}`, '-base-path', data], launcher);
  const text = await readFile(file, 'utf8');
  await writeFile(file, `gateways = ${gateways}\n${text}`);
  const logFile = join(folder, 'log');
  const server = await ServerProcess.start({ ...launcher, name: 's3d', args: config, logFile });
  const run = async (...args: string[]): Promise<string> => {
    const { code, stdout, output } = await runInProcess([...args, ...config]);
    assert.equal(code, 0, `s3d ${args.join(' ')}: ${output}`);
    return stdout;
  };
  const [admin = {}] = parse(text)['auth'] as Record<string, string>[];
  const added = await run('admin', 'user', 'add', 'app', '-account', admin['account_id'] ?? '', '-json');
  const field = (name: string): string => new RegExp(`"${name}": *"([^"]+)`).exec(added)?.[1] ?? '';
  const keys = { accessKeyId: field('access_key_id'), secretAccessKey: field('secret_access_key') };
  const caFile = join(data, 'certs', 'ca.pem');
  const address = { host: '127.0.0.1', port, ca: await readFile(caFile, 'utf8') };
  const client = new S3Caller({ ...address, ...keys, region: 'us-east-1' });
  const authorization = `Basic ${btoa(`${admin['access_key_id']}:${admin['secret_access_key']}`)}`;
  return {
    server,
    client,
    run,
    endpoint: { url: server.url, caFile, keys },
    /** Returns the greatest value among the metrics whose lines begin like this. */
    metric: async (beginning: string): Promise<number> => {
      const request = { target: '/metrics', isAnonymous: true, unsigned: { authorization } };
      const { text: all } = await rawRequest({ ...address, port: port + 1000 }, request);
      const lines = all.split('\n').filter((line) => line.startsWith(beginning));
      return Math.max(...lines.map((line) => Number(line.split(' ').at(-1))));
    },
    [Symbol.asyncDispose]: async (): Promise<void> => {
      client.close();
      await server.kill('SIGKILL');
    },
  };
}
