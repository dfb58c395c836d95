/** Decides which store the folders hold if they disagree. Nothing here writes. */
import { isOnSystemDisk } from '../../server/disks/marks.ts';
import { inTime } from '../../server/disks/state_copies.ts';
import { UsageError } from '../../server/errors.ts';
import { asForeign, type Disk } from './survey.ts';

/**
 * Returns the disks, with those of other stores than the majority's as `foreign`. In a tie, mounted disks outvote folders
 * on the system disk.
 * @throws UsageError if there is no such majority
 */
export async function outvoteForeign(disks: readonly Disk[]): Promise<Disk[]> {
  const voters = disks.filter(({ member }) => member !== undefined);
  const stores = [...Map.groupBy(voters, ({ member }) => member?.clusterId).values()];
  if (stores.length < 2) return [...disks];
  const isSystem = await Promise.all(voters.map(({ path, folder }) => inTime(path, isOnSystemDisk(folder))));
  const mounted = voters.filter((_, at) => isSystem[at] === false);
  const winner = stores.find((own) => {
    const ownMounted = own.filter((disk) => mounted.includes(disk)).length;
    // Folders below empty mount points may be many, and must never outvote the one disk that is mounted.
    if (ownMounted === 0 && mounted.length > 0) return false;
    return (
      2 * own.length > voters.length ||
      (2 * own.length === voters.length && ownMounted === mounted.length && ownMounted > 0)
    );
  });
  if (winner !== undefined)
    return disks.map((disk) => (voters.includes(disk) && !winner.includes(disk) ? asForeign(disk) : disk));
  throw new UsageError(
    `${stores.map(([first]) => first?.path).join(' and ')} belong to different stores, and nothing was changed; mount the right disks`,
    { kind: mounted.length > 0 && mounted.length < voters.length ? 'unavailable' : 'config' },
  );
}

/** @throws UsageError if two folders hold the same disk of the store */
export function refuseTwins(disks: readonly Disk[]): void {
  const known = disks.filter(({ member }) => member !== undefined);
  for (const { path, member } of known) {
    const twin = known.find((other) => other.path !== path && other.member?.position === member?.position);
    if (twin !== undefined)
      throw new UsageError(
        `${path} and ${twin.path} hold the same disk of the store; unmount the one that was replaced or copied`,
      );
  }
}
