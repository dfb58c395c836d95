/** Prepares this machine as one host of a cluster. */
import { join } from 'node:path';
import { z } from 'zod';
import { codeText } from '../../../backend/distributed/erasure/codec.ts';
import { isThere } from '../../../base/files/is_there.ts';
import { isOnSystemDisk } from '../../../server/disks/marks.ts';
import { inTime } from '../../../server/disks/state_copies.ts';
import { exitCodes, UsageError } from '../../../server/errors.ts';
import { argon2Needed, hasArgon2 } from '../../../server/recovery_file/slots.ts';
import { LINEAGE_FILE } from '../../../shards/lineage_file.ts';
import { markMembers } from '../../plan/create.ts';
import { nodeCount, type ClusterChoice } from '../../plan/cluster_choice.ts';
import { foldersOnDisk, ownMembers } from '../../plan/store_plan.ts';
import { planGrowth } from '../growth.ts';
import type { PreparedStore } from '../prepared_store.ts';
import { rosterOf } from '../roster.ts';
import { requireReadable, clusterFileName, makeSecretFiles, openSecrets, sealFor } from '../secrets.ts';
import type { RootKey, VolumeSettings } from '../settings.ts';
import { openDisks, type ClaimedDisks } from '../store.ts';
import { parseSecretFiles, type SecretFiles } from '../store_file.ts';
import { surveyDisks, type Disk } from '../survey.ts';
import type { HostVolume } from '../volumes.ts';
import { answerHosts, askHost, memberOf, type Standing } from './exchange.ts';
import { chooseCluster, describeCluster, layoutOf, positionsOf } from './layout.ts';
import { hostsOfLine, lineText, portsOf, type Host } from './line.ts';
import { meet } from './meeting.ts';
import { findOwnHost, type OwnHost } from './own_host.ts';
import { limitMs, type Patience } from './waiting.ts';

/** What the first host seals with the secrets. */
const foundingSchema = z.object({
  line: z.string(),
  /** Whether none of its folders was on its system disk. */
  hadMounts: z.boolean(),
});

interface Start extends Patience {
  readonly settings: VolumeSettings;
  readonly root: RootKey;
  readonly hosts: readonly Host[];
  readonly choice: ClusterChoice;
  readonly own: OwnHost;
  readonly mayJoin: boolean;
}

/** @throws UsageError */
export async function prepareHost(
  settings: VolumeSettings,
  { volumes, say, mayJoin }: Pick<Start, 'say' | 'mayJoin'> & { readonly volumes: readonly HostVolume[] },
): Promise<PreparedStore> {
  const { address, passwords } = settings;
  const hosts = hostsOfLine(volumes, address.port);
  const choice = chooseCluster(hosts, settings);
  const { root } = passwords;
  if (root === undefined)
    throw new UsageError(
      'the hosts of a cluster need the same MINIO_ROOT_USER and MINIO_ROOT_PASSWORD; set both',
    );
  if (!hasArgon2()) throw new UsageError(argon2Needed);
  // As the first process of a container, this one would ignore the signals while it waits.
  const stop = (): never => process.exit(mayJoin ? exitCodes.ok : exitCodes.failure);
  process.on('SIGTERM', stop).on('SIGINT', stop);
  try {
    const own = await findOwnHost(hosts, { address: { ...address, host: address.host ?? '' }, limitMs, say });
    refuseMinioDisks(await surveyDisks(own.disks));
    const claimed = await openDisks(own.disks, { count: nodeCount(choice) });
    return await joinCluster(claimed, { settings, root, hosts, choice, own, mayJoin, limitMs, say }).catch(
      async (error: unknown) => {
        await claimed.lock.release();
        throw error;
      },
    );
  } finally {
    process.off('SIGTERM', stop).off('SIGINT', stop);
  }
}

