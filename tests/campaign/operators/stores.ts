/** The ways to make a store, as the manual gives them. */
import { appendFile, cp, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { run } from '../network/ip.ts';
import { rootKey, type Machine } from './machine.ts';
import type { Site } from './site.ts';

/** The facts about a store that decide whether an event can happen to it. */
export interface Shape {
  readonly command: 'server' | 'init';
  readonly hosts: number;
  /** Data disks of each host. */
  readonly disks: number;
  /** Whether it is in the middle of a move from MinIO's disks, and whether their files are freed as they are copied. */
  readonly move?: 'kept' | 'freed';
}

export const shapes = {
  server: { command: 'server', hosts: 1, disks: 1 },
  'server-disks': { command: 'server', hosts: 1, disks: 4 },
  'server-hosts': { command: 'server', hosts: 3, disks: 2 },
  init: { command: 'init', hosts: 1, disks: 1 },
  'init-disks': { command: 'init', hosts: 1, disks: 4 },
  'init-hosts': { command: 'init', hosts: 3, disks: 2 },
} as const satisfies Record<string, Shape>;

export interface Store {
  readonly command: Shape['command'];
  readonly access: {
    readonly port: number;
    readonly ca: string | undefined;
    readonly accessKeyId: string;
    readonly secretAccessKey: string;
  };
  /** File with the recovery key, away from the machines. */
  readonly keyFile?: string;
  /** Whether `base_path` is on the first data disk, so that a start needs that disk. */
  readonly hasSecretsOnDataDisk?: boolean;
}

interface Recipe {
  readonly command: Shape['command'];
  /** TOML that is added to the config of `s3d server` or of a single machine. */
  readonly settings: string;
}

/** Gives the site's machines what they need for their first start. */
export async function makeStore(site: Site, { command, settings }: Recipe): Promise<Store> {
  if (command === 'init') return init(site, settings);
  await writeFile(settingsFile(site), settings);
  setServerLine(site, volumesOf(site));
  return { command, access: { port: 9000, ca: undefined, ...rootKey } };
}

/** Returns the folders, or in a cluster the URLs, of all disks. */
export function volumesOf({ machines }: Site): string[] {
  return machines.flatMap(({ name, bays }) =>
    bays.map(({ path }) => (machines.length === 1 ? path : `http://${name}${path}`)),
  );
}

export function setServerLine(site: Site, volumes: readonly string[]): void {
  for (const machine of site.machines) {
    machine.line = ['server', ...volumes];
    machine.variables = {
      S3D_ROOT_USER: rootKey.accessKeyId,
      S3D_ROOT_PASSWORD: rootKey.secretAccessKey,
      S3D_EXTRA_CONFIG: settingsFile(site),
    };
  }
}

function settingsFile({ view }: Site): string {
  return join(view, '../settings.toml');
}

async function init(site: Site, settings: string): Promise<Store> {
  const { machines, first } = site;
  const paths = first.bays.map(({ path }) => path);
  const isCluster = machines.length > 1;
  const flags = [
    ...(paths.length === 1 ? ['-base-path', join(...paths, 'data')] : ['-disks', paths.join()]),
    ...(isCluster ? ['-hosts', machines.map(({ address }) => address).join()] : ['-host', '0.0.0.0']),
  ];
  const { code, stdout, stderr } = await first.run(['init', ...flags, '-yes', '-json']);
  if (code !== 0) throw new Error(`s3d init exited with ${code}: ${stderr}`);
  const made = JSON.parse(stdout) as { recovery_key?: string };
  const home = first.home.outside;
  const config = await readFile(join(home, isCluster ? 'cluster.toml' : 'config/server.toml'), 'utf8');
  if (!isCluster) await appendFile(join(home, 'config/server.toml'), settings, { flush: true });
  const [, accessKeyId = '', secretAccessKey = ''] =
    /\[\[auth\]\]\naccess_key_id = "(.+)"\nsecret_access_key = "(.+)"/.exec(config) ?? [];
  const keyFile = join(site.view, '../recovery-key');
  await writeFile(keyFile, made.recovery_key ?? secretAccessKey, { mode: 0o600 });
  // A plain store makes its authority at the first start.
  const base = paths.length === 1 ? (first.bays[0]?.outside ?? '') : home;
  const caFile = join(base, 'data/certs/ca.pem');
  if (paths.length === 1) await first.run(['certs']);
  const ca = await readFile(caFile, 'utf8');
  if (isCluster) {
    for (const name of ['cluster.toml', 'data']) await rm(join(home, name), { recursive: true });
    await installHosts(machines, home);
  }
  return {
    command: 'init',
    access: { port: 8443, ca, accessKeyId, secretAccessKey },
    keyFile,
    hasSecretsOnDataDisk: paths.length === 1,
  };
}

/** Copies each host's folder from where `s3d init` ran. */
export async function installHosts(machines: readonly Machine[], from: string): Promise<void> {
  for (const machine of machines) {
    await cp(join(from, 'hosts', machine.address), machine.home.outside, { recursive: true });
    // A real operator's copies reach the disk long before the next power cut.
    await run('sync', ['--file-system', machine.home.outside]);
    machine.line = ['-config', 'cluster.toml', '-node-host', machine.address];
  }
  await rm(join(from, 'hosts'), { recursive: true });
}
