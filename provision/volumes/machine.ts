/** Prepares a store whose disks are all on this machine. */
import { codeText, usablePercent } from '../../backend/distributed/erasure/codec.ts';
import { counted } from '../../base/text/counted.ts';
import { UsageError } from '../../server/errors.ts';
import { markMembers } from '../plan/create.ts';
import { defaultReplicas, machineCode } from '../plan/machine_choice.ts';
import { planMachine } from '../plan/store_plan.ts';
import type { Reporter } from '../reporter.ts';
import { chooseCode } from './generated_config.ts';
import { checkMinioDisks } from './minio_check.ts';
import type { PreparedStore } from './prepared_store.ts';
import { recoverSecrets } from './recovery_key.ts';
import { requireReadable, clusterFileName, makeSecretFiles, openSecrets, sealFor } from './secrets.ts';
import type { VolumeSettings } from './settings.ts';
import { openDisks, placeDisks } from './store.ts';

/** @throws UsageError */
export async function prepareMachine(
  settings: VolumeSettings,
  { paths, say }: { readonly paths: readonly string[]; readonly say: Reporter['note'] },
): Promise<PreparedStore> {
  const code = chooseCode(settings, {
    disks: paths.length,
    usual: machineCode(paths.map((path) => ({ path }))),
  });
  const ofMinio = await checkMinioDisks(settings, { paths, code }, say);
  const { disks: found, files, isFounding, besideMinio, lock } = await openDisks(paths);
  try {
    if (files.length === 0) requireReadable(settings.passwords);
    const secrets =
      files.length === 0
        ? await sealFor({ ...(await makeSecretFiles()), ...ofMinio }, settings.passwords.root)
        : await openSecrets(files, settings.passwords, (key) => recoverSecrets(found, key));
    if (clusterFileName in secrets.files)
      throw new UsageError(
        'these are disks of a cluster, and nothing was changed; start each host with the URLs of all',
      );
    const disks = placeDisks(found);
    const common = { secrets, disks, count: disks.length, isFounding, besideMinio, lock, flags: [] };
    if (disks.length === 1) return { ...common, plan: undefined, lines: [], mark: () => Promise.resolve() };
    const nodes = disks.map(({ folder }) => folder);
    return {
      ...common,
      plan: planMachine(
        { nodes, db: nodes.slice(0, defaultReplicas) },
        { code, port: settings.address.port },
      ),
      lines: [
        `${counted(disks.length, 'disk')} with erasure code ${codeText(code)}: ${usablePercent(code)}% of the space is usable`,
      ],
      mark: (config) => markMembers(config, { config, clusterId: secrets.clusterId }),
    };
  } catch (error) {
    await lock.release();
    throw error;
  }
}
