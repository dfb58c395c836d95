/** Moves in from real disks that have no room for a copy of MinIO's one bucket, under clients and faults. It needs root. */
import assert from 'node:assert/strict';
import { copyFile, readdir, readFile, statfs } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { z } from 'zod';
import { reserveOf } from '../../../backend/filesystem/disk_space.ts';
import { RESERVE_BYTES } from '../../../shards/store/shard_store.ts';
import type { Random } from '../../sim/random.ts';
import { FaultyServer } from './faulty_server.ts';
import { fillOneBucket } from './fill.ts';
import { FreeingFaults, type FaultCounts } from './freeing_faults.ts';
import { MinioOnDisks } from './minio_on_disks.ts';
import { checkContents, checkListings, historiesOf, type Folder } from './model.ts';
import { ageDisks, ServerOnDisks } from './server_on_disks.ts';
import { downloadSlowly } from './slow_download.ts';
import { takeStep } from './workload.ts';

const clients = 3;
/** Clients work in bursts. Beside clients that never rest, the move would get only a sixth of the time. */
const burst = { periodMs: 12_000, workMs: 3000, stepPauseMs: 50 };
const settleMs = 1_800_000;
const mebibyte = 1024 ** 2;
/** What a new store takes on each disk. */
const metadataBytes = 4 * mebibyte;

const healthAnswer = z.object({
  findings: z.array(z.object({ severity: z.string(), problem: z.string() })).optional(),
});
const isAboutFullness = /^the disk of '[^']+' is nearly full/;

export interface FullDisks {
  readonly disks: number;
  readonly diskBytes: number;
  /** With this, MinIO writes only `bucketBytes`, and a file on each disk leaves room for `roomBytes` of copies. Otherwise it fills 90%. */
  readonly ballast?: { readonly bucketBytes: number; readonly roomBytes: number };
  /** `[gc] delay`. With a short one, s3d deletes the rest of MinIO's files by itself. Without it, `free -all` does. */
  readonly gcDelay?: string;
  /** Number of the kills and power cuts among the batches of keys. One more cut meets the end. */
  readonly faults: number;
  readonly random: Random;
  readonly say: (line: string) => void;
}

export interface FullMove extends FaultCounts {
  readonly steps: number;
  /** Downloads that began before MinIO's files of their object were deleted, and ended after that. */
  readonly outlastingDownloads: number;
}

/** @throws Error at the first wrong answer, if the move doesn't end, or if it leaves anything behind */
export async function moveFromFullDisks(options: FullDisks): Promise<FullMove> {
  const { disks, diskBytes, say } = options;
  await using minio = await MinioOnDisks.start({ disks, diskBytes });
  const original = await fillDisks(minio, options);
  await using s3d = await ServerOnDisks.on(minio.paths);
  await s3d.start();
  say('s3d has started');
  if (options.gcDelay !== undefined) {
    const { code, text } = await s3d.admin('config', 'set', `gc.delay=${options.gcDelay}`);
    assert.equal(code, 0, text);
  }
  const folders = structuredClone(original);
  try {
    const move = await moveUnderFaults(s3d, { ...options, minio, folders });
    say("MinIO's files are gone");
    await checkListings(s3d.client, folders);
    await checkContents(s3d.client, folders);
    say(`s3d serves ${amountOf(folders)} as expected`);
    await awaitHealth(s3d);
    say(`health passes; the disks are ${await fullness(minio.paths)} full`);
    return move;
  } catch (cause) {
    throw new Error(`the move has failed\n${await diagnosis(s3d, minio.paths)}`, { cause });
  }
}

/** Returns what MinIO has served before it was stopped. */
export async function fillDisks(
  minio: Pick<MinioOnDisks, 'mounts' | 'paths' | 'client' | 'stop'>,
  { disks, ballast, random, say }: Omit<FullDisks, 'faults' | 'diskBytes'>,
): Promise<Folder[]> {
  const disk = minio.mounts[0]!;
  const { blocks, bsize } = await statfs(disk.path);
  const [sizeBytes, dataDisks] = [blocks * bsize, Math.ceil(disks / 2)];
  const leftBytes =
    ballast === undefined ? 0.1 * sizeBytes : (await disk.freeBytes()) - ballast.bucketBytes / dataDisks;
  const original = await fillOneBucket(minio.client, {
    missingBytes: async () => ((await disk.freeBytes()) - leftBytes) * dataDisks,
    largeKeys: ballast === undefined ? 6 : 3,
    random,
  });
  say(`MinIO has ${amountOf(original)}`);
  await checkContents(minio.client, original);
  await minio.stop();
  await ageDisks(minio.paths);
  if (ballast !== undefined) {
    const floorBytes = disks === 1 ? reserveOf({ sizeBytes, freeBytes: 0 }) : RESERVE_BYTES;
    const freeBytes = floorBytes + sizeBytes / 100 + metadataBytes + ballast.roomBytes / dataDisks;
    for (const one of minio.mounts) await one.fill(Math.ceil(freeBytes));
  }
  // A MinIO that was stopped an hour ago has nothing left in the cache that a power cut could take.
  for (const one of minio.mounts) await one.sync();
  say(`MinIO has served all of it, and is stopped; the disks are ${await fullness(minio.paths)} full`);
  return original;
}

