/** Finds a host's place in its store: as a member, as a machine that becomes a host, or with empty disks. */
import assert from 'node:assert/strict';
import { readdir } from 'node:fs/promises';
import { z } from 'zod';
import type { CodeShape } from '../../../backend/distributed/erasure/codec.ts';
import { isOnSystemDisk } from '../../../server/disks/marks.ts';
import { inTime } from '../../../server/disks/state_copies.ts';
import { UsageError } from '../../../server/errors.ts';
import { ownFolder } from '../../plan/store_plan.ts';
import { planGrowth } from '../growth.ts';
import { prepareMachine } from '../machine.ts';
import type { PreparedStore } from '../prepared_store.ts';
import { rosterOf } from '../roster.ts';
import { clusterFileName, makeSecretFiles, sealFor, type Secrets } from '../secrets.ts';
import type { RootKey, VolumeSettings } from '../settings.ts';
import { placeDisks, type ClaimedDisks } from '../store.ts';
import { parseSecretFiles, type SecretFiles } from '../store_file.ts';
import type { Disk } from '../survey.ts';
import { entryOf, hasJoined, isAdmitted, lacking, requireWhole, type HostList } from './host_list.ts';
import { readHostListFile, type HostListFile } from './host_list_file.ts';
import { foundedHostList, machineHostList } from './layout.ts';
import { lineText, parseLineText, type Host } from './line.ts';
import type { Outcome } from './meeting.ts';
import type { OwnHost } from './own_host.ts';
import type { Patience } from './waiting.ts';

export interface Start extends Patience {
  readonly settings: VolumeSettings;
  readonly root: RootKey;
  readonly hosts: readonly Host[];
  /** The code that a new cluster would have with this line. */
  readonly code: CodeShape;
  readonly own: OwnHost;
  readonly mayJoin: boolean;
}

export interface Seat extends Omit<PreparedStore, 'count' | 'line' | 'plan' | 'flags' | 'mark'> {
  readonly hostList: HostList;
  /** What the disks have, if the store has grown. */
  readonly saved?: HostListFile | undefined;
  /** Whether an empty replica of this host may help to found the database. */
  readonly mayFound: boolean;
}

/** The first of a new host's folders that is on the system disk, and the first that has files of others. */
type Flaws = Readonly<Partial<Record<'unmounted' | 'filled', string | undefined>>>;

/** What the first host of a new cluster seals with the secrets. */
const foundingSchema = z.object({
  line: z.string(),
  /** Whether none of its folders was on its system disk. */
  hadMounts: z.boolean(),
});

/** @throws UsageError if the line lacks a part of the store, or has folders of this host that can't join */
export async function seatOfMember(
  claimed: ClaimedDisks,
  start: Start & { readonly sealed: Secrets },
): Promise<Seat> {
  const { settings, hosts, own, sealed: secrets } = start;
  const saved = await readHostListFile(claimed.disks);
  const hostList = saved?.hostList ?? sealedHostList(secrets.files, start);
  if (hostList === undefined) return seatOfMachine(claimed, start);
  // A host may restart before its turn has come to get the longer line.
  const [unnamed] = lacking(hostList, hosts);
  if (saved?.line !== lineText(hosts)) requireWhole(hostList, hosts);
  const entry = entryOf(hostList, own.host);
  const positions = (entry?.disks ?? [])
    .filter(({ node, state }) => state !== 'removed' || !claimed.entries.some(({ id }) => id === node))
    .map(({ node }) => node);
  const roster = rosterOf(claimed, positions);
  const { joining, notes } = await planGrowth(roster, settings);
  return {
    ...{ secrets, hostList, saved, joining, disks: roster.disks, lock: claimed.lock },
    ...{ isFounding: false, mayFound: false, besideMinio: false },
    hasGrown: roster.hasGrown,
    isConverted: claimed.files.some((file) => file.isConverted),
    lines: [
      ...(unnamed === undefined
        ? []
        : [
            `warning: the store has grown by ${unnamed}, which this line lacks; add it before the next start`,
          ]),
      ...roster.notes,
      ...notes,
    ],
  };
}

