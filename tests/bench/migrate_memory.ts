/** `make bench-migrate ONLY=freeing`: memory and speed of a move that frees the keys of one flat folder as they are copied. */
import assert from 'node:assert/strict';
import { randomBytes, randomInt } from 'node:crypto';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { MinioOnDisks } from '../harness/migration/minio_on_disks.ts';
import type { PlainClient } from '../harness/migration/plain_client.ts';
import { ageDisks, ServerOnDisks } from '../harness/migration/server_on_disks.ts';
import { print } from './print.ts';
import { cpuSeconds } from './process_cpu.ts';
import { anonymousMemoryMiB, processMemory } from './process_memory.ts';
import { spreadOf } from './spread.ts';

const bucket = 'flat';
const disks = 4;
const contentBytes = 1000;
const sampleMs = 1000;
/** The client comes at every so many samples. The move steps back for some seconds after each request. */
const samplesPerVisit = 15;
const quarters = [0, 1, 2, 3];
/** Limits for the larger move: its last quarter's peak by that of its second, and its CPU time for a key by that of the smaller move. */
const target = { memory: 1.2, cpu: 1.2 };

interface Sample {
  readonly atMs: number;
  readonly residentMiB: number;
  readonly anonymousMiB: number;
  readonly getMs?: number;
  readonly listMs?: number;
}

interface Figures {
  /** By quarter of the move. */
  readonly peaksMiB: readonly number[];
  readonly cpuMsPerKey: number;
}

/** Moves a tenth of the keys, and then all. Returns whether memory levels off, and a key costs no more in the larger folder. */
export async function measureFreeing(keys: number): Promise<boolean> {
  const small = await move(Math.ceil(keys / 10));
  const large = await move(keys);
  const memory = large.peaksMiB[3]! / large.peaksMiB[1]!;
  const cpu = large.cpuMsPerKey / small.cpuMsPerKey;
  print(`the last quarter's peak is ${memory.toFixed(2)} times the second's; the target is ${target.memory}`);
  print(`a key takes ${cpu.toFixed(2)} times the CPU time in the larger folder; the target is ${target.cpu}`);
  return memory <= target.memory && cpu <= target.cpu;
}

async function move(keys: number): Promise<Figures> {
  const body = randomBytes(contentBytes);
  // Each key takes two inodes, of which ext4 has one for 16 KiB.
  await using minio = await MinioOnDisks.start({ disks, diskBytes: 4 * 1024 ** 3 + keys * 40_000 });
  await fillFlat(minio, { keys, body });
  await using s3d = await ServerOnDisks.on(minio.paths);
  const startMs = performance.now();
  await s3d.start();
  const [readyMs, readyCpu] = [performance.now(), await cpuSeconds([s3d.process.pid])];
  const samples: Sample[] = [];
  let isMoving = true;
  const operate = async (): Promise<void> => {
    await s3d.migrate('free', '-as-copied', '-yes');
    await s3d.migrate('finish', '-wait');
  };
  const watch = async (): Promise<void> => {
    while (isMoving) {
      const isVisit = samples.length % samplesPerVisit === 0;
      const times = isVisit ? await timeRequests(s3d.client, { keys, body }) : {};
      samples.push({
        ...times,
        ...(await processMemory(s3d.process.pid)),
        anonymousMiB: await anonymousMemoryMiB(s3d.process.pid),
        atMs: performance.now() - readyMs,
      });
      await sleep(sampleMs);
    }
  };
  await Promise.all([operate(), watch()].map((work) => work.finally(() => (isMoving = false))));
  const moveMs = performance.now() - readyMs;
  const cpuMsPerKey = (1000 * ((await cpuSeconds([s3d.process.pid])) - readyCpu)) / keys;
  const listed = await s3d.client.list(bucket);
  assert.deepEqual(
    listed.map(({ key }) => key),
    Array.from({ length: keys }, (_, at) => keyOf(at)),
  );

  const parts = quarters.map((at) => samples.filter(({ atMs }) => Math.floor((4 * atMs) / moveMs) === at));
  const peaksMiB = parts.map((part) => Math.round(Math.max(...part.map(({ residentMiB }) => residentMiB))));
  print(
    `${keys} keys: start ${((readyMs - startMs) / 1000).toFixed(0)} s, move ${(moveMs / 1000).toFixed(0)} s`,
  );
  print(
    `  ${((1000 * keys) / moveMs).toFixed(0)} keys/s, and ${cpuMsPerKey.toFixed(1)} ms of CPU time for each`,
  );
  for (const [at, part] of parts.entries()) {
    const anonymous = Math.round(Math.max(...part.map(({ anonymousMiB }) => anonymousMiB)));
    const gets = spreadOf(part.flatMap(({ getMs }) => getMs ?? []));
    const listings = spreadOf(part.flatMap(({ listMs }) => listMs ?? []));
    print(
      `  quarter ${at + 1}: peak ${peaksMiB[at]} MiB, or ${anonymous} without mapped files; GET ${gets.text} ms; listing of 100 keys ${listings.text} ms`,
    );
  }
  return { peaksMiB, cpuMsPerKey };
}

/** MinIO writes the first key, and the others are copies of its files. One set of disks has no name in them. */
async function fillFlat(minio: MinioOnDisks, { keys, body }: { keys: number; body: Buffer }): Promise<void> {
  await minio.client.ok('PUT', { bucket });
  await minio.client.ok('PUT', { bucket, key: keyOf(0), body });
  await minio.stop();
  for (const disk of minio.mounts) {
    const file = readFileSync(join(disk.path, bucket, keyOf(0), 'xl.meta'));
    for (let at = 1; at < keys; at++) {
      mkdirSync(join(disk.path, bucket, keyOf(at)));
      writeFileSync(join(disk.path, bucket, keyOf(at), 'xl.meta'), file);
    }
    await disk.sync();
  }
  await ageDisks(minio.paths);
}

/** Reads a random key, and lists the keys after it. */
async function timeRequests(
  client: PlainClient,
  { keys, body }: { keys: number; body: Buffer },
): Promise<Pick<Sample, 'getMs' | 'listMs'>> {
  const at = randomInt(keys - 100);
  const startMs = performance.now();
  assert.deepEqual((await client.ok('GET', { bucket, key: keyOf(at) })).body, body);
  const getMs = performance.now() - startMs;
  const query = { 'list-type': '2', 'start-after': keyOf(at), 'max-keys': '100' };
  const page = (await client.ok('GET', { bucket, query })).body.toString();
  const listMs = performance.now() - startMs - getMs;
  assert.deepEqual(
    page.match(/(?<=<Key>)[^<]+/g),
    Array.from({ length: 100 }, (_, i) => keyOf(at + 1 + i)),
  );
  return { getMs, listMs };
}

function keyOf(at: number): string {
  return `object-${String(at).padStart(9, '0')}`;
}
