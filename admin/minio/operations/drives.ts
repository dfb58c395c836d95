/** The store as MinIO's drives: one for each shard node, or one for the content of the filesystem backend. */
import { diskNameOf } from '../../cluster/capacity.ts';
import type { Examination } from '../../cluster/examination.ts';
import { holdsShards } from '../../cluster/failed_disks.ts';

export interface Drive {
  readonly host: string;
  readonly path: string;
  /** mc counts only `ok` as online. */
  readonly state: 'ok' | 'offline' | 'faulty' | 'unknown';
  /** Both are 0 unless they are known. */
  readonly sizeBytes: number;
  readonly freeBytes: number;
}

export function drivesOf(examination: Examination, isCluster: boolean): Drive[] {
  return isCluster ? nodeDrives(examination) : [contentDrive(examination)];
}

function contentDrive({ health: { disks = [] }, directories }: Examination): Drive {
  const freeOf = (role: string): number | undefined =>
    disks.find(({ name }) => name === role)?.free_bytes ?? undefined;
  const { host = '', path = '', sizeBytes } = directories.find(({ role }) => role === 'content') ?? {};
  const freeBytes = freeOf('content');
  // No object can be read without the metadata, so its disk is part of the drive.
  return sizeBytes === undefined || freeBytes === undefined || freeOf('metadata') === undefined
    ? { host, path, state: 'unknown', sizeBytes: 0, freeBytes: 0 }
    : { host, path, state: 'ok', sizeBytes, freeBytes };
}

function nodeDrives({
  health: { nodes = [], failed_disks: failed = [] },
  directories,
}: Examination): Drive[] {
  const places = directories.filter(({ role }) => role === 'node');
  const unmeasured = { sizeBytes: 0, freeBytes: 0 };
  // A cluster always has nodes, so their state could not be read.
  if (nodes.length === 0)
    return places.map(({ host, path }) => ({ host, path, state: 'unknown', ...unmeasured }));
  return nodes
    .filter(holdsShards)
    .map(({ id, host, state, used_bytes: usedBytes, free_bytes: freeBytes }) => {
      const place = places.find((one) => one.id === id);
      const drive = { host, path: place?.path ?? diskNameOf({ role: 'node', id }), ...unmeasured };
      if (failed.some((disk) => disk.role === 'node' && disk.id === id)) return { ...drive, state: 'faulty' };
      if (state === 'down') return { ...drive, state: 'offline' };
      if (state !== 'up' || usedBytes === null || freeBytes === null) return { ...drive, state: 'unknown' };
      return { ...drive, state: 'ok', sizeBytes: place?.sizeBytes ?? usedBytes + freeBytes, freeBytes };
    });
}
