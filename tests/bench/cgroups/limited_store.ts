import assert from 'node:assert/strict';
import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parse } from 'smol-toml';
import { freePortBlock } from '../../../base/testing/free_ports.ts';
import { Cgroup } from '../../harness/cgroup.ts';
import { Disk } from '../../harness/disks.ts';
import { fakeCores } from '../../harness/fake_cores.ts';
import { s3dOutput } from '../../harness/run_s3d.ts';
import { S3Caller } from '../../harness/s3_caller.ts';
import { ServerProcess } from '../../harness/server_process.ts';

const logs = 'artifacts/bench-cgroups';
const timeoutMs = 600_000;

export interface Conditions {
  readonly limitMiB: number | undefined;
  readonly isLimitAbove?: boolean;
  readonly gateways?: number;
  /** Number of cores that the process sees. */
  readonly cores?: number;
}

/** A connection that fails at the first error or wrong byte. */
interface Client {
  readonly put: (key: string, body: Buffer) => Promise<void>;
  readonly check: (key: string, body: Buffer) => Promise<void>;
}

interface LimitedStore {
  readonly server: ServerProcess;
  readonly group: Cgroup;
  readonly disks: readonly Disk[];
  readonly s3d: (...args: string[]) => Promise<string>;
  /** Returns the number of shards on each disk, or null where it is unknown. */
  readonly shardCounts: () => Promise<(number | null)[]>;
  readonly connect: () => Client;
}

/** Starts a store from `s3d init` in a cgroup, until `stack` ends. Without disks, it has the filesystem backend. */
export async function startLimitedStore(
  stack: AsyncDisposableStack,
  { diskCount, limitMiB, isLimitAbove = false, gateways, cores }: Conditions & { readonly diskCount: number },
): Promise<LimitedStore> {
  const folder = stack.adopt(await mkdtemp(join(tmpdir(), 's3d-cgroups-')), (path) =>
    rm(path, { recursive: true }),
  );
  const disks: Disk[] = [];
  for (let at = 0; at < diskCount; at += 1)
    disks.push(
      stack.adopt(await Disk.mount(join(folder, `disk${at}`), 16 * 2 ** 30), (disk) => disk.close()),
    );
  const file = join(folder, 's3d.toml');
  const s3d = (...args: string[]): Promise<string> => s3dOutput([...args, '-config', file]);
  const port = await freePortBlock();
  const diskFlags = diskCount === 0 ? [] : ['-disks', disks.map(({ path }) => path).join()];
  await s3d('init', ...diskFlags, '-port', String(port), '-base-path', join(folder, 'data'));
  const config = await readFile(file, 'utf8');
  if (gateways !== undefined) await writeFile(file, `gateways = ${gateways}\n${config}`);

  const limited = stack.use(
    await Cgroup.create(limitMiB === undefined ? {} : { memoryBytes: limitMiB * 2 ** 20 }),
  );
  const group = isLimitAbove ? await limited.child() : limited;
  await mkdir(logs, { recursive: true });
  const server = await ServerProcess.start({
    name: 's3d',
    args: ['-config', file],
    prefix: group.prefix,
    env: cores === undefined ? {} : await fakeCores(cores, folder),
    logFile: join(logs, `${Date.now()}.log`),
  });
  stack.defer(async () => {
    await server.kill('SIGKILL');
  });

  const [auth] = parse(config)['auth'] as [{ access_key_id: string; secret_access_key: string }];
  const access = {
    host: '127.0.0.1',
    port,
    ca: await readFile(join(folder, 'data/certs/ca.pem'), 'utf8'),
    region: 'us-east-1',
    accessKeyId: auth.access_key_id,
    secretAccessKey: auth.secret_access_key,
  };
  const connect = (): Client => clientOf(stack.adopt(new S3Caller(access), (caller) => caller.close()));
  await connect().put('', Buffer.alloc(0));
  const admin = stack.adopt(new S3Caller({ ...access, port: port + 1000 }), (caller) => caller.close());
  const shardCounts = async (): Promise<(number | null)[]> => {
    const { body } = await admin.call({ method: 'GET', path: '/cluster', timeoutMs });
    return (JSON.parse(body.toString()) as { nodes: { shards: number | null }[] }).nodes.map(
      ({ shards }) => shards,
    );
  };
  return { server, group, disks, s3d, shardCounts, connect };
}

function clientOf(caller: S3Caller): Client {
  const send = async (key: string, call: { method: 'GET' | 'PUT'; body?: Buffer }): Promise<Buffer> => {
    const { status, body } = await caller.call({ ...call, path: `/data/${key}`, timeoutMs });
    if (status !== 200)
      throw new Error(`${call.method} answered ${status}: ${/<Message>([^<]*)/.exec(body.toString())?.[1]}`);
    return body;
  };
  return {
    put: async (key, body) => {
      await send(key, { method: 'PUT', body });
    },
    check: async (key, body) =>
      assert(body.equals(await send(key, { method: 'GET' })), `${key} has wrong bytes`),
  };
}
