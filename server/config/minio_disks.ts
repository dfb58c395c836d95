import type { DiskName } from '../../backend/minio_disks/host_calls.ts';
import type { Config } from './config.ts';

export function hasMinioDisks({ minio }: Pick<Config, 'minio'>): boolean {
  return minio.disks.length + minio.host_disks.length > 0;
}

/** Returns all of MinIO's disks as a process with the shard nodes of these hosts reaches them. */
export function minioDiskNames({ minio }: Pick<Config, 'minio'>, ownHosts: readonly string[]): DiskName[] {
  return [
    ...minio.disks,
    ...minio.host_disks.map((disk) => (ownHosts.includes(disk.host) ? disk.path : disk)),
  ];
}

/** Returns the paths at which a host has MinIO's disks. If it isn't known which host this is, those of all count. */
export function minioPaths(
  { minio, node_host: own }: Pick<Config, 'minio' | 'node_host'>,
  host = own,
): string[] {
  const ofHost = minio.host_disks.filter((disk) => disk.host === (host ?? disk.host));
  return [...new Set([...minio.disks, ...ofHost.map(({ path }) => path)])];
}

/** Returns whether the folder of a shard node lies on one of MinIO's disks. */
export function sharesDiskWithMinio(config: Config, id: number): boolean {
  const node = config.nodes.find((one) => one.id === id);
  return node !== undefined && minioPaths(config, node.host).some((path) => node.path.startsWith(`${path}/`));
}
