/** Lets `s3d recover` work on the disks of an `s3d server`, which have no config. */
import { readdirSync, rmSync } from 'node:fs';
import { stat } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { loadConfig } from '../../server/config/load.ts';
import { inTime } from '../../server/disks/state_copies.ts';
import { UsageError } from '../../server/errors.ts';
import type { Call } from '../../cmd/cli/call.ts';
import { parseList } from '../plan/lists.ts';
import { prepareHost } from '../volumes/cluster/prepare_host.ts';
import { runFiles } from '../volumes/generated_config.ts';
import { prepareMachine } from '../volumes/machine.ts';
import { renewCertificates } from '../volumes/renewal.ts';
import { RunFolder } from '../volumes/run_folder.ts';
import { runNames } from '../volumes/running.ts';
import { readSettings } from '../../cmd/commands/server/settings.ts';
import { stateFiles } from '../volumes/state_files.ts';
import { ownFolder } from '../volumes/volumes.ts';

/** Runs a recovery. If `-disks` names those of an `s3d server`, the call gets a generated config in their place. */
export async function withServerConfig(
  call: Call,
  recover: (call: Call) => Promise<number>,
): Promise<number> {
  const listed = call.text('disks');
  const words = listed === undefined ? [] : parseList(listed, '-disks');
  const isCluster = words.some((word) => /^https?:\/\//i.test(word));
  const paths = isCluster ? [] : words.map((path) => resolve(path));
  const found = await Promise.allSettled(paths.map((path) => inTime(path, stat(join(path, ownFolder)))));
  if (!isCluster && !found.some(({ status }) => status === 'fulfilled')) return recover(call);
  const unused = ['config', 'base-path', 'secret-file'].find((flag) => call.has(flag));
  if (unused !== undefined)
    throw call.mistake(`-${unused}: the disks of 's3d server' need only its variables, with the password`);
  const settings = {
    ...readSettings({ args: isCluster ? words : paths, env: call.env, text: () => undefined }),
    buckets: [],
  };
  if (isCluster && settings.volumes.kind !== 'hosts')
    throw call.mistake('-disks has URLs, but a variable names folders');
  const { secrets, disks, count, layout, lock, isFounding, besideMinio } = await (isCluster &&
  settings.volumes.kind === 'hosts'
    ? prepareHost(settings, { volumes: settings.volumes.disks, say: call.output.note, mayJoin: false })
    : prepareMachine(settings, paths));
  try {
    if (isFounding) throw new UsageError("this store has never served; 's3d server' finishes making it");
    if (count === 1)
      throw new UsageError(
        `a store in one folder has no second copy to recover from; restore ${ownFolder} from a snapshot`,
      );
    const folder = RunFolder.create(call.env, {
      clusterId: secrets.clusterId,
      paths: disks.map(({ path }) => path),
    });
    const removeSecrets = (): void => removeAllButReports(folder);
    process.once('exit', removeSecrets);
    try {
      folder.write({
        ...(await stateFiles(disks)),
        ...runFiles(settings, { run: folder.path, secrets, disks, layout, besideMinio }),
      });
      const configFile = join(folder.path, runNames.config);
      // The hosts of a cluster need their certificates to meet.
      if (isCluster) await renewCertificates(await loadConfig(configFile), Date.now());
      return await recover(call.without('disks').with('config', configFile));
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
