/** `s3d init -service` replaces only what no store has ever used: the package's config, and the files of an unfinished run. */
import { existsSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { parse } from 'smol-toml';
import { readIfPresent } from '../../server/certificates/files.ts';
import { loadConfig } from '../../server/config/load.ts';
import { directoriesOf } from '../../server/disks/directories.ts';
import { UsageError } from '../../server/errors.ts';
import { recoveryFileName } from '../../server/recovery_file/sealed_file.ts';
import { singleHostText } from '../plan/config_text.ts';
import { markFiles, surveyFolder } from '../plan/survey.ts';
import { unit, unitProperty } from './unit.ts';

/** The new config has this name until all else is in place, so it also lists what an unfinished run has made. */
export const unfinishedConfig = `${unit.config}.unfinished`;

/** What `init` writes. A store that is started adds other files to each folder. */
const initialNames = {
  basePath: ['cluster.secret', 'certs', 'recovery.json'],
  disk: [...markFiles, recoveryFileName].flatMap((name) => [name, `${name}.tmp`]),
};

/**
 * Checks that the unit has no store yet, and then removes what an unfinished run has made.
 * @throws UsageError before it changes anything
 */
export async function clearUnused(): Promise<void> {
  await requireUnusedConfig();
  const isUnfinished = existsSync(unfinishedConfig);
  const own = await onlyThese(
    unit.basePath,
    (name) => isUnfinished && (initialNames.basePath.includes(name) || name.startsWith('.tmp-')),
  );
  if (!isUnfinished) return;
  const { nodes, db: dbs } = await loadConfig(unfinishedConfig);
  const folders = directoriesOf({ nodes, dbs }).map(({ path }) => path);
  for (const folder of folders) await onlyThese(folder, (name) => initialNames.disk.includes(name));
  for (const path of [...folders, ...own, unfinishedConfig]) await rm(path, { recursive: true, force: true });
}

async function requireUnusedConfig(): Promise<void> {
  if (!['inactive', 'failed'].includes(await unitProperty('ActiveState')))
    throw inUse('the service is running');
  if (/^[ \t]*(?:S3D_)?BASE_PATH\b/m.test((await readIfPresent(unit.variables)) ?? ''))
    throw inUse(`${unit.variables} names another base path`);
  const text = await readIfPresent(unit.config);
  if (text === undefined) return;
  // systemd makes this folder at the first start. It also tells of a store whose own folder isn't mounted.
  if (existsSync(unit.cache))
    throw inUse(`s3d has been started on this machine with ${unit.config} in place`);
  await loadConfig(unit.config);
  const ofPackage = singleHostText({
    backend: 'filesystem',
    host: '127.0.0.1',
    port: 8443,
    basePath: unit.basePath,
  });
  if (!isDeepStrictEqual(withoutKeys(text), withoutKeys(ofPackage)))
    throw inUse(`${unit.config} isn't the config that the package has made`);
}

function withoutKeys(text: string): unknown {
  return parse(text.replaceAll(/^(?:access_key_id|secret_access_key) = .*$/gm, ''));
}

/**
 * Returns the paths in a folder.
 * @throws UsageError if one of them isn't expected
 */
async function onlyThese(folder: string, isExpected: (name: string) => boolean): Promise<string[]> {
  const names = (await surveyFolder(folder))?.names ?? [];
  const other = names.find((name) => !isExpected(name));
  if (other !== undefined) throw inUse(`${join(folder, other)} exists`);
  return names.map((name) => join(folder, name));
}

function inUse(sign: string): UsageError {
  return new UsageError(
    `init: ${sign}, so there may be a store already; nothing was changed\n` +
      `to begin a new one, stop the service, and move ${unit.config} and all that is in ${unit.basePath} to another place`,
  );
}