/** Nothing binds the machine to its name until it admits a host, so it can get another line, or its folders again. */
async function seatOfMachine({ lock }: ClaimedDisks, { settings, own, say, mayJoin }: Start): Promise<Seat> {
  await lock.release();
  const machine = await prepareMachine(settings, { paths: own.disks, say, mayJoin, takesHosts: true });
  const { plan } = machine;
  try {
    if (plan === undefined)
      throw new UsageError('this store is still in one folder; name that folder without http://HOST');
    const present = machine.disks.filter(({ member }) => member !== undefined);
    const hadMounts = (await onSystemDisk(present)) === undefined;
    const hostList = machineHostList({ ...machine, plan }, { own, hadMounts });
    // A release before 0.18 would run these disks as the whole store.
    return { ...machine, hostList, hasGrown: true, mayFound: false };
  } catch (error) {
    await machine.lock.release();
    throw error;
  }
}

/**
 * Returns the hosts of the store whose secrets another host has given, and whether this one may start.
 * @throws UsageError if this host's folders aren't mounted, or are in use
 */
export function hostListOfAnswer(
  { secrets = '{}', hostList: told, isNew }: Outcome,
  start: Start & { readonly flaws: Flaws },
): { readonly hostList: HostList; readonly isAdmitted: boolean } {
  const hostList = told ?? sealedHostList(parseSecretFiles(secrets), start);
  if (hostList === undefined)
    throw new UsageError(
      'the hosts have the secrets of a store, but none has its disks; check the folders in the line, and their mounts',
      { kind: 'unavailable' },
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

/** For a host with empty disks: of a new cluster, in the place of a lost host, or as a further one. */
export async function seatOfNewcomer(
  { disks: found, lock }: ClaimedDisks,
  start: Start & { readonly sealed: Secrets | undefined; readonly met: Outcome; readonly flaws: Flaws },
): Promise<Seat> {
  const { settings, root, hosts, own, met } = start;
  const secrets =
    start.sealed ??
    (await sealFor(
      met.secrets === undefined ? await foundingFiles(hosts, found) : parseSecretFiles(met.secrets),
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
    ...{ besideMinio: false, isConverted: false, hasGrown: hostList.version > 0 },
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

function foundingOf(files: SecretFiles): z.output<typeof foundingSchema> | undefined {
  const text = files[clusterFileName];
  return text === undefined ? undefined : foundingSchema.parse(JSON.parse(text));
}

/** Returns the hosts with which the store was made, or undefined if it was made on one machine. */
function sealedHostList(files: SecretFiles, { hosts, settings }: Start): HostList | undefined {
  const founding = foundingOf(files);
  if (founding === undefined) return undefined;
  const first = founding.line === lineText(hosts) ? hosts : parseLineText(founding.line);
  return foundedHostList(first, { settings, hadMounts: founding.hadMounts });
}

async function foundingFiles(hosts: readonly Host[], disks: readonly Disk[]): Promise<SecretFiles> {
  const founding = { line: lineText(hosts), hadMounts: (await onSystemDisk(disks)) === undefined };
  return { ...(await makeSecretFiles()), [clusterFileName]: JSON.stringify(founding) };
}

export async function flawsOf(disks: readonly Disk[], { allowsSystemDisk }: VolumeSettings): Promise<Flaws> {
  const names = await Promise.all(disks.map(({ path }) => inTime(path, readdir(path))));
  return {
    unmounted: allowsSystemDisk ? undefined : (await onSystemDisk(disks))?.path,
    filled: disks.find((_, at) => names[at]?.some((name) => name !== ownFolder && name !== 'lost+found'))
      ?.path,
  };
}

async function onSystemDisk(disks: readonly Disk[]): Promise<Disk | undefined> {
  for (const disk of disks) if (await inTime(disk.path, isOnSystemDisk(disk.folder))) return disk;
  return undefined;
}
