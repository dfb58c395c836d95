/** Real stores to move in from. They listen only on loopback, and report to nobody. */
import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { freePortBlock } from '../../../base/testing/free_ports.ts';
import { installConda } from '../../e2e/programs.ts';
import { ServerProcess, type StartOptions } from '../server_process.ts';
import { testRegion } from '../test_config.ts';

/** The stores that have versions. */
export const sourceKinds = ['minio', 'seaweedfs'] as const;
export type SourceKind = (typeof sourceKinds)[number] | 'garage';

export const sourceKeys = { accessKeyId: 'old-store-key', secretAccessKey: 'secret-key-of-the-old-store' };
/** Garage accepts only keys of this form. */
const garageKeys = { accessKeyId: `GK${'01'.repeat(12)}`, secretAccessKey: '23'.repeat(32) };

export interface Source extends AsyncDisposable {
  readonly kind: SourceKind;
  readonly url: string;
  readonly keys: typeof sourceKeys;
}

interface Program extends Pick<StartOptions, 'command' | 'args' | 'env'> {
  /** A path of the S3 port, or a URL. */
  readonly healthPath: string;
  /** Runs when the program answers, and returns the keys that it made. */
  readonly setUp?: () => Promise<Source['keys']>;
}

const programs: Record<SourceKind, (data: string, port: number) => Promise<Program>> = {
  minio: async (data, port) => ({
    command: await installConda('minio', 'minio-server'),
    args: ['server', '--address', `127.0.0.1:${port}`, data],
    env: {
      MINIO_ROOT_USER: sourceKeys.accessKeyId,
      MINIO_ROOT_PASSWORD: sourceKeys.secretAccessKey,
      MINIO_SITE_REGION: testRegion,
      MINIO_BROWSER: 'off',
      MINIO_UPDATE: 'off',
      MINIO_CALLHOME_ENABLE: 'off',
    },
    healthPath: '/minio/health/cluster',
  }),
  seaweedfs: async (data, port) => ({
    command: await installConda('weed', 'seaweedfs'),
    args: [
      ...[`-logdir=${data}`, 'server', '-s3', `-dir=${data}`, '-ip=127.0.0.1', '-ip.bind=127.0.0.1'],
      ...['s3', 'master', 'volume', 'filer'].flatMap((part, i) => [
        `-${part}.port=${port + i}`,
        `-${part}.port.grpc=${port + 10 + i}`,
      ]),
      ...['s3', 'filer'].map((part) => `-${part}.localSocket=${join(data, `${part}.sock`)}`),
      ...['-s3.port.iceberg=0', '-master.telemetry=false', '-master.peers=none'],
      ...['-master.volumeSizeLimitMB=1000', '-volume.max=100', '-volume.minFreeSpace=0'],
    ],
    env: { AWS_ACCESS_KEY_ID: sourceKeys.accessKeyId, AWS_SECRET_ACCESS_KEY: sourceKeys.secretAccessKey },
    healthPath: '/status',
  }),
  garage,
};

async function garage(data: string, port: number): Promise<Program> {
  const command = await installConda('garage');
  const config = join(data, 'garage.toml');
  await writeFile(
    config,
    `metadata_dir = "${join(data, 'meta')}"
    data_dir = "${join(data, 'blocks')}"
    replication_factor = 1
    rpc_bind_addr = "127.0.0.1:${port + 1}"
    rpc_public_addr = "127.0.0.1:${port + 1}"
    rpc_secret = "${randomBytes(32).toString('hex')}"
    s3_api = { s3_region = "${testRegion}", api_bind_addr = "127.0.0.1:${port}" }
    admin = { api_bind_addr = "127.0.0.1:${port + 2}" }`,
  );
  async function run(...args: string[]): Promise<string> {
    return (await promisify(execFile)(command, ['-c', config, ...args], { timeout: 60_000 })).stdout;
  }
  return {
    command,
    args: ['-c', config, 'server'],
    // `/health` fails until there is a layout.
    healthPath: `http://127.0.0.1:${port + 2}/metrics`,
    async setUp() {
      const [node = ''] = (await run('node', 'id', '-q')).split('@');
      await run('layout', 'assign', '-z', 'here', '-c', '1G', node);
      await run('layout', 'apply', '--version', '1');
      await run('key', 'import', '--yes', garageKeys.accessKeyId, garageKeys.secretAccessKey);
      await run('key', 'allow', '--create-bucket', garageKeys.accessKeyId);
      return garageKeys;
    },
  };
}

export async function startSource(kind: SourceKind): Promise<Source> {
  await using stack = new AsyncDisposableStack();
  const directory = await mkdtemp(join(tmpdir(), `s3d-${kind}-`));
  stack.defer(() => rm(directory, { recursive: true, force: true }));
  const data = join(directory, 'data');
  await mkdir(data);
  const port = await freePortBlock();
  const { healthPath, setUp, env, ...program } = await programs[kind](data, port);
  const server = ServerProcess.spawn({
    ...program,
    name: kind,
    env: { ...env, HOME: directory },
    cwd: directory,
    logFile: join(directory, 'log'),
  });
  stack.defer(async () => {
    await server.kill('SIGKILL');
  });

  const url = `http://127.0.0.1:${port}`;
  const signal = AbortSignal.timeout(120_000);
  // The connection is refused until the store listens.
  while ((await fetch(new URL(healthPath, url), { signal }).catch(() => undefined))?.ok !== true) {
    if (!server.running || signal.aborted) throw new Error(`${kind} did not start`);
    await sleep(100);
  }
  const keys = (await setUp?.()) ?? sourceKeys;
  const running = stack.move();
  return { kind, url, keys, [Symbol.asyncDispose]: () => running.disposeAsync() };
}
