/** Lets `s3d recover` work on the disks of an `s3d server`, which have no config. */
import { readdirSync, rmSync } from 'node:fs';
import { stat } from 'node:fs/promises';
import { join } from 'node:path';
import { loadConfig } from '../../server/config/load.ts';
import { inTime } from '../../server/disks/state_copies.ts';
import { UsageError } from '../../server/errors.ts';
import { ownFolder } from '../plan/store_plan.ts';
import type { Reporter } from '../reporter.ts';
import { blamingExtraFile, runFiles } from '../volumes/generated_config.ts';
import { renewCertificates } from '../volumes/renewal.ts';
import { RunFolder } from '../volumes/run_folder.ts';
import { runNames } from '../volumes/running.ts';
import { stateFiles } from '../volumes/state_files.ts';
import type { VolumeSettings } from '../volumes/settings.ts';
import { prepareStore } from '../volumes/start.ts';

/** Returns whether any of these absolute paths is a disk of an `s3d server`. */
export async function hasServerDisk(paths: readonly string[]): Promise<boolean> {
  const found = await Promise.allSettled(paths.map((path) => inTime(path, stat(join(path, ownFolder)))));
  return found.some(({ status }) => status === 'fulfilled');
}

interface ServerDisks {
  readonly settings: VolumeSettings;
  readonly volumes: VolumeSettings['volumes'];
  readonly env: NodeJS.ProcessEnv;
  readonly reporter: Reporter;
}

/** Locks the disks and generates their config, for as long as `recover` takes. */
export async function withServerConfig<T>(
  { settings, volumes, env, reporter }: ServerDisks,
  recover: (configFile: string) => Promise<T>,
): Promise<T> {
  const store = await prepareStore({ ...settings, volumes }, { say: reporter.note, mayJoin: false });
  const { disks, lock, isFounding } = store;
  try {
    if (isFounding) throw new UsageError("this store has never served; 's3d server' finishes making it");
    const folder = RunFolder.create(env, store);
    const removeSecrets = (): void => removeAllButReports(folder);
    process.once('exit', removeSecrets);
    try {
      folder.write({ ...(await stateFiles(disks)), ...runFiles(settings, store, folder.path) });
      const configFile = join(folder.path, runNames.config);
      // The hosts of a cluster need their certificates to meet.
      if (volumes.kind === 'hosts') await renewCertificates(await loadConfig(configFile), Date.now());
      return await recover(configFile);
    } catch (error) {
      throw blamingExtraFile(error, settings, join(folder.path, runNames.config));
    } finally {
      process.off('exit', removeSecrets);
      removeSecrets();
    }
  } finally {
    await lock.release();
  }
}

function removeAllButReports(folder: RunFolder): void {
  const names = readdirSync(folder.path);
  const others = names.filter((name) => !name.startsWith('unreadable-'));
  if (others.length === names.length) folder.remove();
  else for (const name of others) rmSync(join(folder.path, name), { recursive: true });
}
