/** Prepares this machine as one host of a cluster. */
import { join } from 'node:path';
import { codeText } from '../../../backend/distributed/erasure/codec.ts';
import { isThere } from '../../../base/files/is_there.ts';
import { counted } from '../../../base/text/counted.ts';
import { withDiskEntries } from '../../../server/config/disks_file.ts';
import { saveDiskEntries } from '../../../server/disks/save_entries.ts';
import { inTime } from '../../../server/disks/state_copies.ts';
import { exitCodes, UsageError } from '../../../server/errors.ts';
import { argon2Needed, hasArgon2 } from '../../../server/recovery_file/slots.ts';
import { LINEAGE_FILE } from '../../../shards/lineage_file.ts';
import { markMembers } from '../../plan/create.ts';
import { foldersOnDisk, ownMembers } from '../../plan/store_plan.ts';
import { awaitDisks } from '../late_disks.ts';
import { refuseRunningMinio } from '../minio_check.ts';
import type { PreparedStore } from '../prepared_store.ts';
import { requireReadable, openSecrets } from '../secrets.ts';
import { surveyDisks, type Disk } from '../survey.ts';
import type { HostVolume } from '../volumes.ts';
import { answerHosts, askHost, memberOf, type Member, type Standing } from './exchange.ts';
import { foundingOf } from './founding.ts';
import { HostClaim } from './host_claim.ts';
import { entryOf, hasJoined } from './host_list.ts';
import { saveHostListFile } from './host_list_file.ts';
import { HostListKeeper } from './host_list_keeper.ts';
import { addedReplicas, chooseCluster, codeOfLine, describeCluster, layoutOf } from './layout.ts';
import { hostsOfLine, lineText, portsOf } from './line.ts';
import { awaitNewHosts, FoundingRefusedError, lineTerm, sparing, type Ask, type Meeting } from './meeting.ts';
import { seatOfMember } from './member_seat.ts';
import { FoundersCheck, meetBesideMinio, minioReads } from './minio_founding.ts';
import { flawsOf, hostListOfAnswer, seatOfNewcomer } from './newcomer_seat.ts';
import { findOwnHost } from './own_host.ts';
import type { Seat, Start } from './seat.ts';
import { limitMs } from './waiting.ts';

/** @throws UsageError */
export async function prepareHost(
  settings: Start['settings'],
  { volumes, say, mayJoin }: Pick<Start, 'say' | 'mayJoin'> & { readonly volumes: readonly HostVolume[] },
): Promise<PreparedStore> {
  const { address, passwords } = settings;
  const hosts = hostsOfLine(volumes, address.port);
  const code = codeOfLine(hosts, settings);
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
    const { allowsSystemDisk } = settings;
    const unmounted = await awaitDisks(own.disks, { say, waits: mayJoin, allowsSystemDisk });
    const found = await surveyDisks(own.disks, unmounted);
    const count = found.find(({ file }) => file !== undefined)?.file?.disks ?? own.disks.length;
    const claim = await HostClaim.open(own.disks, { count, unmounted });
    return await joinCluster(claim, { settings, root, hosts, code, own, mayJoin, limitMs, say }).catch(
      async (error: unknown) => {
        await claim.release({ leavesNothing: error instanceof FoundingRefusedError });
        throw error;
      },
    );
  } finally {
    process.off('SIGTERM', stop).off('SIGINT', stop);
  }
}

