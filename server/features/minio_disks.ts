/** The part of the feature `migration` that `[minio] disks` of the config turns on. */
import { isExampleKey } from '../../auth/example_keys.ts';
import { setTimeout as sleep } from 'node:timers/promises';
import { configCaller } from '../../control/apply/config_caller.ts';
import type { MinioDisksView } from '../../control/move_in/shapes.ts';
import { viewDisks } from '../../control/move_in/disks_view.ts';
import type { MoveIn } from '../../control/move_in/move_in.ts';
import type { MigrationPorts } from '../../control/move_in/ports.ts';
import { userLosses } from '../../control/move_in/user_losses.ts';
import type { Problem } from '../../admin/cluster/verdict.ts';
import type { EngineContext } from '../../backend/engine/context.ts';
import { reserveOf } from '../../backend/filesystem/disk_space.ts';
import { Lease } from '../../backend/jobs/lease.ts';
import { readExposure, shortageLine, unknownLine } from '../../backend/migration/disks/exposure.ts';
import { diskStore } from '../../backend/migration/disks/rows.ts';
import type { DiskParts } from '../../backend/migration/disks/schedule.ts';
import type { GlobalState } from '../../backend/state/global_state.ts';
import { stateKey } from '../../backend/state/keys.ts';
import { BackendError } from '../../backend/errors.ts';
import { Freeing } from '../../backend/migration/disks/freeing.ts';
import { fittingBytes, Room, spaceOf, type Space } from '../../backend/migration/disks/room.ts';
import { DiskSource } from '../../backend/migration/disks/source.ts';
import type { MigrationWorker } from '../../backend/migration/worker.ts';
import { RemoteError } from '../../backend/remotes/remote.ts';
import { backoffMs } from '../../base/async/backoff.ts';
import { readTextFile } from '../../base/files/text_file.ts';
import type { S3App } from '../../s3/app.ts';
import { RESERVE_BYTES } from '../../shards/store/shard_store.ts';
import type { Config } from '../config/config.ts';
import { hasMinioDisks, minioDiskNames } from '../config/minio_disks.ts';
import { UsageError } from '../errors.ts';
import type { ProcessContext } from '../process/context.ts';
import type { FeatureGateway, FeatureThread } from './feature.ts';
import { ReaderThread } from './minio_reader.ts';
import { signInFacts } from './policy_warnings.ts';

type Gateway = FeatureGateway<MigrationWorker>;

/** After so many failures in a store that works otherwise, the start fails. */
const maxFailures = 5;
/** The first start waits this long for all hosts, because what it can't read of the users is left out for good. */
const allHostsMs = 120_000;
const startLeaseMs = 10_000;

/** Returns undefined if the config names no disks. Nothing is read until the source is used. */
export function diskSourceOf(
  { context, sendToHost }: FeatureThread,
  state: GlobalState,
): DiskSource | undefined {
  const { config, roles, logger, shutdown } = context;
  if (!hasMinioDisks(config)) return undefined;
  const { key_file: keyFile } = config.minio;
  const readKey = async (): Promise<string | undefined> =>
    keyFile === '' ? undefined : (await readTextFile(keyFile)).trim();
  const names = minioDiskNames(
    config,
    roles.nodes.map(({ host }) => host),
  );
  const send = sendToHost ?? ((host) => Promise.reject(new Error(`one folder has no connection to ${host}`)));
  const reader = new ReaderThread({ names, readKey, send, logger });
  shutdown.add("reader of MinIO's disks", () => reader.close());
  return new DiskSource(names, { state, send, open: () => reader.open() });
}

/** Returns the source that `diskSourceOf` has made for an engine. */
export function diskSourceIn({ remotes }: EngineContext): DiskSource | undefined {
  const { disks } = remotes as { readonly disks?: unknown };
  return disks instanceof DiskSource ? disks : undefined;
}

export function diskPartsOf(
  engine: EngineContext,
  { config, settings }: ProcessContext,
): DiskParts | undefined {
  const source = diskSourceIn(engine);
  if (source === undefined) return undefined;
  const isFolder = config.backend === 'filesystem';
  const room = new Room(async () => {
    const { data, parity } = settings.code;
    const rules = isFolder
      ? { overhead: 1, floorBytes: reserveOf }
      : { overhead: (data + parity) / data, floorBytes: () => RESERVE_BYTES };
    const spaces = await (isFolder ? Promise.all([spaceOf(config.base_path)]) : nodeSpaces(config, source));
    return (isUrgent) => fittingBytes(spaces, { ...rules, isUrgent });
  });
  return { source, room, delayMs: () => settings.current.gc.delay };
}

