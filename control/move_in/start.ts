import type { BucketSetting, Owner } from '../../backend/backend.ts';
import { disksRemote } from '../../backend/remotes/remote.ts';
import { reading, type S3Caller } from '../apply/s3_calls.ts';
import type { MigrationPlan } from './shapes.ts';
import { reviewOwnSettings } from './own_settings.ts';
import type { MigrationPorts } from './ports.ts';
import { carrySettings, isRefusal } from './settings.ts';
import { SourceBucket } from './source_bucket.ts';
import { diskStore } from '../../backend/migration/disks/rows.ts';
import { hiddenKeysNote, isFromRunningMinio } from '../../backend/migration/notes.ts';
import { migrationRows } from '../../backend/migration/rows.ts';
import type { GlobalState } from '../../backend/state/global_state.ts';

interface StartOptions extends MigrationPorts {
  readonly caller: S3Caller;
  readonly remote: string;
  readonly owner: Owner;
  readonly without: readonly BucketSetting[];
  readonly isDryRun: boolean;
  readonly continues?: boolean;
}

const finishedNote =
  'its migration is finished, so nothing is copied; empty the bucket, or start with -continue';
const pairedNote =
  'versioning: the excluded prefixes and folders get versions here, as all keys of a pair do; let a lifecycle rule delete old ones';
const continuedNote =
  'continued: objects and versions that were deleted here can return from the source. The bucket keeps its own settings';

/** Starts the migration of one bucket, unless it runs, or has finished and left objects. Only an outage of either store is thrown. */
export async function startBucket(bucket: string, options: StartOptions): Promise<MigrationPlan> {
  const { control, remotes, caller, remote, owner, isDryRun, continues = false } = options;
  const plan = { bucket, settings: [], notes: [], obstacles: [] };
  try {
    const earlier = await control.status(bucket);
    if (earlier?.remote === remote && earlier.owner.id === owner.id) {
      if (earlier.state !== 'finished') return { ...plan, outcome: 'unchanged', notes: earlier.notes };
      if (!continues && (await control.hasObjects(bucket)))
        return { ...plan, outcome: 'unchanged', notes: [finishedNote, ...earlier.notes] };
    }
    // The name is checked before it goes into a request to the source.
    await control.checkPlace({ remote, bucket, owner, continues });
    const source = await SourceBucket.open(remotes, { remote, bucket });
    const { settings, notes, obstacles } = await reading(caller, (call) =>
      carrySettings(source, { ...options, call }),
    );
    if (obstacles.length > 0) return { ...plan, outcome: 'refused', notes, obstacles };
    const request = {
      ...{ remote, bucket, owner, continues, lifecycle: settings.get('lifecycle') },
      settings: new Map([...settings].filter(([name]) => name !== 'lifecycle')),
    };
    const taken = await control.check(request);
    const own = reviewOwnSettings(taken, { settings, without: options.without });
    if (own.obstacles.length > 0) return { ...plan, outcome: 'refused', notes, obstacles: own.obstacles };
    const allNotes = [...(taken.isContinued ? [continuedNote] : []), ...own.notes, ...notes];
    if (source.product === 'minio' && remote !== disksRemote) allNotes.push(hiddenKeysNote);
    if (taken.isPaired && settings.has('unversioned')) allNotes.push(pairedNote);
    if (!isDryRun) await control.start({ ...request, notes: allNotes, checked: taken });
    const carried = [...settings.keys()].filter((name) =>
      name === 'lifecycle' ? taken.lifecycle !== undefined : taken.settings.has(name),
    );
    return { ...plan, outcome: isDryRun ? 'ready' : 'started', settings: carried, notes: allNotes };
  } catch (error) {
    if (!isRefusal(error)) throw error;
    return { ...plan, outcome: 'refused', obstacles: [error.message] };
  }
}

/** Returns whether buckets have come from MinIO or its disks. The rows that show it outlast the move. */
export async function cameFromMinio(state: GlobalState): Promise<boolean> {
  if (await state.exists('state', diskStore.key)) return true;
  // Only `hiddenKeysNote` records the source's product.
  for await (const { row } of migrationRows.scan(state)) if (isFromRunningMinio(row.notes)) return true;
  return false;
}
