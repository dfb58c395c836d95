/** Finds the place of a host whose disks have a store: as a member, or as a machine that becomes a host. */
import { UsageError } from '../../../server/errors.ts';
import { planGrowth } from '../growth.ts';
import { prepareMachine } from '../machine.ts';
import { rosterOf } from '../roster.ts';
import type { Secrets } from '../secrets.ts';
import type { ClaimedDisks } from '../store.ts';
import { onSystemDisk, sealedHostList, withMinioDisks } from './founding.ts';
import { entryOf, lacking, requireWhole } from './host_list.ts';
import { readHostListFile } from './host_list_file.ts';
import { machineHostList } from './layout.ts';
import { lineText } from './line.ts';
import type { Seat, Start } from './seat.ts';

/** @throws UsageError if the line lacks a part of the store, or has folders of this host that can't join */
export async function seatOfMember(
  claimed: ClaimedDisks,
  start: Start & { readonly sealed: Secrets },
): Promise<Seat> {
  const { settings, hosts, own, sealed: secrets } = start;
  const saved = await readHostListFile(claimed.disks);
  const hostList =
    saved === undefined
      ? sealedHostList(secrets.files, start)
      : withMinioDisks(saved.hostList, secrets.files);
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
    ...{ isFounding: false, mayFound: false, besideMinio: hostList.minioDisks !== undefined },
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
