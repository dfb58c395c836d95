import { nameWithType } from '../../../backend/notifications/minio_rules.ts';
import { formatAddress } from '../../../base/http/address.ts';
import { examine, type Examination } from '../../cluster/examination.ts';
import type { AdminOptions } from '../../options.ts';
import { drivesOf, type Drive } from './drives.ts';
import { unlessAway } from './unless_away.ts';
import { dataUsage } from './usage.ts';

const usageMs = 3000;

/** mc computes the usable space from the places of drives in sets, so they are dealt into sets as wide as a stripe. */
interface Layout {
  readonly data: number;
  readonly parity: number;
  readonly sets: number;
  readonly drives: readonly Drive[];
}

/**
 * Returns the answer to `info`. A server is a host with data.
 * @param asked HOST:PORT as the client has named this gateway
 */
export async function serverInfo(options: AdminOptions, asked: string): Promise<object> {
  const [examination, usage, version] = await Promise.all([
    examine(options.view),
    usageFields(options),
    options.maintenance?.version(),
  ]);
  const { health, directories } = examination;
  const layout = layoutOf(options, examination);
  const { data, parity, drives } = layout;
  const databases = directories.flatMap(({ role, id, host }) => {
    const replica = role === 'db' ? health.replication?.find((one) => one.id === id) : undefined;
    return replica === undefined ? [] : { host, up: replica.up };
  });
  const hosts = [...new Set([...drives, ...databases].map(({ host }) => host))];
  const port = options.console?.s3Listener.port;
  // `mc ping -a` connects to these, and the client may know a single host by another name than the config does.
  const endpointOf = (host: string): string =>
    hosts.length === 1 || port === undefined ? asked : formatAddress({ host, port });
  const stateOf = (host: string): string => {
    const answers =
      drives.some((one) => one.host === host && one.state === 'ok') ||
      databases.some((one) => one.host === host && one.up);
    if (!answers) return 'offline';
    return health.status === 'ok' ? 'online' : 'unavailable';
  };
  const network = Object.fromEntries(hosts.map((host) => [endpointOf(host), stateOf(host)]));
  const online = drives.filter(({ state }) => state === 'ok').length;
  const described = describeDrives(layout);
  const servers = hosts.map((host) => {
    const recorded = directories.find((one) => one.host === host && one.startedMs !== undefined);
    const state = stateOf(host);
    const uptimeMs = recorded?.startedMs === undefined ? undefined : Date.now() - recorded.startedMs;
    const isThisProcess = options.backend.type === 'filesystem';
    return {
      state,
      endpoint: endpointOf(host),
      uptime: state === 'offline' ? 0 : Math.floor(isThisProcess ? process.uptime() : (uptimeMs ?? 0) / 1000),
      version: isThisProcess ? version : recorded?.version,
      network,
      drives: described.filter((_, at) => drives[at]?.host === host),
      poolNumber: 1,
      poolNumbers: [1],
    };
  });
  const region = options.region === 'us-east-1' ? undefined : options.region;
  return {
    mode: health.status === 'ok' ? 'online' : 'offline',
    deploymentID: options.view.clusterId,
    region,
    sqsARN: targetArns(options, region),
    ...usage,
    backend: {
      backendType: 'Erasure',
      onlineDisks: online,
      offlineDisks: drives.length - online,
      standardSCParity: parity,
      totalSets: [layout.sets],
      totalDrivesPerSet: [data + parity],
    },
    servers,
  };
}

/** Returns the ARNs for `mc event add`. A target whose name got its type, because another had that name, has MinIO's name again. */
function targetArns({ eventTargets }: AdminOptions, region = ''): string[] | undefined {
  const targets = eventTargets?.() ?? [];
  if (targets.length === 0) return undefined;
  return targets.map(({ name, type }) => {
    const namesake = targets.find(
      (one) => one.type !== type && nameWithType({ name: one.name, type }) === name,
    );
    return `arn:minio:sqs:${region}:${namesake?.name ?? name}:${type}`;
  });
}

/** Returns the answer to `storageinfo`. */
export async function storageInfo(options: AdminOptions): Promise<object> {
  const layout = layoutOf(options, await examine(options.view));
  const { data, parity, sets } = layout;
  return {
    Disks: describeDrives(layout),
    Backend: {
      // The number of the type `Erasure`.
      Type: 2,
      StandardSCData: [data],
      StandardSCParity: parity,
      TotalSets: [sets],
      DrivesPerSet: [data + parity],
    },
  };
}

function layoutOf({ maintenance }: AdminOptions, examination: Examination): Layout {
  const code = maintenance?.cluster?.code;
  const { data, parity } = code ?? { data: 1, parity: 0 };
  const drives = drivesOf(examination, code !== undefined);
  return { data, parity, drives, sets: Math.ceil(drives.length / (data + parity)) };
}

function describeDrives({ data, parity, drives }: Layout): object[] {
  const hasSeveralHosts = drives.some(({ host }) => host !== drives[0]?.host);
  return drives.map(({ host, path, state, sizeBytes, freeBytes }, at) => ({
    endpoint: hasSeveralHosts ? `${host}:${path}` : path,
    path,
    state,
    totalspace: sizeBytes,
    usedspace: Math.max(0, sizeBytes - freeBytes),
    availspace: freeBytes,
    pool_index: 0,
    set_index: Math.floor(at / (data + parity)),
    disk_index: at % (data + parity),
  }));
}

/** The state of the drives matters most while the database is away, so then only these fields say that it is. */
async function usageFields(options: AdminOptions): Promise<object> {
  const usage = await unlessAway(dataUsage(options), usageMs);
  if (usage === undefined) {
    const unknown = { error: 'the metadata database does not answer' };
    return { buckets: unknown, objects: unknown, versions: unknown, usage: unknown };
  }
  return {
    buckets: { count: usage.bucketsCount },
    objects: { count: usage.objectsCount },
    versions: { count: usage.versionsCount },
    usage: { size: usage.objectsTotalSize },
  };
}
