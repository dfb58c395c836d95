/** Checks MinIO's disks before a new store is made beside them. Nothing here writes to them. */
import type { CodeShape } from '../../backend/distributed/erasure/codec.ts';
import { runningMinio } from '../../backend/migration/disks/activity.ts';
import { MinioDisksError, unreadableReasons } from '../../backend/minio_disks/errors.ts';
import type { HostPath, SendToHost } from '../../backend/minio_disks/host_calls.ts';
import { MinioDisks } from '../../backend/minio_disks/minio_disks.ts';
import type { BucketSurvey, Unreadable } from '../../backend/minio_disks/survey.ts';
import { RemoteError } from '../../backend/remotes/remote.ts';
import { readableBytes } from '../../base/text/byte_sizes.ts';
import { counted } from '../../base/text/counted.ts';
import { messageOf } from '../../base/text/error_causes.ts';
import { visibleText } from '../../base/text/visible_text.ts';
import {
  carriedProtections,
  lostProtections,
  storedParity,
  storedVariables,
} from '../../iam/minio/stored_config.ts';
import { readStoredUsers } from '../../iam/minio/stored_users.ts';
import { UsageError } from '../../server/errors.ts';
import type { Hardware } from '../plan/cluster_choice.ts';
import type { Reporter } from '../reporter.ts';
import { chooseBesideMinio } from './minio_parity.ts';
import { measureRoom, MoveRoom, type DiskRoom, type RoomQuestion } from './minio_room.ts';
import type { VolumeSettings } from './settings.ts';

const progressMs = 10_000;

interface NewStore {
  /** The folders of this host. */
  readonly paths: readonly string[];
  /** The code by the line and the variables. */
  readonly code: CodeShape;
  readonly cluster?: {
    readonly hardware: Hardware;
    /** The folders of the other hosts. */
    readonly others: readonly HostPath[];
    /** Whether a host has none of MinIO's disks. */
    readonly hasLostHost: boolean;
    readonly send: SendToHost;
    /** Has each other host run `measureRoom`. */
    readonly measure: (question: RoomQuestion) => Promise<DiskRoom[][]>;
  };
}

/** What a new store takes from MinIO. */
export interface MinioFindings {
  readonly code: CodeShape;
  /** MinIO's stored settings, as the variables that would set them. */
  readonly variables: Readonly<Record<string, string>>;
}

/** @throws UsageError if a MinIO runs on one of these folders of this host */
export async function refuseRunningMinio(paths: readonly string[]): Promise<void> {
  const running = await runningMinio(paths);
  if (running !== undefined)
    throw refusal(`MinIO is running on these disks, as process ${running}; stop it first`);
}

/**
 * For folders that hold a MinIO, and no store of s3d yet.
 * @throws UsageError
 */
