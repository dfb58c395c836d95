import type { FailedDiskView } from './cluster_view.ts';

/** Returns one line that says which disk is out of service, and why. */
export function failedDiskText({ role, id, host, path, state, reason }: FailedDiskView): string {
  const user = role === 'db' ? 'database' : 'node';
  const condition = state === 'opening' ? 'still being opened' : state;
  return `the disk of ${user} ${id} on ${host}, ${path}, is ${condition}: ${reason}`.replaceAll('\n', '\\n');
}
