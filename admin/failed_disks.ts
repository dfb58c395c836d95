import type { ClusterView, FailedDiskView } from './cluster_view.ts';

/** Returns the field `failed_disks`, which only a cluster has. It names paths, so it is for administrators only. */
export async function describeFailedDisks(view: ClusterView): Promise<object> {
  const disks = await view.failedDisks?.();
  if (disks === undefined) return {};
  return {
    failed_disks: disks.map(({ role, id, host, path, state, reason }) => ({
      role,
      id,
      host,
      path,
      state,
      reason,
    })),
  };
}

/** Returns one line that says which disk is out of service, and why. */
export function failedDiskText({ role, id, host, path, state, reason }: FailedDiskView): string {
  const user = role === 'db' ? 'database' : 'node';
  const condition = state === 'opening' ? 'still being opened' : state;
  return `the disk of ${user} ${id} on ${host}, ${path}, is ${condition}: ${reason}`.replaceAll('\n', '\\n');
}
