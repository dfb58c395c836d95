/** The part of the feature `migration` that `[minio] disks` of the config turns on. */
import { isExampleKey } from '../../auth/example_keys.ts';
import { setTimeout as sleep } from 'node:timers/promises';
import { configCaller } from '../../control/apply/config_caller.ts';
import type { MinioDisksView } from '../../control/move_in/shapes.ts';
import { viewDisks } from '../../control/move_in/disks_view.ts';
import type { MoveIn } from '../../control/move_in/move_in.ts';
import type { MigrationPorts } from '../../control/move_in/ports.ts';
import { userLosses } from '../../control/move_in/user_losses.ts';
import { BackendError } from '../../backend/errors.ts';
import { Freeing } from '../../backend/migration/disks/freeing.ts';
import { Room, roomBytes } from '../../backend/migration/disks/room.ts';
import { DiskSource } from '../../backend/migration/disks/source.ts';
import type { MigrationWorker } from '../../backend/migration/worker.ts';
import { RemoteError } from '../../backend/remotes/remote.ts';
import { backoffMs } from '../../base/async/backoff.ts';
import { readTextFile } from '../../base/files/text_file.ts';
import type { S3App } from '../../s3/app.ts';
import { readHead } from '../../s3/client/object_headers.ts';
import type { Config } from '../config/config.ts';
import { UsageError } from '../errors.ts';
import type { ProcessContext } from '../process/context.ts';
import type { FeatureGateway } from './feature.ts';
import { signInFacts } from './policy_warnings.ts';

type Gateway = FeatureGateway<MigrationWorker>;

/** After so many failures in a store that works otherwise, the start fails. */
const maxFailures = 5;

/** Returns undefined if the config names no disks. Nothing is read until the source is used. */
export function diskSourceOf({ minio }: Config): DiskSource | undefined {
  const { disks, key_file: keyFile } = minio;
  const readKey = async (): Promise<string | undefined> =>
    keyFile === '' ? undefined : (await readTextFile(keyFile)).trim();
  return disks.length === 0 ? undefined : new DiskSource(disks, { readKey, readHead });
}

export function roomOf({ config, settings }: ProcessContext): Room | undefined {
  if (config.minio.disks.length === 0) return undefined;
  return new Room(() => {
    if (config.backend === 'filesystem') return roomBytes({ folders: [config.base_path], overhead: 1 });
    const { data, parity } = settings.code;
    return roomBytes({ folders: config.nodes.map(({ path }) => path), overhead: (data + parity) / data });
  });
}

export function disksViewOf({
  worker,
  engine,
  state,
  remotes,
  identities: { directory },
}: Gateway): Promise<MinioDisksView | undefined> {
  return viewDisks({
    control: worker.control,
    state: engine.state,
    users: state,
    directory,
    source: remotes.disks,
  });
}

export function openFreeing({ context, engine, state, remotes, identities }: Gateway): Freeing | undefined {
  if (remotes.disks === undefined) return undefined;
  const freeing = new Freeing({
    context: engine,
    source: remotes.disks,
    users: state,
    userLosses: (notes) => userLosses(notes, identities.directory),
  });
  context.shutdown.add("freeing of MinIO's disks", () => freeing.close());
  return freeing;
}

/**
 * Moves in as soon as the store can. Until then no client may be served, because it would miss buckets and keys.
 * @returns lines that say what is left to do
 * @throws UsageError if the disks can't be used
 */
export async function moveInAtStart(
  gateway: Gateway,
  ports: MigrationPorts & Pick<MoveIn, 'directory'> & { readonly s3: S3App },
): Promise<string[]> {
  const { context, engine, state: users, view, remotes } = gateway;
  const { config, logger, shutdown, settings } = context;
  if (remotes.disks === undefined) return [];
  const root = config.auth.find(({ admin }) => admin) ?? config.auth[0];
  if (root === undefined)
    throw new UsageError(`${config.file}: minio.disks: the buckets need an [[auth]] to belong to`);
  const moveIn = await import('../../control/move_in/move_in.ts').then(({ moveIn }) => moveIn);
  const work = {
    ...{ ...ports, users, logger, source: remotes.disks, state: engine.state, rootUser: root.access_key_id },
    caller: configCaller(ports.s3, { accountId: root.account_id, displayName: root.name }),
    carried: [
      ...(config.oidc.some(({ minio }) => minio === true) ? ['identity_openid'] : []),
      ...(config.ldap?.minio === true ? ['identity_ldap'] : []),
      ...(config.audit_webhooks.length > 0 ? ['audit_webhook'] : []),
    ],
    signIn: signInFacts(settings),
    withAdmin: config.minio.api,
    // A store with such a root key is open anyway, as those for development are.
    allowsExampleKeys:
      config.minio.well_known_keys ||
      isExampleKey({
        accessKeyId: root.access_key_id,
        secretAccessKey: root.secret_access_key,
      }),
  };
  for (let attempt = 0, failures = 0; ; attempt++) {
    try {
      await gateway.storedDialect.known();
      await moveIn(work);
      const { warnings = [], steps = [] } = (await disksViewOf(gateway)) ?? {};
      for (const warning of warnings) logger.warn({}, warning);
      return [...warnings, ...steps.map(({ problem, remedy }) => `${problem}; ${remedy}`)];
    } catch (error) {
      if (
        error instanceof RemoteError ||
        (error instanceof BackendError && error.code === 'InvalidBucketState')
      )
        throw new UsageError(`can't move in from MinIO's disks: ${error.message}`, { cause: error });
      if ((await view.obstacles()).length === 0 && ++failures >= maxFailures) throw error;
      logger.warn({ err: error }, "could not move in from MinIO's disks yet; trying again");
      await sleep(backoffMs(attempt, { firstMs: 250, maxMs: 5000 }), undefined, { signal: shutdown.drained });
    }
  }
}