async function joinCluster(claimed: ClaimedDisks, start: Start): Promise<PreparedStore> {
  const { files, isFounding, lock } = claimed;
  const { settings, root, hosts, choice, own, say } = start;
  if (isFounding && !start.mayJoin)
    throw new UsageError(
      `${own.host} has no disk of the cluster; name it with -without on the other hosts, and start it afterwards`,
    );
  if (files.length === 0) requireReadable(settings.passwords);
  const line = lineText(hosts);
  const sealed = files.length === 0 ? undefined : await openSecrets(files, settings.passwords);
  if (sealed !== undefined) requireLine(sealed.files, line);
  const roster = rosterOf(claimed, positionsOf(choice, own.host));
  const { disks, foundingFolders, hasGrown } = roster;
  const { joining, notes } = await planGrowth(roster, settings);
  const terms = {
    'list of URLs': line,
    region: settings.region ?? '',
    'standard storage class': codeText(choice.code),
    'encryption key': settings.masterKey?.key ?? '',
  };
  const member = {
    ...(await memberOf({ host: own.host, hosts: choice.hosts, terms, ...root })),
    isPrivateOnly: settings.passwords.isWellKnown && !settings.passwords.allowsWellKnown.inPublic,
  };
  // Secrets are offered only once they are on the disks: after a crash, the first host must not make others.
  let offered = sealed && JSON.stringify(sealed.files);
  let isStoring = false;
  const standing = async (): Promise<Standing> =>
    isStoring ? { disks: 'storing' } : { disks: await useOf(disks), secrets: offered };
  await answerHosts(member, { bind: own.bind, port: portsOf(own).exchange, standing, say });

  const ask = (name: string): ReturnType<typeof askHost> =>
    askHost(member, { host: name, port: portsOf(hosts[choice.hosts.indexOf(name)] ?? own).exchange });
  const met = isFounding
    ? await meet({ ...start, own: await standing(), self: own.host, hosts: choice.hosts, ask })
    : { secrets: offered, isNew: false };
  isStoring = isFounding;
  const secrets =
    sealed ??
    (await sealFor(
      met.secrets === undefined ? await foundingFiles(line, disks) : parseSecretFiles(met.secrets),
      root,
    ));
  const rejoins = isFounding && !met.isNew;
  if (rejoins && !settings.allowsSystemDisk && requireLine(secrets.files, line).hadMounts)
    await requireMounts(disks);
  return {
    secrets,
    disks,
    count: nodeCount(choice),
    isFounding,
    besideMinio: false,
    lock,
    ...{ line: own.disks, joining, hasGrown, isConverted: false },
    ...layoutOf(choice, { ...start, foundingFolders }),
    flags: [`--node-host=${own.host}`],
    lines: [
      `this is ${own.host}, one of ${describeCluster(choice)}`,
      ...roster.notes,
      ...notes,
      ...(met.isNew ? [`made a new cluster with the ID ${secrets.clusterId}`] : []),
      ...(rejoins
        ? [
            "the disks are empty, so this host rejoins its cluster and is filled from the others; 's3d admin health' says when all is whole",
          ]
        : []),
    ],
    mark: async (config) => {
      offered = JSON.stringify(secrets.files);
      isStoring = false;
      const members = { nodes: ownMembers(config.nodes, own.host), db: ownMembers(config.db, own.host) };
      await markMembers(members, { config, clusterId: secrets.clusterId, mayFound: met.isNew });
    },
  };
}

function refuseMinioDisks(disks: readonly Disk[]): void {
  const taken = disks.find(({ hasMinio }) => hasMinio);
  if (taken === undefined || disks.some(({ file }) => file?.isFounded === true)) return;
  throw new UsageError(
    `${taken.path} holds data of MinIO, which a cluster of several hosts can't move in from its disks, and nothing was changed; keep MinIO running, start s3d on other folders and ports, and copy with 's3d admin migrate' (docs/use/migrate.md)`,
  );
}

/** Returns whether a shard node of this host has served a database, which shows that the cluster has one. */
async function useOf(disks: readonly Disk[]): Promise<Standing['disks']> {
  const looks = disks.map(async ({ folder }) =>
    inTime(folder, isThere(join(folder, foldersOnDisk.node, LINEAGE_FILE))),
  );
  const results = Promise.allSettled(looks);
  // One disk that hangs must not hold back the answer of the others.
  const isUsed = await Promise.any(
    looks.map(async (look) => (await look) || Promise.reject(new Error('unused'))),
  ).catch(() => false);
  if (isUsed) return 'used';
  return (await results).every(({ status }) => status === 'fulfilled') ? 'unused' : 'unknown';
}

async function foundingFiles(line: string, disks: readonly Disk[]): Promise<SecretFiles> {
  const founding = { line, hadMounts: (await onSystemDisk(disks)) === undefined };
  return { ...(await makeSecretFiles()), [clusterFileName]: JSON.stringify(founding) };
}

/** Returns what the founding has recorded, if it was for this line. */
function requireLine(files: SecretFiles, line: string): z.output<typeof foundingSchema> {
  const text = files[clusterFileName];
  if (text === undefined)
    throw new UsageError(
      'these disks hold a store of one machine, and nothing was changed; give its folders without http://HOST',
    );
  const founding = foundingSchema.parse(JSON.parse(text));
  if (founding.line === line) return founding;
  throw new UsageError(
    `this cluster was made with other URLs, and nothing was changed; start it with these hosts and folders, in this order: ${founding.line}`,
  );
}

/** A host whose disks aren't mounted looks like a new one. Repair would fill its system disk. */
async function requireMounts(disks: readonly Disk[]): Promise<void> {
  const unmounted = await onSystemDisk(disks);
  if (unmounted === undefined) return;
  throw new UsageError(
    `${unmounted.path} is empty and on the system disk; mount this host's disks, or set S3D_ALLOW_SYSTEM_DISK=on if the folder belongs there`,
    { kind: 'unavailable' },
  );
}

async function onSystemDisk(disks: readonly Disk[]): Promise<Disk | undefined> {
  for (const disk of disks) if (await isOnSystemDisk(disk.folder)) return disk;
  return undefined;
}
