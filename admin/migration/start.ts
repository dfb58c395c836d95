import type { BucketSetting, Owner } from '../../backend/backend.ts';
import { reading, type S3Caller } from '../apply/s3_calls.ts';
import type { MigrationPlan } from './api.ts';
import type { MigrationPorts } from './ports.ts';
import { carrySettings, isRefusal } from './settings.ts';
import { SourceBucket } from './source_bucket.ts';

interface StartOptions extends MigrationPorts {
  readonly caller: S3Caller;
  readonly remote: string;
  readonly owner: Owner;
  readonly without: readonly BucketSetting[];
  readonly isDryRun: boolean;
}

/** Starts the migration of one bucket, unless it was started before. Only an outage of either store is thrown. */
export async function startBucket(bucket: string, options: StartOptions): Promise<MigrationPlan> {
  const { control, remotes, caller, remote, owner, isDryRun } = options;
  const plan = { bucket, settings: [], notes: [], obstacles: [] };
  try {
    const earlier = await control.status(bucket);
    if (earlier?.remote === remote && earlier.owner.id === owner.id)
      return { ...plan, outcome: 'unchanged', notes: earlier.notes };
    // The name is checked before it goes into a request to the source.
    await control.check({ remote, bucket, owner, settings: new Map() });
    const source = await SourceBucket.open(remotes, { remote, bucket });
    const { settings, notes, obstacles } = await reading(caller, (call) =>
      carrySettings(source, { ...options, call }),
    );
    if (obstacles.length > 0) return { ...plan, outcome: 'refused', notes, obstacles };
    const request = {
      ...{ remote, bucket, owner, notes, lifecycle: settings.get('lifecycle') },
      settings: new Map([...settings].filter(([name]) => name !== 'lifecycle')),
    };
    await (isDryRun ? control.check(request) : control.start(request));
    return { ...plan, outcome: isDryRun ? 'ready' : 'started', settings: [...settings.keys()], notes };
  } catch (error) {
    if (!isRefusal(error)) throw error;
    return { ...plan, outcome: 'refused', obstacles: [error.message] };
  }
}
