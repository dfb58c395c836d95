/** Disks that come back with an earlier state. */
import { copyFile, lstat, mkdir, readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { unlessMissing } from '../../../../base/system_errors.ts';
import type { Disk } from '../../../harness/disks.ts';
import { announcedLossMs } from '../advice.ts';
import type { Bay } from '../bay.ts';
import { becomeWhole, uploadLostObjects } from '../checks.ts';
import {
  boot,
  chooseBays,
  hasSpareDisks,
  insist,
  namesOf,
  powerOff,
  probe,
  promiseMs,
  readEverything,
  replicaBays,
  writeAndAge,
  writeSome,
  type OperatorEvent,
  type Scene,
} from '../scene.ts';

/** Small PUTs during a hot copy. They fill LevelDB's write buffer, so that its files change. */
const putsDuringCopy = 2000;

export const oldStates: readonly OperatorEvent[] = [
  { name: 'one-rolled-back', fits: hasSpareDisks, run: oneRolledBack },
  { name: 'most-rolled-back', fits: hasSpareDisks, run: mostRolledBack },
  { name: 'all-rolled-back', fits: () => true, run: allRolledBack },
  { name: 'halves', fits: ({ hosts, disks }) => hosts === 1 && disks >= 4, run: halves },
  { name: 'hot-copy', fits: ({ hosts }) => hosts === 1, run: hotCopy },
];

/** Takes snapshots of one moment, goes on writing, and rolls the disks back. Returns a time just before that moment. */
async function rollBack(scene: Scene, bays: readonly Bay[]): Promise<number> {
  await scene.move?.strike();
  const atMs = performance.now();
  await Promise.all(bays.map(({ disk }) => disk.hang()));
  await Promise.all(bays.map(({ disk }) => disk.takeSnapshot()));
  await writeSome(scene);
  await scene.client.stopLoad();
  // Otherwise an object may lack a shard already, and the loss would be beyond the tolerance.
  await becomeWhole(scene);
  await writeAndAge(scene);
  await powerOff(scene);
  scene.log(`rolling back ${namesOf(bays)}`);
  for (const bay of bays) {
    await bay.disk.rollBack();
    bay.condition = 'suspect';
  }
  return atMs;
}

async function oneRolledBack(scene: Scene): Promise<void> {
  await rollBack(scene, await chooseBays(scene, 1));
  await boot(scene);
  await probe(scene);
}

/** Two of three replicas are old, and the third is late. The other disks know of the newer state, so no old answer is right. */
async function mostRolledBack(scene: Scene): Promise<void> {
  const { site, operator, random } = scene;
  const replicas = random.shuffled(await replicaBays(site));
  const isRecoveredFirst = random.chance(0.5) && site.machines.length === 1;
  const late = replicas.slice(2);
  const snapshotMs = await rollBack(scene, replicas.slice(0, 2));
  await boot(scene, late);
  await probe(scene);
  if (isRecoveredFirst) await goOnWithout(scene, late, snapshotMs);
  for (const bay of late) await bay.mount();
  if (site.machines.some(({ isOn }) => !isOn)) await boot(scene);
  await probe(scene);
  await operator.attend('health passes', ({ passes }) => passes);
}

/**
 * The operator can't reach these disks, and does what is advised until the store is recovered without them.
 * @param lostSinceMs time after which only these disks have the changes. They may be lost as far as `recover` has announced it
 */
async function goOnWithout(scene: Scene, away: readonly Bay[], lostSinceMs = Infinity): Promise<void> {
  const { site, operator, client } = scene;
  scene.log(`the operator goes on without ${namesOf(away)}`);
  let isRecovered = false;
  operator.lacksDisks = true;
  operator.onRecovered = (plan) => {
    isRecovered = true;
    const announcedMs = announcedLossMs(plan) - (Date.now() + site.clockOffsetMs) + performance.now();
    client.ledger.allowLossSince(Math.max(lostSinceMs, announcedMs - promiseMs));
  };
  await operator.attend('the store is recovered', () => isRecovered);
  operator.lacksDisks = false;
  operator.onRecovered = undefined;
  await readEverything(scene, 'after the recovery');
  await probe(scene);
}

/** The manual's way back to the time of a snapshot. No disk knows of anything later. */
async function allRolledBack(scene: Scene): Promise<void> {
  const bays = scene.site.machines.flatMap(({ home, bays: data }) => [home, ...data]);
  scene.client.ledger.allowLossSince(await rollBack(scene, bays));
  await boot(scene);
  await probe(scene);
}

/** Two disks with replicas are taken for lost, and later boot without the others. What either half acknowledges must last. */
async function halves(scene: Scene): Promise<void> {
  const { site, client, random } = scene;
  const old = random.shuffled(await replicaBays(site)).slice(0, 2);
  await client.stopLoad();
  await becomeWhole(scene);
  await writeAndAge(scene);
  const partedMs = (await powerOff(scene)) - promiseMs;
  // The recovery may happen on another machine, so that each half has a system disk of its own.
  const { home } = site.first;
  const oldSystem = home.disk;
  const newSystem = random.chance(0.7) ? await site.newDisk() : oldSystem;
  home.disk = newSystem;
  await boot(scene, old);
  await goOnWithout(scene, old);
  await powerOff(scene);
  client.apartSinceMs = partedMs;
  home.disk = oldSystem;
  await boot(
    scene,
    site.bays.filter((bay) => !old.includes(bay)),
  );
  await probe(scene);
  await powerOff(scene);
  client.apartSinceMs = undefined;
  home.disk = newSystem;
  for (const bay of old) bay.condition = 'suspect';
  await boot(scene);
  await probe(scene);
}

/** Copies the running disks as rsync does: it lists the files first, and skips those that have vanished. Then the copies serve. */
async function hotCopy(scene: Scene): Promise<void> {
  const { site, client, log } = scene;
  const copies = new Map<Bay, Disk>();
  for (const bay of site.bays) copies.set(bay, await site.newDisk());
  const beginMs = performance.now();
  const files: { readonly from: string; readonly to: string }[] = [];
  for (const [{ disk }, copy] of copies) {
    const names = (await readdir(disk.path, { recursive: true })).toSorted();
    files.push(...names.map((name) => ({ from: join(disk.path, name), to: join(copy.path, name) })));
  }
  let puts = 0;
  for (const [at, { from, to }] of files.entries()) {
    for (; puts < (putsDuringCopy * at) / files.length; puts += 20) {
      const keys = Array.from({ length: 20 }, (_, key) => `thing-${1_000_000 + key}`);
      await Promise.all(
        keys.map((key) => insist(scene, 'writes work', () => client.write({ key, sizeBytes: 4000 }))),
      );
    }
    const facts = await unlessMissing(lstat(from));
    if (facts?.isDirectory() === true) await mkdir(to, { recursive: true, mode: facts.mode });
    if (facts?.isFile() === true) await unlessMissing(copyFile(from, to));
  }
  log(`copied ${files.length} files and folders during ${puts} PUTs`);
  await powerOff(scene);
  for (const [bay, copy] of copies) Object.assign(bay, { disk: copy, condition: 'suspect' });
  client.ledger.allowLossSince(beginMs);
  const newer = client.ledger.keys.filter((key) => client.ledger.hasChangedSince(key, beginMs));
  await boot(scene);
  await probe(scene);
  // The copy may have the metadata of a new object without its content.
  await uploadLostObjects(scene, (lost) => lost.every((key) => newer.includes(key)));
}
