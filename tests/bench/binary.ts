/**
 * `make bench-binary`: size, time to start and idle memory of the single executable, beside MinIO with the same command
 * line. A store is ready when it has answered a signed request for its buckets.
 */
import { mkdtemp, readFile, rm, stat } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import aws4 from 'aws4';
import { freePortBlock } from '../../base/testing/free_ports.ts';
import { installConda } from '../e2e/programs.ts';
import { ServerProcess } from '../harness/server_process.ts';
import { testKeys } from '../harness/test_config.ts';
import { minioEnvironment } from './peers/minio.ts';
import { print } from './print.ts';

const [restarts, idleMs, pollMs, readyMs] = [5, 40_000, 10, 120_000];
const programs = { s3d: resolve('artifacts/s3d'), MinIO: await installConda('minio', 'minio-server') };

async function answers(port: number): Promise<boolean> {
  const { headers } = aws4.sign(
    { host: `127.0.0.1:${port}`, path: '/', service: 's3', region: 'us-east-1' },
    testKeys,
  );
  const request = { headers: headers as Record<string, string>, signal: AbortSignal.timeout(readyMs) };
  // The port is closed at first.
  const response = await fetch(`http://127.0.0.1:${port}/`, request).catch(() => undefined);
  await response?.arrayBuffer();
  return response?.ok === true;
}

async function measure(command: string, disks: string): Promise<string[]> {
  await using stack = new AsyncDisposableStack();
  const cwd = await mkdtemp(join(tmpdir(), 's3d-bench-binary-'));
  stack.defer(() => rm(cwd, { recursive: true }));
  const port = await freePortBlock();
  const args = ['server', '--address', `127.0.0.1:${port}`, disks];
  const env = {
    ...minioEnvironment,
    MINIO_SITE_REGION: 'us-east-1',
    HOME: cwd,
    XDG_CACHE_HOME: cwd,
    S3D_RUNTIME_DIR: cwd,
  };
  const seconds: number[] = [];
  let status = '';
  for (let start = 0; start <= restarts; start++) {
    const beganMs = performance.now();
    const server = ServerProcess.spawn({ name: command, command, args, env, cwd, logFile: join(cwd, 'log') });
    try {
      while (!(await answers(port))) {
        if (!server.running || performance.now() - beganMs > readyMs)
          throw new Error(`${command} did not start:\n${await readFile(join(cwd, 'log'), 'utf8')}`);
        await sleep(pollMs);
      }
      seconds.push((performance.now() - beganMs) / 1000);
      if (start < restarts) continue;
      await sleep(idleMs);
      status = await readFile(`/proc/${server.pid}/status`, 'utf8');
    } finally {
      await server.kill('SIGTERM');
    }
  }
  const mib = (field: string): string =>
    `${Math.round(Number(new RegExp(`${field}:\\s+(\\d+)`).exec(status)?.[1]) / 1024)} MiB`;
  const [first, ...later] = seconds;
  const median = later.toSorted((a, b) => a - b)[Math.floor(restarts / 2)];
  return [`${first?.toFixed(2)} s`, `${median?.toFixed(2)} s`, mib('VmRSS'), mib('RssAnon')];
}

print('| | size | first start | later starts | idle memory | of which private |\n|---|---|---|---|---|---|');
for (const [layout, disks] of Object.entries({ 'one disk': 'data', 'four disks': 'data{1...4}' })) {
  for (const [name, command] of Object.entries(programs)) {
    const size = `${Math.round((await stat(command)).size / 1e6)} MB`;
    print(`| ${[`${name}, ${layout}`, size, ...(await measure(command, disks))].join(' | ')} |`);
  }
}
