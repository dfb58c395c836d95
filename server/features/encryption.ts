import type { Registry } from 'prom-client';
import type { Suggestion } from '../../admin/cluster/api.ts';
import type { Problem } from '../../admin/cluster/verdict.ts';
import { encryptionRoutes } from '../../admin/encryption/routes.ts';
import { builtInKeyId } from '../../backend/content/encryption/built_in_key.ts';
import { readKeyStatus } from '../../backend/content/encryption/key_status.ts';
import { problemsOf, type VaultState } from '../../backend/content/encryption/vault_keys.ts';
import { refuse } from '../../backend/engine/context.ts';
import { VaultCheck } from '../../backend/engine/key_rotation/vault_check.ts';
import { counted } from '../../base/text/counted.ts';
import { readGauge } from '../metrics/instruments.ts';
import { sharedReading } from '../metrics/reading.ts';
import type { Feature, FeatureGateway } from './feature.ts';

/** Reports the master keys, and whether this gateway can use those that are in Vault. */
export const encryption: Feature<VaultCheck> = {
  worker: (engine) => new VaultCheck(engine),
  metrics: ({ registry, worker }) => vaultMetrics(registry, worker),
  warnings:
    ({ worker }) =>
    async () =>
      vaultWarnings(worker.state),
  suggestions: (gateway) => {
    const { worker } = gateway;
    const ofKeyFile = sharedReading(() => keyFileNotes(gateway));
    return async () => [
      ...vaultNotes(worker.state === 'unknown' ? undefined : worker.state),
      ...((await ofKeyFile()) ?? []),
    ];
  },
  routes: (_admin, { engine }) =>
    encryptionRoutes({
      // A server always has the key from its cluster secret.
      status: () =>
        readKeyStatus(engine.protection.keys ?? refuse('NotImplemented', 'This store has no keys.')),
    }),
};

/** s3d can't see the operator's copies of the key file, so the note stays for as long as content may need the file. */
async function keyFileNotes({ context, engine }: FeatureGateway<VaultCheck>): Promise<Suggestion[]> {
  const file = context.config.encryption.key_file;
  if (file === '') return [];
  const needed = (await engine.protection.keys?.needed()) ?? [];
  if (needed.every(({ id, vaultKey }) => id === builtInKeyId || vaultKey !== undefined)) return [];
  return [
    {
      problem: `encrypted objects can't be read without the keys in ${file}, and no backup or recovery file has them`,
      remedy: 'keep a copy of that file away from the store',
    },
  ];
}

/** Returns the warnings for `/health`. They name no key and no address, because they are public. */
function vaultWarnings(state: VaultCheck['state']): Problem[] {
  if (state === undefined) return [];
  if (state === 'unknown') return [{ unknown: 'the keys in Vault have not been checked' }];
  if (state.outage !== undefined) return ["Vault can't be used, so requests that need its keys fail"];
  const refused = state.keys.filter(({ problem }) => problem !== undefined).length;
  return [
    ...(refused === 0 ? [] : [`${counted(refused, 'key')} in Vault can't be used for all content`]),
    ...(state.endingToken?.isSoon === true
      ? ['the token for Vault ends soon, and requests that need its keys will then fail']
      : []),
  ];
}

function vaultNotes(state: VaultState | undefined): Suggestion[] {
  const notes = problemsOf(state).map((problem) => ({
    problem,
    remedy: 'correct this in Vault, or in the key file and send SIGHUP',
  }));
  if (state?.endingToken === undefined) return notes;
  const remedy = 'put a periodic token, or a valid secret for the login, into the file that [vault] names';
  return [...notes, { problem: state.endingToken.problem, remedy }];
}

function vaultMetrics(registry: Registry, check: Pick<VaultCheck, 'state'>): void {
  readGauge(registry, {
    name: 's3d_vault_up',
    help: '1 if the last check found that this gateway can use Vault, else 0; absent without keys in Vault',
    read: () => {
      const { state } = check;
      return state === undefined ? [] : [[{}, Number(state !== 'unknown' && state.outage === undefined)]];
    },
  });
  readGauge(registry, {
    name: 's3d_vault_token_ending',
    help: "1 if this gateway's token for Vault ends soon, and can be neither extended nor replaced, else 0; absent without keys in Vault",
    read: () => {
      const { state } = check;
      return state === undefined
        ? []
        : [[{}, Number(state !== 'unknown' && state.endingToken?.isSoon === true)]];
    },
  });
  readGauge(registry, {
    name: 's3d_vault_key_usable',
    help: "1 if Vault's key encrypts, and decrypts all that is stored under it, else 0; absent while Vault can't be used",
    labelNames: ['key'],
    read: () =>
      typeof check.state === 'object'
        ? check.state.keys.map(({ name, problem }) => [{ key: name }, Number(problem === undefined)] as const)
        : [],
  });
}