async function joinCluster(claim: HostClaim, start: Start): Promise<PreparedStore> {
  const { found } = claim;
  const { files, isFounding } = found;
  const { settings, hosts, own } = start;
  if (isFounding && !start.mayJoin)
    throw new UsageError(
      `${own.host} has no disk of the cluster; name it with -without on the other hosts, and start it afterwards`,
    );
  const hasMinio = isFounding && found.besideMinio;
  if (hasMinio) await refuseRunningMinio(own.disks);
  if (files.length === 0) requireReadable(settings.passwords);
  const sealed = files.length === 0 ? undefined : await openSecrets(files, settings.passwords);
  let seat =
    isFounding || sealed === undefined
      ? undefined
      : await seatOfMember(await claim.take(), { ...start, sealed });
  // Secrets are offered only once they are on the disks: after a crash, the first host must not make others.
  let offered = sealed && JSON.stringify(sealed.files);
  let isStoring = false;
  let keeper: HostListKeeper | undefined = undefined;
  const flaws = isFounding ? await flawsOf(found.disks, settings) : {};
  const fitness = { isMounted: flaws.unmounted === undefined, isEmpty: flaws.filled === undefined, hasMinio };
  const check = new FoundersCheck(start);
  const reads = sealed === undefined ? minioReads(own.disks) : undefined;
  const standing = async (asking: string): Promise<Standing> => {
    if (isStoring) return { disks: 'storing' };
    const hostList = keeper?.hostList ?? seat?.hostList;
    // A store that began as one folder may have no shards yet.
    const disks = seat?.hasGrown === true ? 'used' : await useOf(found.disks);
    const obstacle = keeper?.obstacles.get(asking);
    return { disks, secrets: offered, hostList, ...fitness, obstacle, ...check.standingFor(asking) };
  };
  const exchange = await openExchange(start, {
    standing,
    hasStore: () => seat !== undefined,
    reads: () => (isStoring || seat !== undefined ? undefined : reads),
  });
  try {
    if (seat === undefined) {
      const meeting: Meeting = {
        ...{ ...start, own: await standing(own.host), self: own.host, ask: exchange.ask },
        hosts: hosts.map(({ host }) => host),
        isAdmitted: (outcome) => hostListOfAnswer(outcome, { ...start, flaws }).isAdmitted,
        requireFit: () => chooseCluster(hosts, settings),
      };
      const { met, minio } = await meetBesideMinio(meeting, (withMinio) =>
        check.run(exchange.member, withMinio),
      );
      // A host that is refused leaves MinIO's disks as they are.
      if (met.secrets !== undefined) hostListOfAnswer(met, { ...start, flaws });
      isStoring = true;
      seat = await seatOfNewcomer(await claim.take(), { ...start, sealed, met, flaws, minio });
    } else if (seat.saved === undefined && seat.hostList.hosts.length === 1) {
      const others = hosts.flatMap(({ host }) => (host === own.host ? [] : host));
      const { ask } = exchange;
      await awaitNewHosts(others, { ...start, ask, secrets: offered ?? '', hostList: seat.hostList });
    }
  } catch (error) {
    exchange.close();
    await seat?.lock.release();
    throw error;
  }
  const { hostList, saved, mayFound, ...store } = seat;
  const secrets = JSON.stringify(store.secrets.files);
  keeper = new HostListKeeper({ own, line: hosts, hostList, saved, secrets, ask: exchange.ask });
  const entry = entryOf(hostList, own.host);
  return {
    ...store,
    ...layoutOf(hostList, {
      ...start,
      ...store,
      entries: found.entries,
      driver: foundingOf(store.secrets.files)?.driver,
    }),
    count: hostList.count,
    line: own.disks,
    minioHostDisks: hostList.minioDisks,
    leavesBuckets: foundingOf(store.secrets.files)?.besideMinio?.lostHosts.includes(own.host) === true,
    flags: [`--node-host=${own.host}`],
    lines: [describeHost(seat, start), ...store.lines],
    keeper,
    mark: async (config) => {
      offered = secrets;
      isStoring = false;
      const added = entry === undefined ? [] : addedReplicas(entry, { own, disks: store.disks });
      const { nodes, db } = withDiskEntries(config, added);
      const members = { nodes: ownMembers(nodes, own.host), db: ownMembers(db, own.host) };
      await markMembers(members, { config, clusterId: store.secrets.clusterId, mayFound });
      if (added.length > 0) await saveDiskEntries(config, added);
      if (hostList.version > 0) await saveHostListFile(config, { line: lineText(hosts), hostList });
    },
  };
}

/** Answers the other hosts from now on, and returns how to ask them. */
async function openExchange(
  { settings, root, hosts, code, own, say }: Start,
  answers: Pick<Parameters<typeof answerHosts>[1], 'standing' | 'hasStore' | 'reads'>,
): Promise<{ readonly member: Member; readonly ask: Ask; close(): void }> {
  const terms = {
    [lineTerm]: lineText(hosts),
    region: settings.region ?? '',
    'standard storage class': codeText(code),
    'encryption key': settings.masterKey?.key ?? '',
  };
  const member = {
    ...(await memberOf({ host: own.host, hosts: hosts.map(({ host }) => host), terms, ...root })),
    isPrivateOnly: settings.passwords.isWellKnown && !settings.passwords.allowsWellKnown.inPublic,
  };
  const server = await answerHosts(member, { ...answers, bind: own.bind, port: portsOf(own).exchange, say });
  const ask = sparing((name) =>
    askHost(member, { host: name, port: portsOf(hosts.find(({ host }) => host === name) ?? own).exchange }),
  );
  return { member, ask, close: () => server.close() };
}

function describeHost({ hostList, hasGrown, joining }: Seat, { hosts, own, settings }: Start): string {
  const absent = hosts.filter(({ host }) => host !== own.host && !hasJoined(entryOf(hostList, host)));
  const isAsFounded = hostList.count === hosts.flatMap(({ disks }) => disks).length && joining.length === 0;
  if (isAsFounded && !hasGrown && absent.length === 0)
    return `this is ${own.host}, one of ${describeCluster(chooseCluster(hosts, settings, hostList.code))}`;
  const names = absent.map(({ host }) => host).join(', ');
  return `this is ${own.host}, one of ${counted(hosts.length, 'host')}${names === '' ? '' : `; the store takes ${names} as soon as the same line runs there`}`;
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
