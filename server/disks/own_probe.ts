import { endIfCovered } from '../../base/files/covered_folder.ts';
import type { DataDirectory, DiskProblem } from './directories.ts';
import { probe, type Probed } from './probe.ts';
import type { Stranger } from './swapped_disks.ts';

interface Surroundings {
  /** Says what is mounted in the place of the directory's disk, if that is another disk with a mark. */
  readonly stranger: () => Promise<Stranger | undefined>;
  readonly isEssential: () => boolean;
}

/** Returns a probe that keeps a directory closed while another disk is in the place of its own. */
export function ownProbe({ stranger, isEssential }: Surroundings): typeof probe {
  /** The volume that the last probe has found, unless that was a stranger's. */
  let own: string | undefined;
  return async (directory: DataDirectory, how): Promise<Probed> => {
    if (!directory.requiresMark) return probe(directory, how);
    const checksDisk = how.write && !isEssential();
    // Not even the time of a stranger's mark may change.
    let other = checksDisk ? await stranger() : undefined;
    const found = other === undefined ? await probe(directory, how) : problemOf(other);
    const [before, now] = [own, 'volume' in found ? found.volume : undefined];
    // A disk may have been mounted between the check and the probe.
    if (now !== before) other ??= await stranger();
    own = other === undefined ? now : undefined;
    if (before !== undefined && other?.isForeign === true)
      await endIfCovered(directory.path, deviceOfVolume(before));
    return checksDisk && other !== undefined ? problemOf(other) : found;
  };
}

function problemOf({ isForeign, text }: Stranger): DiskProblem {
  return isForeign
    ? { state: 'failing', reason: `${text}, and is left as it is; mount the right disk there` }
    : { state: 'missing', reason: text };
}

function deviceOfVolume(volume: string): number {
  return Number.parseInt(volume, 10);
}