async function moveUnderFaults(
  s3d: ServerOnDisks,
  {
    minio,
    folders,
    random,
    say,
    ...options
  }: FullDisks & { minio: MinioOnDisks; folders: readonly Folder[] },
): Promise<FullMove> {
  const ended = new AbortController();
  const { signal } = ended;
  const server = new FaultyServer(s3d, minio.mounts);
  const ports = { s3d, server, disks: minio.mounts, original: folders, random: random.fork(), signal, say };
  const faults = new FreeingFaults(ports);
  // Half of the folders stay as MinIO had them, however long the clients work.
  const unchanged = folders.filter((_, at) => at % 2 === 0);
  let steps = 0;
  let outlastingDownloads = 0;

  const use = async (client: number, choices: Random): Promise<void> => {
    const own = folders.filter((_, at) => at % clients === client);
    for (; !signal.aborted; steps++) {
      const folder = choices.pick(own);
      await takeStep(server, {
        folder,
        random: choices,
        onlyReads: unchanged.includes(folder),
        isMinioDialect: true,
      });
      await sleep(clientPauseMs());
    }
  };
  const download = async (): Promise<void> => {
    outlastingDownloads = await downloadSlowly(server, { folders: unchanged, disk: faults.kept[0], signal });
  };
  const operate = async (): Promise<void> => {
    let areFaultsOver = false;
    const finish = async (): Promise<void> => {
      await server.read(() => s3d.migrate('free', '-as-copied', '-yes'));
      await server.read(() => s3d.migrate('finish', '-wait'));
      assert.ok(areFaultsOver, 'the move has ended before all faults have met it');
      say('the move is finished');
      if (options.gcDelay !== undefined) return;
      // It refuses while the new disk lacks shards.
      await awaitHealth(s3d);
      await server.read(() => s3d.migrate('free', '-all', '-yes'));
    };
    const hit = async (): Promise<void> => {
      await faults.hitBatches(options.faults);
      areFaultsOver = true;
      await faults.hitEnd();
    };
    await Promise.all([hit(), finish()]);
    await eventually(() => checkOnlyStoreIsLeft(minio.paths));
    ended.abort();
  };

  const users = Array.from({ length: clients }, (_, client) => use(client, random.fork()));
  await Promise.all([operate(), download(), ...users]).finally(() => ended.abort());
  return { ...faults.counts, steps, outlastingDownloads };
}

/** Returns how long a client waits before its next step. */
export function clientPauseMs(): number {
  const passedMs = performance.now() % burst.periodMs;
  return passedMs < burst.workMs ? burst.stepPauseMs : burst.periodMs - passedMs;
}

export async function checkOnlyStoreIsLeft(paths: readonly string[]): Promise<void> {
  for (const path of paths) {
    const names = (await readdir(path)).filter((name) => !['lost+found', 'ballast-of-test'].includes(name));
    assert.deepEqual(names, ['.s3d.sys'], `${path} has ${names.join(', ')}`);
  }
}

/** Waits until `health` has no finding but that the disks are nearly full. */
function awaitHealth(s3d: ServerOnDisks): Promise<void> {
  return eventually(async () => {
    const { text } = await s3d.admin('health', '-json');
    const { findings } = healthAnswer.parse(JSON.parse(text.startsWith('{') ? text : '{}'));
    const others = findings?.filter(
      ({ severity, problem }) => severity !== 'note' && !isAboutFullness.test(problem),
    );
    assert.deepEqual(others, [], text);
  });
}

/** Repeats a check until none of its assertions fails. */
export async function eventually(check: () => Promise<unknown>, intervalMs = 1000): Promise<void> {
  for (const endMs = performance.now() + settleMs; ;) {
    try {
      await check();
      return;
    } catch (error) {
      if (!(error instanceof assert.AssertionError) || performance.now() > endMs) throw error;
    }
    await sleep(intervalMs);
  }
}

export function amountOf(folders: readonly Folder[]): string {
  const histories = folders.flatMap(historiesOf).filter((versions) => versions.length > 0);
  const versions = histories.flat();
  const bytes = versions.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
  return `${histories.length} keys, ${versions.length} versions and markers, ${Math.round(bytes / mebibyte)} MiB`;
}

async function fullness(paths: readonly string[]): Promise<string> {
  const all = await Promise.all(paths.map((path) => statfs(path)));
  return all.map(({ bavail, blocks }) => `${(100 - (100 * bavail) / blocks).toFixed(1)}%`).join(', ');
}

async function diagnosis(s3d: ServerOnDisks, paths: readonly string[]): Promise<string> {
  const kept = `${s3d.directory}.log`;
  await copyFile(join(s3d.directory, 'log'), kept);
  const log = (await readFile(kept, 'utf8')).split('\n');
  const complaints = log.filter((line) => /"level":"(?:warn|error|fatal)"|"status":5/.test(line)).slice(-10);
  const answers = await Promise.all([s3d.admin('migrate', 'status'), s3d.admin('health')]);
  return [
    `the log is in ${kept}`,
    ...complaints,
    ...answers.map(({ text }) => text),
    `the disks are ${await fullness(paths)} full`,
  ].join('\n');
}
