import { execFile } from 'node:child_process';
import { copyFile, mkdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { promisify } from 'node:util';
import { Agent, fetch } from 'undici';
import { ServerProcess } from '../../harness/server_process.ts';
import { testKeys, testRegion } from '../../harness/test_config.ts';
import { configWithCertificates, type ServerFiles } from './certificates.ts';
import type { Targets } from './comparison.ts';
import type { Layout, Mode, Scheme } from './modes.ts';
import type { RunningStore } from './store.ts';

/** Another store that s3d is compared with. */
interface Peer {
  readonly name: string;
  /** Message that says how to install it. */
  readonly missing: string;
  readonly targets: Readonly<Partial<Record<Mode, Targets>>>;
  /**
   * Returns what the program says about its version.
   * @throws if it isn't installed
   */
  readonly version: () => Promise<string>;
  /** Starts an empty store. */
  readonly start: (layout: Layout, scheme: Scheme) => Promise<RunningStore>;
}

const program = process.env['MINIO'] ?? 'minio';
const fiveDisks: Targets = { put4m: 1, get4m: 1, get256k: 1.1, get16k: 1.5, head: 1.3, memory: 0.7 };

export const minio: Peer = {
  name: 'MinIO',
  missing:
    `${program} doesn't run. Put minio on the PATH or name it with MINIO=/path/to/minio. ` +
    'With Go, this builds it: go install github.com/minio/minio@latest',
  targets: {
    filesystem: {
      put4m: 1,
      get4m: 0.9,
      get256k: 0.9,
      put16k: 1.1,
      get16k: 1,
      put4k: 1.3,
      get4k: 1.3,
      head: 1.3,
      memory: 0.9,
    },
    one: fiveDisks,
    disks: fiveDisks,
    http3: { put4m: 0.65, get4m: 0.7, put256k: 1, get256k: 1.1, get16k: 1.1, memory: 0.9 },
    tls: { put4m: 0.75, get4m: 0.8 },
  },
  version: async () => (await promisify(execFile)(program, ['--version'])).stdout.split('\n')[0] ?? '',
  start,
};

async function start(layout: Layout, scheme: Scheme): Promise<RunningStore> {
  const drives = layout === 'one drive' ? 1 : 5;
  const isOneProcess = layout !== 'five processes';
  const files = await configWithCertificates();
  const { config } = files;
  const servers: ServerProcess[] = [];
  const stop = async (): Promise<void> => {
    await Promise.all(servers.map((server) => server.kill('SIGTERM')));
    await config.remove();
  };
  try {
    const certificates = await copyCertificates(files, scheme);
    const paths = Array.from({ length: drives }, (_, i) => join(config.directory, `drive-${i}`));
    const ports = paths.map((_, i) => config.port + i);
    const volumes = isOneProcess ? paths : paths.map((path, i) => `${scheme}://127.0.0.1:${ports[i]}${path}`);
    const started = await Promise.allSettled(
      (isOneProcess ? ports.slice(0, 1) : ports).map(async (port) => {
        const server = await ServerProcess.start({
          name: `MinIO on port ${port}`,
          command: program,
          args: ['server', '--address', `127.0.0.1:${port}`, '--certs-dir', certificates, ...volumes],
          // In a container, MinIO takes addresses on loopback for wrong ones unless it is told which is its own.
          env: {
            ...minioEnvironment,
            _MINIO_SERVER_LOCAL: `127.0.0.1:${port}`,
            MINIO_STORAGE_CLASS_STANDARD: drives === 1 ? 'EC:0' : 'EC:2',
          },
          logFile: join(config.directory, `minio-${port}.log`),
          readyLine: /^API: (https?:\S+)/,
        });
        servers.push(server);
      }),
    );
    for (const result of started) if (result.status === 'rejected') throw result.reason;
    // A process announces itself before it has reached all drives, and fails large uploads until then.
    if (!isOneProcess) await allDrivesOnline(servers, join(certificates, 'CAs', 'ca.pem'));
    return {
      urls: servers.map(({ url }) => url),
      pids: servers.map(({ pid }) => pid),
      directory: config.directory,
      caFile: join(certificates, 'CAs', 'ca.pem'),
      stop,
    };
  } catch (error) {
    await stop();
    throw error;
  }
}

/** Waits until every process says that the others could write without it. */
async function allDrivesOnline(servers: readonly ServerProcess[], caFile: string): Promise<void> {
  const dispatcher = new Agent({ connect: { ca: await readFile(caFile) } });
  const signal = AbortSignal.timeout(60_000);
  try {
    for (const { url } of servers) {
      const check = `${url}/minio/health/cluster?maintenance=true`;
      while (!(await fetch(check, { method: 'HEAD', dispatcher, signal })).ok) await delay(200);
    }
  } finally {
    await dispatcher.close();
  }
}

export const minioEnvironment = {
  MINIO_ROOT_USER: testKeys.accessKeyId,
  MINIO_ROOT_PASSWORD: testKeys.secretAccessKey,
  MINIO_SITE_REGION: testRegion,
  MINIO_BROWSER: 'off',
  MINIO_UPDATE: 'off',
  // All drives are folders of one disk, which may also be the system's. MinIO refuses smaller disks than this as such.
  MINIO_ROOTDRIVE_THRESHOLD_SIZE: '1',
  // These would give it less memory than usual.
  CI: '',
  MINIO_CI_CD: '',
};

/** Stores the certificates under the names that MinIO expects. Without a certificate of its own, it speaks plain HTTP. */
async function copyCertificates({ config, cert, key, ca }: ServerFiles, scheme: Scheme): Promise<string> {
  const to = join(config.directory, 'minio-certs');
  await mkdir(join(to, 'CAs'), { recursive: true });
  if (scheme === 'https') {
    await copyFile(cert, join(to, 'public.crt'));
    await copyFile(key, join(to, 'private.key'));
  }
  await copyFile(ca, join(to, 'CAs', 'ca.pem'));
  return to;
}
