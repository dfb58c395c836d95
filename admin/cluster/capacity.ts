import type { Capacity, DataDirectory, DiskList } from './api.ts';
import type { ClusterView, DirectoryView, NodeView } from './cluster_view.ts';

interface Layout {
  readonly nodes: readonly NodeView[];
  readonly directories: readonly DirectoryView[];
  /** Undefined for the filesystem backend. */
  readonly code: { readonly data: number; readonly parity: number } | undefined;
}

interface FileSystem {
  readonly sizeBytes: number;
  readonly freeBytes: number;
}

/** Returns the name that a directory's disk has in `ClusterView.disks`. */
export function diskNameOf({ role, id, bucket }: Pick<DataDirectory, 'role' | 'id' | 'bucket'>): string {
  const which = id ?? bucket;
  return which === undefined ? role : `${role} ${which}`;
}

/** Returns the answer to `GET /disks`. */
export async function describeDisks(view: ClusterView, code: Layout['code']): Promise<DiskList> {
  const [nodes, disks, recorded = []] = await Promise.all([view.nodes(), view.disks(), view.directories?.()]);
  const free = new Map(disks.map(({ name, freeBytes }) => [name, freeBytes]));
  // The record of a directory outlives its node or replica.
  const directories = recorded.filter((one) => free.has(diskNameOf(one)));
  return {
    directories: directories.map(({ role, id, bucket, host, path, sizeBytes, version, startedMs }) => ({
      role,
      id,
      bucket,
      host,
      path,
      size_bytes: sizeBytes ?? null,
      free_bytes: free.get(diskNameOf({ role, id, bucket })) ?? null,
      version,
      started: startedMs === undefined ? undefined : new Date(startedMs).toISOString(),
    })),
    capacity: capacityOf({ nodes, directories, code }),
  };
}

/** Adds up the file systems that hold content. One that several nodes share counts once. */
export function capacityOf(layout: Layout): Capacity {
  const { data, parity } = layout.code ?? { data: 1, parity: 0 };
  const all = layout.code === undefined ? contentFileSystems(layout) : nodeFileSystems(layout);
  const sum = (field: keyof FileSystem): number => all.reduce((total, one) => total + (one?.[field] ?? 0), 0);
  const usable = (bytes: number): number => Math.floor((bytes * data) / (data + parity));
  return {
    raw_bytes: sum('sizeBytes'),
    raw_free_bytes: sum('freeBytes'),
    usable_bytes: usable(sum('sizeBytes')),
    usable_free_bytes: usable(sum('freeBytes')),
    uncounted: all.filter((one) => one === undefined).length,
  };
}

function contentFileSystems({ directories }: Layout): (FileSystem | undefined)[] {
  return directories
    .filter(({ role }) => role === 'content')
    .map(({ sizeBytes, freeBytes }) =>
      sizeBytes === undefined || freeBytes === undefined ? undefined : { sizeBytes, freeBytes },
    );
}

function nodeFileSystems({ nodes, directories }: Layout): (FileSystem | undefined)[] {
  const places = new Map(directories.flatMap((one) => (one.role === 'node' ? [[one.id, one] as const] : [])));
  const found = new Map<string, FileSystem | undefined>();
  for (const { id, host, membership, usedBytes, freeBytes } of nodes) {
    if (membership === 'removed' || membership === 'drained') continue;
    if (usedBytes === undefined || freeBytes === undefined) {
      found.set(`node ${id}`, undefined);
      continue;
    }
    const { device, sizeBytes = usedBytes + freeBytes } = places.get(id) ?? {};
    const key = device === undefined ? `node ${id}` : `device ${device} of ${host}`;
    const room = Math.max(membership === 'active' ? freeBytes : 0, found.get(key)?.freeBytes ?? 0);
    found.set(key, { sizeBytes, freeBytes: room });
  }
  return [...found.values()];
}