/** Measures the disk of each shard node. Of other hosts, only the disks that they share with MinIO can be measured. */
function nodeSpaces({ nodes, minio }: Config, source: DiskSource): Promise<(Space | undefined)[]> {
  if (minio.host_disks.length === 0) return Promise.all(nodes.map(({ path }) => spaceOf(path)));
  return source
    .ask(async (disk, signal) => {
      const space = await disk.call({ name: 'space', signal });
      return space && { ...space, device: `${space.device} ${disk.host}` };
    })
    .then((spaces) => Array.from({ length: Math.max(spaces.length, nodes.length) }, (_, at) => spaces[at]));
}

/** Returns the warnings about the objects that only MinIO's files have. With shard nodes, the state of repair has them. */
export async function exposureWarnings({ context, engine, remotes: { disks } }: Gateway): Promise<Problem[]> {
  if (context.config.backend !== 'filesystem' || (disks?.disks.length ?? 0) < 2) return [];
  const exposure = await readExposure(engine.state, disks);
  if (exposure === undefined) return [];
  const shortage = shortageLine(exposure);
  return [
    ...(shortage === undefined ? [] : [`${shortage}. Take no disk out until then`]),
    ...(exposure.isKnown ? [] : [{ unknown: unknownLine(exposure) }]),
  ];
}

export function disksViewOf({
  context: { config, settings },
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
    roomBytes: () => worker.roomBytes(),
    parity: config.backend === 'filesystem' ? 0 : settings.code.parity,
  });
}

export function openFreeing({
  context,
  worker,
  engine,
  state,
  remotes,
  identities,
}: Gateway): Freeing | undefined {
  if (remotes.disks === undefined) return undefined;
  const freeing = new Freeing({
    context: engine,
    source: remotes.disks,
    users: state,
    userLosses: (notes) => userLosses(notes, identities.directory),
    delayMs: () => context.settings.current.gc.delay,
    isPaused: () => worker.job.isPaused,
  });
  freeing.start();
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
      await (config.minio.host_disks.length > 0 ? amongHosts(gateway, () => moveIn(work)) : moveIn(work));
      const { warnings = [], steps = [] } = (await disksViewOf(gateway)) ?? {};
      for (const warning of warnings) logger.warn({}, warning);
      return [...warnings, ...steps.map(({ problem, remedy }) => `${problem}; ${remedy}`)];
    } catch (error) {
      const waitsForHosts =
        error instanceof RemoteError && error.isTransient && config.minio.host_disks.length > 0;
      if (
        (error instanceof RemoteError && !waitsForHosts) ||
        (error instanceof BackendError && error.code === 'InvalidBucketState')
      )
        throw new UsageError(`can't move in from MinIO's disks: ${error.message}`, { cause: error });
      if (!waitsForHosts && (await view.obstacles()).length === 0 && ++failures >= maxFailures) throw error;
      logger.warn({ err: error }, "could not move in from MinIO's disks yet; trying again");
      await sleep(backoffMs(attempt, { firstMs: 250, maxMs: 5000 }), undefined, { signal: shutdown.drained });
    }
  }
}

/** Lets one host do the first start, once the others answer. Two imports of the users at once would report each other's work. */
async function amongHosts({ context, engine, remotes }: Gateway, moveIn: () => Promise<void>): Promise<void> {
  const { state, holder, logger, randomBytes, monotonicMs } = engine;
  const lease = new Lease({
    state,
    holder,
    logger,
    randomBytes,
    key: stateKey('migration:disks:start-lease'),
    leaseMs: startLeaseMs,
  });
  const endMs = monotonicMs() + allHostsMs;
  const haveAllAnswered = async (): Promise<boolean> =>
    monotonicMs() > endMs ||
    (await remotes.disks?.seenLately())?.every((one) => one.state !== undefined) === true;
  const { drained: signal } = context.shutdown;
  const isFirstStart = async (): Promise<boolean> => (await diskStore.read(state)) === undefined;
  while ((await isFirstStart()) && !(await haveAllAnswered())) await sleep(250, undefined, { signal });
  return (await isFirstStart()) ? lease.during(moveIn, signal) : moveIn();
}
