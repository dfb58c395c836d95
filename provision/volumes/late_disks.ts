import { awaitMounts, type Unmounted } from '../../server/disks/mounts/await_mounts.ts';
import type { Reporter } from '../reporter.ts';
import { surveyDisks } from './survey.ts';

interface Patience {
  readonly say: Reporter['note'];
  readonly allowsSystemDisk: boolean;
  /** False for a recovery, whose operator has mounted what is left. */
  readonly waits: boolean;
}

/**
 * Waits for the folders of the line that should be mounted. A store whose disks are mostly there waits only a moment,
 * because the others may be dead, and the running process takes each that comes.
 * @throws UsageError if the limit passes, and no disk of a store is there
 */
export function awaitDisks(paths: readonly string[], patience: Patience): Promise<Unmounted> {
  return awaitMounts(paths, {
    ...patience,
    canGoOn: async (mounted) => {
      const { length } = (await surveyDisks(mounted)).filter(({ file }) => file?.isFounded === true);
      return length === 0 ? 'never' : 2 * length >= paths.length ? 'soon' : 'late';
    },
  });
}