export async function checkMinioDisks(
  settings: VolumeSettings,
  { paths, code: ofLine, cluster }: NewStore,
  say: Reporter['note'],
): Promise<MinioFindings> {
  const { masterKey, accepts } = settings;
  await refuseRunningMinio(paths);
  const names = [...paths, ...(cluster?.others ?? [])];
  try {
    const kmsKey = masterKey && `${masterKey.id}:${masterKey.key}`;
    const disks = await MinioDisks.open(names, { kmsKey, send: cluster?.send });
    say("found MinIO's disks; checking what they hold");
    const total = disks.paths.length + disks.missingDisks;
    if (names.length < total && !accepts.missingDisks)
      throw refusal(
        `MinIO has ${total} disks, but the line names only ${names.length}`,
        'name them all, with an empty folder in place of a dead one, or set S3D_ACCEPT_MISSING_DISKS=on',
      );
    // The store would lie in their mount points too. It outlives only one disk or host being covered by a later mount.
    const mayMiss = cluster?.hasLostHost === true ? cluster.hardware.disks.length : 1;
    if (Math.min(disks.missingDisks, disks.unused.length) > mayMiss && !accepts.missingDisks)
      throw refusal(
        `${disks.missingDisks} of MinIO's disks are missing:`,
        ...disks.unused.map((line) => `  ${line}`),
        'mount them first, because later they would hide what s3d has written into these folders',
        'if the folders are new disks, set S3D_ACCEPT_MISSING_DISKS=on',
      );
    for (const line of disks.unused) say(`warning: ${line}, so it counts as a missing disk`);
    const { buckets, unreadable, parities, bytesBySet } = await surveyAloud(disks, say);
    const sum = (field: 'versions' | 'bytes'): number => buckets.reduce((all, one) => all + one[field], 0);
    say(
      `MinIO has ${counted(buckets.length, 'bucket')} with ${counted(sum('versions'), 'version')} and ${readableBytes(sum('bytes'))}`,
    );
    const losses = [...unreadable.flatMap(lossLines), ...(await lostUsers(disks))];
    if (losses.length > 0 && !accepts.unreadable)
      throw refusal(
        "not all on MinIO's disks can be read:",
        ...losses,
        'to start without these, set S3D_ACCEPT_UNREADABLE=on',
      );
    for (const line of losses) say(`warning: not moved in: ${line}`);
    const { variables, configured } = await keptSettings(disks, accepts);

    const question = { bytesBySet: Object.fromEntries(bytesBySet), isOneFolder: names.length === 1 };
    const roomsByHost = [await measureRoom(paths, question), ...((await cluster?.measure(question)) ?? [])];
    const room = new MoveRoom(buckets, { rooms: roomsByHost.flat(), disks: names.length });
    const tooFull = room.obstacle();
    if (tooFull !== undefined) throw refusal(tooFull, 'add space, or delete objects with MinIO');
    const sets = Array.from(disks.setSizes, ([id, size]) => {
      const onHosts = roomsByHost.map((rooms) => rooms.filter(({ set }) => set === id).length);
      return { disks: size, perHost: cluster === undefined ? 1 : Math.max(1, ...onHosts) };
    });
    const { code, lines } = chooseBesideMinio(settings, {
      ...{ code: ofLine, disks: names.length, hardware: cluster?.hardware },
      ...{ room, configured, parities, sets },
    });
    for (const line of lines) say(line);
    for (const line of room.warnings(code)) say(`warning: ${line}`);
    return { code, variables };
  } catch (error) {
    if (!(error instanceof MinioDisksError || error instanceof RemoteError)) throw error;
    const kind = error instanceof RemoteError && error.isTransient ? 'unavailable' : 'config';
    throw new UsageError(visibleText(error.message), { cause: error, kind });
  }
}

async function keptSettings(
  disks: MinioDisks,
  accepts: VolumeSettings['accepts'],
): Promise<Pick<MinioFindings, 'variables'> & { readonly configured: number | undefined }> {
  const objects = { read: (key: string) => disks.readSystemObject(key) };
  try {
    const lost = await lostProtections(objects, carriedProtections);
    if (lost.length > 0 && !accepts.lostSettings)
      throw refusal(
        ...lost,
        'the store may be less safe without these; to start anyway, set S3D_ACCEPT_LOST_SETTINGS=on',
      );
    return { variables: await storedVariables(objects), configured: await storedParity(objects) };
  } catch (error) {
    if (!(error instanceof RemoteError) || error.isTransient) throw error;
    // The move reports a config that can't be read.
    if (accepts.unreadable) return { variables: {}, configured: undefined };
    throw refusal(
      `MinIO's config can't be read: ${error.message}`,
      'to start without it, set S3D_ACCEPT_UNREADABLE=on',
    );
  }
}

async function surveyAloud(disks: MinioDisks, say: Reporter['note']): ReturnType<MinioDisks['survey']> {
  let current: BucketSurvey | undefined;
  const timer = setInterval(() => {
    if (current !== undefined)
      say(`checking bucket ${current.name}: ${counted(current.versions, 'version')} so far`);
  }, progressMs);
  try {
    return await disks.survey({ onBucket: (counts) => (current = counts) });
  } finally {
    clearInterval(timer);
  }
}

function lossLines({ reason, count, examples }: Unreadable): string[] {
  return [
    `${counted(count, 'version')} ${count === 1 ? 'is' : 'are'} ${unreadableReasons[reason]}`,
    ...examples.map(({ bucket, key, message }) => `  ${JSON.stringify(`${bucket}/${key}`)}: ${message}`),
    ...(count > examples.length ? [`  and ${count - examples.length} more`] : []),
  ];
}

/** The start imports the users only once, so a missing key must show before that. */
async function lostUsers(disks: MinioDisks): Promise<string[]> {
  try {
    await readStoredUsers({
      list: (prefix) => disks.listSystemObjects(prefix),
      read: (key) => disks.readSystemObject(key),
    });
    return [];
  } catch (error) {
    if (error instanceof RemoteError && error.isTransient) throw error;
    return [`all users, groups and policies: ${messageOf(error)}`];
  }
}

function refusal(...lines: readonly string[]): UsageError {
  return new UsageError([...lines.map(visibleText), 'nothing was changed'].join('\n'));
}
