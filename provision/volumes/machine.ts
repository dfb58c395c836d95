/** Prepares a store whose disks are all on this machine. */
import {
  codeText,
  isSameCode,
  usablePercent,
  type CodeShape,
} from '../../backend/distributed/erasure/codec.ts';
import { counted } from '../../base/text/counted.ts';
import { UsageError } from '../../server/errors.ts';
import { markMembers } from '../plan/create.ts';
import { defaultReplicas, machineCode } from '../plan/machine_choice.ts';
import { planMachine } from '../plan/store_plan.ts';
import type { Reporter } from '../reporter.ts';
import { chooseCode } from './generated_config.ts';
import { planGrowth, type Growth } from './growth.ts';
import { awaitDisks } from './late_disks.ts';
import { keptOfMinio, minioFiles } from './minio_parity.ts';
import type { PreparedStore } from './prepared_store.ts';
import { recoverSecrets } from './recovery_key.ts';
import { refuseFormerDisks } from './former_store.ts';
import { refuseFromBeforeGrowth } from './remembered_growth.ts';
import { rosterOf, type Roster } from './roster.ts';
import { requireReadable, clusterFileName, makeSecretFiles, openSecrets, sealFor } from './secrets.ts';
import type { VolumeSettings } from './settings.ts';
import { newestOn } from './state_files.ts';
import { openDisks } from './store.ts';
import type { SecretFiles } from './store_file.ts';
import { surveyDisks } from './survey.ts';
import { dueOrder } from '../grow/order.ts';
import { readGrowthOrder } from '../../server/config/converted.ts';
import { filesNode } from '../../backend/files_node.ts';

interface Line {
  readonly paths: readonly string[];
  readonly say: Reporter['note'];
  /** Whether the store may grow. A recovery takes it as it is. */
  readonly mayJoin: boolean;
  /** Whether the line also names other hosts. */
  readonly takesHosts?: boolean;
}

/** @throws UsageError */
export async function prepareMachine(
  settings: VolumeSettings,
  { paths, say, mayJoin, takesHosts = false }: Line,
): Promise<PreparedStore> {
  // A host has waited for its mounts already.
  const waits = mayJoin && !takesHosts;
  const unmounted = await awaitDisks(paths, { say, waits, allowsSystemDisk: settings.allowsSystemDisk });
  // A store may have more disks than the line names, so the variable for the code is checked only for a new one.
  const surveyed = await surveyDisks(paths, unmounted);
  const isNew = surveyed.every(({ file }) => file?.isFounded !== true);
  if (isNew && mayJoin) await refuseFormerDisks(paths, { say, takesHosts });
  const firstCode = isNew ? codeOf(settings, paths.length) : undefined;
  const movesIn = firstCode !== undefined && surveyed.some(({ hasMinio }) => hasMinio);
  const ofMinio = movesIn ? await takeFromMinio(settings, { paths, code: firstCode, say }) : {};
  const claimed = await openDisks(paths, { unmounted });
  const { disks: found, files, count, isFounding, besideMinio, lock } = claimed;
  try {
    if (files.length === 0) requireReadable(settings.passwords);
    const secrets =
      files.length === 0
        ? await sealFor({ ...(await makeSecretFiles()), ...ofMinio }, settings.passwords.root)
        : await openSecrets(files, settings.passwords, (key) => recoverSecrets(found, key));
    if (clusterFileName in secrets.files || (await newestOn(found, 'hosts.json')) !== undefined)
      throw new UsageError(
        'these are disks of a cluster, and nothing was changed; start each host with the URLs of all',
      );
    const roster = rosterOf(
      claimed,
      Array.from({ length: count }, (_, at) => at),
    );
    const { disks, foundingFolders: nodes, hasGrown } = roster;
    const present = disks.flatMap(({ path, member }) => (member === undefined ? [] : path));
    if (mayJoin && !isFounding && !hasGrown)
      await refuseFromBeforeGrowth({ clusterId: secrets.clusterId, paths: present }, say);
    const { joining: ofLine, notes } = await planGrowth(roster, settings);
    const wasConverted = files.some((file) => file.isConverted);
    const mayGrow = count === 1 && !isFounding && mayJoin;
    const ordered = mayGrow ? await orderedDisks(roster, { wasConverted, say }) : [];
    const joining = [...ofLine, ...ordered.filter(({ path }) => !ofLine.some((one) => one.path === path))];
    const isConverted = wasConverted || (mayGrow && (takesHosts || joining.length > 0));
    const common = {
      ...{ secrets, disks, count, isFounding, besideMinio, lock, flags: [] },
      ...{ line: paths, joining, hasGrown, isConverted },
    };
    const isGrowing = hasGrown || takesHosts || joining.length > 0;
    // The variable may be meant for more disks than the founding plan has.
    const { parity } = settings;
    const unfit = isGrowing && parity !== undefined && (parity.shards === 0 || 2 * parity.shards > count);
    const code = codeOf({ parity: (unfit ? undefined : parity) ?? keptOfMinio(secrets.files).parity }, count);
    if (count === 1 && !isConverted)
      return { ...common, plan: undefined, lines: [], mark: () => Promise.resolve() };
    return {
      ...common,
      plan: planMachine(
        { nodes, db: nodes.slice(0, defaultReplicas) },
        { code, port: settings.address.port },
      ),
      lines: [
        // A store that has grown has chosen its code since.
        ...(isGrowing
          ? []
          : [
              `${counted(disks.length, 'disk')} with erasure code ${codeText(code)}: ${usablePercent(code)}% of the space is usable`,
            ]),
        ...roster.notes,
        ...notes,
      ],
      mark: (config) => markMembers(config, { config, clusterId: secrets.clusterId }),
    };
  } catch (error) {
    await lock.release();
    throw error;
  }
}

/** Checks MinIO's disks, and returns the files that the new store seals with its secrets. */
async function takeFromMinio(
  settings: VolumeSettings,
  { say, ...store }: Pick<Line, 'paths' | 'say'> & { readonly code: CodeShape },
): Promise<SecretFiles> {
  const { checkMinioDisks } = await import('./minio_check.ts');
  const { code, variables } = await checkMinioDisks(settings, store, say);
  return minioFiles(variables, isSameCode(code, usualCode(store.paths.length)) ? undefined : code.parity);
}

/** Returns the folders that `s3d disk add` has named while the store had one folder, and that have yet to join. */
async function orderedDisks(
  { disks }: Roster,
  { wasConverted, say }: { readonly wasConverted: boolean; readonly say: Reporter['note'] },
): Promise<Growth['joining']> {
  const folder = disks.find(({ position, member }) => position === filesNode && member !== undefined)?.folder;
  if (folder === undefined) return [];
  // The adding checks each disk again, so the check here only keeps the store from being converted in vain.
  const order = await (wasConverted ? readGrowthOrder(folder) : dueOrder(folder, say));
  return order.flatMap(({ path, system_disk: isShared }) =>
    disks.some((disk) => disk.path === path) ? [] : { path, isShared },
  );
}

function usualCode(disks: number): CodeShape {
  return machineCode(Array.from({ length: disks }, (_, at) => ({ path: String(at) })));
}

function codeOf(settings: Pick<VolumeSettings, 'parity'>, disks: number): CodeShape {
  return chooseCode(settings, { disks, usual: usualCode(disks) });
}
