import { mkdir, rm } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { isNoSpace } from '../../base/system_errors.ts';
import type { Config } from '../../server/config/config.ts';
import { inTime } from '../../server/disks/state_copies.ts';
import { UsageError } from '../../server/errors.ts';
import { isInside } from '../plan/lists.ts';
import type { Reporter } from '../reporter.ts';
import { hostsOfLine } from './cluster/line.ts';
import { findOwnHost } from './cluster/own_host.ts';
import { limitMs } from './cluster/waiting.ts';
import { prepareMachine } from './machine.ts';
import type { PreparedStore } from './prepared_store.ts';
import type { VolumeSettings } from './settings.ts';
import { saveStoreFiles } from './store.ts';
import { convertStore } from '../grow/convert.ts';
import { filesNode } from '../../backend/files_node.ts';
import type { Logger } from '../../base/logger.ts';

/** Locks the disks, opens or makes the secrets, and plans the store. Without `mayJoin`, a host must be a member already. */
export async function prepareStore(
  settings: VolumeSettings,
  { say, mayJoin = true }: { readonly say: Reporter['note']; readonly mayJoin?: boolean },
): Promise<PreparedStore> {
  const { volumes } = settings;
  if (volumes.kind === 'folders') return prepareMachine(settings, { paths: volumes.paths, say, mayJoin });
  if (volumes.disks[0]?.scheme === 'https' && settings.certificates.folders.length === 0)
    throw new UsageError(
      'the URLs ask for HTTPS, but there is no certificate; name its folder with --certs-dir',
    );
  const [only, other] = hostsOfLine(volumes.disks, settings.address.port);
  if (only !== undefined && other === undefined) {
    // On any other machine, the line would make a second store.
    const address = { ...settings.address, host: settings.address.host ?? '' };
    const { disks: paths } = await findOwnHost([only], { address, limitMs, say });
    return prepareMachine(settings, { paths, say, mayJoin });
  }
  return import('./cluster/prepare_host.ts').then(({ prepareHost }) =>
    prepareHost(settings, { volumes: volumes.disks, say, mayJoin }),
  );
}

/**
 * Founds or converts the store, or brings the store files up to date. After a crash at any step, the same line goes on.
 * @returns warnings
 */
export async function writeDisks(
  store: PreparedStore,
  { config, ...report }: { readonly config: Config; readonly say: Reporter['note']; readonly logger: Logger },
): Promise<string[]> {
  const { secrets, disks } = store;
  const require = (problems: readonly string[]): void => {
    if (problems.length > 0) throw new UsageError(problems.join('\n'), { kind: 'unavailable' });
  };
  if (store.isFounding) {
    require(await saveStoreFiles(disks, { ...store, isFounded: false }));
    await store.mark(config);
    require(await saveStoreFiles(disks, { ...store, isFounded: true }));
    return [];
  }
  const members = disks.filter(({ member }) => member !== undefined);
  const first = members.find(({ position }) => position === filesNode);
  if (store.isConverted && first !== undefined) {
    await convertStore(config, {
      ...report,
      basePath: first.folder,
      // Only an extra config sets another path.
      metadataPath: config.metadata.path === config.base_path ? first.folder : config.metadata.path,
      clusterId: secrets.clusterId,
      record: async () => require(await saveStoreFiles([first], { ...store, isFounded: true })),
    });
  }
  const problems = await saveStoreFiles(members, { ...store, isFounded: true });
  if (secrets.isResealed && problems.length >= members.length / 2) require(problems);
  return problems;
}

/** If `TMPDIR` leads into one of the folders, as in the image, moves it below the own folder. Call it with the disks claimed. */
export async function confineTempFolder({ disks, isFounding }: PreparedStore): Promise<void> {
  const temp = process.env['TMPDIR'];
  if (temp === undefined || !disks.some(({ path }) => isInside(resolve(temp), path))) return;
  for (const { folder } of disks.filter(({ state }) => isFounding || state === 'used')) {
    const own = join(folder, 'tmp');
    try {
      await inTime(
        folder,
        rm(own, { recursive: true, force: true }).then(() => mkdir(own, { mode: 0o700 })),
      );
      process.env['TMPDIR'] = own;
      return;
    } catch (error) {
      // A full disk must still start. The temporary files are optional.
      process.env['TMPDIR'] = folder;
      if (isNoSpace(error)) return;
    }
  }
}
