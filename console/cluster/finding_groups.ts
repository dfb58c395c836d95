import type { FailedDisk, Finding } from '../../admin/cluster/api.ts';

/** Returns the disk of a finding, if it needs somebody to mount or replace it. */
export function failedDiskOf({ failed_disk: disk }: Finding): FailedDisk | undefined {
  return disk?.state === 'opening' ? undefined : disk;
}

/**
 * Returns the node that has failed in the folder beside a replica. They are taken for one disk. If they are two, the
 * replica shows by itself once the node works again.
 */
export function nodeBeside(disk: FailedDisk, all: readonly FailedDisk[]): FailedDisk | undefined {
  const placeOf = ({ host, state, path }: FailedDisk): string =>
    `${host} ${state} ${path.split('/').filter(Boolean).slice(0, -1).join('/')}`;
  return disk.role === 'db'
    ? all.find((one) => one.role === 'node' && placeOf(one) === placeOf(disk))
    : undefined;
}

/** Joins the findings about one disk, and those with one remedy. Failed disks come first. */
export function groupsOf(findings: readonly Finding[]): Finding[][] {
  const disks = findings.flatMap((one) => failedDiskOf(one) ?? []);
  const rank = (one: Finding): number => ['db', 'node'].indexOf(failedDiskOf(one)?.role ?? '');
  const groups = Map.groupBy(
    findings.toSorted((a, b) => rank(b) - rank(a)),
    (one) => {
      const disk = failedDiskOf(one);
      return disk === undefined
        ? `${one.severity} ${one.remedy ?? one.problem}`
        : (nodeBeside(disk, disks) ?? disk);
    },
  );
  return [...groups.values()];
}

/** Explains the mark, which is the file by which s3d knows its own disk. */
export function plainly(text: string): string {
  return text.replace('it has no mark, so it is', "the files of s3d aren't there, so the disk is");
}
