/** Finds the place of a host with empty disks. */
import assert from 'node:assert/strict';
import { readdir } from 'node:fs/promises';
import { unlessMissing } from '../../../base/system_errors.ts';
import { inTime } from '../../../server/disks/state_copies.ts';
import { UsageError } from '../../../server/errors.ts';
import { ownFolder } from '../../plan/store_plan.ts';
import { planGrowth } from '../growth.ts';
import { sealFor, type Secrets } from '../secrets.ts';
import type { VolumeSettings } from '../settings.ts';
import { placeDisks, type ClaimedDisks } from '../store.ts';
import { parseSecretFiles } from '../store_file.ts';
import type { Disk } from '../survey.ts';
import { foundingFiles, foundingOf, onSystemDisk, sealedHostList, withMinioDisks } from './founding.ts';
import { entryOf, hasJoined, isAdmitted, requireWhole, type HostList } from './host_list.ts';
import type { Outcome } from './meeting.ts';
import type { BesideMinio } from './minio_founding.ts';
import type { Seat, Start } from './seat.ts';

/** The first of a new host's folders that is on the system disk, the first that has files of others, and the first with MinIO's. */
type Flaws = Readonly<Partial<Record<'unmounted' | 'filled' | 'ofMinio', string | undefined>>>;

/**
 * Returns the hosts of the store whose secrets another host has given, and whether this one may start.
 * @throws UsageError if this host's folders aren't mounted, or are in use
 */
export function hostListOfAnswer(
  { secrets = '{}', hostList: told, isNew }: Outcome,
  start: Start & { readonly flaws: Flaws },
): { readonly hostList: HostList; readonly isAdmitted: boolean } {
  const files = parseSecretFiles(secrets);
  const hostList = told === undefined ? sealedHostList(files, start) : withMinioDisks(told, files);
  if (hostList === undefined)
    throw new UsageError(
      'the hosts have the secrets of a store, but none has its disks; check the folders in the line, and their mounts',
      { kind: 'unavailable' },
    );
  const { ofMinio } = start.flaws;
  if (ofMinio !== undefined && hostList.minioDisks?.some(({ host }) => host === start.own.host) !== true)
    throw new UsageError(
      `${ofMinio} holds data of a MinIO that this store was not made beside, and nothing was changed; start this host with empty folders, and copy from that MinIO with 's3d admin migrate' (docs/use/migrate.md)`,
    );
  const { unmounted, filled } = isNew ? {} : start.flaws;
  if (filled !== undefined && !hasJoined(entryOf(hostList, start.own.host)))
    throw new UsageError(
      `${filled} has other files, and only empty folders join a store; empty it, or correct the line`,
    );
  // A host whose disks aren't mounted looks like a new one. Repair would fill its system disk.
  if (hostList.hadMounts && unmounted !== undefined)
    throw new UsageError(
      `${unmounted} is empty and on the system disk; mount this host's disks, or set S3D_ALLOW_SYSTEM_DISK=on if the folder belongs there`,
      { kind: 'unavailable' },
    );
  return { hostList, isAdmitted: isAdmitted(hostList, start.own) };
}

/** Returns the place of a host in a new cluster, in the place of a lost host, or as a further one. */
export async function seatOfNewcomer(
  { disks: found, lock }: ClaimedDisks,
  start: Start & {
    readonly sealed: Secrets | undefined;
    readonly met: Outcome;
    readonly flaws: Flaws;
    readonly minio: BesideMinio | undefined;
  },
): Promise<Seat> {
  const { settings, root, hosts, own, met, minio } = start;
  const secrets =
    start.sealed ??
    (await sealFor(
      met.secrets === undefined
        ? await foundingFiles(hosts, { disks: found, minio })
        : parseSecretFiles(met.secrets),
      root,
    ));
  const answer = { ...met, secrets: JSON.stringify(secrets.files) };
  const { hostList } = hostListOfAnswer(answer, start);
  const entry = entryOf(hostList, own.host);
  const wanted = entry?.disks.filter(({ state }) => state !== 'removed') ?? [];
  const isWhole = entry?.port === own.port && wanted.every(({ path }) => own.disks.includes(path));
  if (met.isNew || !isWhole) requireWhole(hostList, hosts);
  if (met.isNew && hostList.count !== hosts.flatMap(({ disks }) => disks).length)
    throw new UsageError(
      `the first start of this cluster was cut off; start it once with the same URLs: ${foundingOf(secrets.files)?.line}`,
    );
  assert(isWhole, 'a host starts without IDs for its disks');
  const known = wanted.flatMap(({ path }) => found.filter((disk) => disk.path === path));
  const disks = placeDisks(
    known,
    wanted.map(({ node }) => node),
  );
  const newFolders = found.filter((disk) => !known.includes(disk));
  const marked = disks.map((disk) => ({
    ...disk,
    member: { clusterId: secrets.clusterId, position: disk.position },
  }));
  const { joining, notes } = await planGrowth({ disks: marked, newFolders }, settings);
  const rejoins = !met.isNew && hasJoined(entry);
  return {
    ...{ secrets, hostList, disks, joining, lock, isFounding: true, mayFound: met.isNew },
    ...{ besideMinio: hostList.minioDisks !== undefined, isConverted: false, hasGrown: hostList.version > 0 },
    lines: [
      ...(met.isNew ? [`made a new cluster with the ID ${secrets.clusterId}`] : []),
      ...(hasJoined(entry) ? [] : [`the store has admitted ${own.host}, and moves a share of its data here`]),
      ...(rejoins
        ? [
            "the disks are empty, so this host rejoins its cluster and is filled from the others; 's3d admin health' says when all is whole",
          ]
        : []),
      ...notes,
    ],
  };
}

export async function flawsOf(disks: readonly Disk[], { allowsSystemDisk }: VolumeSettings): Promise<Flaws> {
  const names = await Promise.all(disks.map(({ path }) => inTime(path, unlessMissing(readdir(path)))));
  return {
    unmounted: allowsSystemDisk ? undefined : (await onSystemDisk(disks))?.path,
    filled: disks.find((_, at) => names[at]?.some((name) => name !== ownFolder && name !== 'lost+found'))
      ?.path,
    ofMinio: disks.find(({ hasMinio }) => hasMinio)?.path,
  };
}
