/** Real stores to move in from. They listen only on loopback, and report to nobody. */
import { mkdir, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { freePortBlock } from '../../../base/testing/free_ports.ts';
import { installConda } from '../../e2e/programs.ts';
import { ServerProcess, type StartOptions } from '../server_process.ts';
import { testRegion } from '../test_config.ts';

export const sourceKinds = ['minio', 'seaweedfs'] as const;
export type SourceKind = (typeof sourceKinds)[number];

export const sourceKeys = { accessKeyId: 'old-store-key', secretAccessKey: 'secret-key-of-the-old-store' };

export interface Source extends AsyncDisposable {
  readonly kind: SourceKind;
  readonly url: string;
  readonly keys: typeof sourceKeys;
}

type Program = Pick<StartOptions, 'command' | 'args' | 'env'> & { readonly healthPath: string };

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
};

export async function startSource(kind: SourceKind): Promise<Source> {
  await using stack = new AsyncDisposableStack();
  const directory = await mkdtemp(join(tmpdir(), `s3d-${kind}-`));
  stack.defer(() => rm(directory, { recursive: true, force: true }));
  const data = join(directory, 'data');
  await mkdir(data);
  const port = await freePortBlock();
  const { healthPath, env, ...program } = await programs[kind](data, port);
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
  while ((await fetch(url + healthPath, { signal }).catch(() => undefined))?.ok !== true) {
    if (!server.running || signal.aborted) throw new Error(`${kind} did not start`);
    await sleep(100);
  }
  const running = stack.move();
  return { kind, url, keys: sourceKeys, [Symbol.asyncDispose]: () => running.disposeAsync() };
}
