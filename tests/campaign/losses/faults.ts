import { deepStrictEqual } from 'node:assert';
import { readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Disk } from '../../harness/disks.ts';
import type { InitHost, InitStore } from '../../harness/init_store.ts';
import { s3dOutput } from '../../harness/run_s3d.ts';
import type { Random } from '../../sim/random.ts';
import { eventually } from '../cluster/faults/scene.ts';
import { succeed } from '../cluster/s3_calls.ts';
import type { Fault } from '../fault.ts';
import type { Loss } from './ledger.ts';
import type { Load } from './load.ts';
import { healthOf, votersOf } from './store_checks.ts';

export interface Bay {
  readonly host: InitHost;
  readonly disk: Disk;
}

export interface LossScene {
  readonly store: InitStore;
  readonly code: { readonly data: number; readonly parity: number };
  readonly bays: readonly Bay[];
  readonly load: Load;
  readonly random: Random;
  readonly log: (line: string) => void;
}

interface PowerCut {
  readonly atMs: number;
  readonly settings: string;
}

/** A recovery may undo what was acknowledged in this time before the loss. */
const promiseMs = 5000;

/** Each fault begins under load, and ends without it, when all disks and hosts are back. */
export function lossFaults(scene: LossScene): Fault[] {
  return [
    { name: 'all replicas are lost', run: () => loseReplicas(scene) },
    { name: 'M disks and the system disk are lost', run: () => loseDisks(scene) },
    scene.store.isCluster
      ? { name: 'a host returns after a recovery', run: () => loseHost(scene) }
      : { name: 'disks die one after another', run: () => dieInTurn(scene) },
  ];
}

/** @throws Error with the first violations */
export async function verify({ load }: LossScene, loss?: Loss): Promise<void> {
  const violations = await load.verify(loss);
  if (violations.length > 0)
    throw new Error(`${violations.length} violations: ${violations.slice(0, 5).join('; ')}`);
}

async function loseReplicas(scene: LossScene): Promise<void> {
  const voters = votersOf(await healthOf(scene.store));
  const cut = await cutPower(scene);
  const parents = scene.store.hosts.flatMap(({ folder, disks }) => [folder, ...disks]);
  const folders = (await Promise.all(parents.map(replicaFolders))).flat();
  if (folders.length < voters)
    throw new Error(`${voters} replicas, but only these folders: ${folders.join(', ')}`);
  for (const folder of folders) await rm(folder, { recursive: true });
  await recover(scene, cut);
}

async function loseDisks(scene: LossScene): Promise<void> {
  const { store, bays, code, random, log } = scene;
  // Among twelve disks, chance alone would hardly ever hit all replicas.
  const order = random.chance(0.75) ? await replicasFirst(random.shuffled(bays)) : random.shuffled(bays);
  // A host without any disk has nothing to recover from.
  const spared = store.hosts.map((host) => order.findLast((bay) => bay.host === host));
  const lost = order.filter((bay) => !spared.includes(bay)).slice(0, code.parity);
  const cut = await cutPower(scene);
  log(`lost: ${lost.map(({ disk }) => disk.path).join(', ')}`);
  for (const { disk } of lost) await disk.vanish();
  for (const host of store.hosts) await store.loseSystemDisk(host);
  await recover(scene, cut);
  await bringBack(scene, lost);
}

async function loseHost(scene: LossScene): Promise<void> {
  const { store, random } = scene;
  const away = random.pick(store.hosts);
  const cut = await cutPower(scene);
  for (const host of store.hosts) if (host !== away) await store.loseSystemDisk(host);
  await recover(scene, cut, away);
  await store.start([away]);
}

async function dieInTurn(scene: LossScene): Promise<void> {
  const { store, bays, code, load, random, log } = scene;
  const voters = votersOf(await healthOf(store));
  const dead: Bay[] = [];
  load.failedReads.length = 0;
  while (dead.length < code.parity) {
    const left = random.shuffled(bays.filter((bay) => !dead.includes(bay)));
    const [bay] = (await replicasFirst(left)) as [Bay];
    log(`${bay.disk.path} dies`);
    await bay.disk[random.pick(['vanish', 'fail'] as const)]();
    dead.push(bay);
    const canWrite = bays.length - dead.length > code.data;
    // Writes must not have to wait for the move.
    if (canWrite) await load.storeEachKind();
    await eventually(scene, 'the replica has moved, if a disk is free', async () => {
      const health = await healthOf(store);
      const failed = (role: string): number =>
        health.failed_disks?.filter((disk) => disk.role === role).length ?? 0;
      const possible = Math.min(voters, bays.length - dead.length);
      const isDone =
        failed('node') === dead.length && failed('db') === voters - possible && votersOf(health) === possible;
      return isDone ? undefined : JSON.stringify([health.replication, health.failed_disks]);
    });
    if (canWrite) await load.storeEachKind();
  }
  await load.stop();
  if (load.failedReads.length > 0)
    throw new Error(`reads stopped: ${load.failedReads.slice(0, 5).join('; ')}`);
  await verify(scene);
  await bringBack(scene, dead);
}

/** Cuts the power of all hosts under load, as soon as the promise covers one more change of every kind. */
async function cutPower({ store, bays, load, random }: LossScene): Promise<PowerCut> {
  await sleep(random.between(1000, 5000));
  await load.storeEachKind();
  const body = Buffer.from(JSON.stringify({ 'scrub.rate': `${10 + random.below(990)}MiB/s` }));
  const answer = await succeed(store.caller(random.pick(store.hosts), 'admin'), {
    method: 'PUT',
    path: '/config',
    body,
  });
  await sleep(promiseMs);
  const atMs = performance.now();
  await Promise.all([load.stop(), store.killAll()]);
  for (const { disk } of bays) await disk.cutPower();
  return { atMs, settings: answer.body.toString() };
}

async function recover(scene: LossScene, cut: PowerCut, away?: InitHost): Promise<void> {
  const { store, random, log } = scene;
  const hosts = store.hosts.filter((host) => host !== away);
  const without = away === undefined ? [] : ['-without', away.name];
  const runs = await Promise.all(hosts.map((host) => store.recover(host, '-yes', ...without)));
  const printed = runs.map(({ stdout, stderr }) => stdout + stderr).join('\n');
  log(printed);
  if (runs.some(({ code }) => code !== 0)) throw new Error('s3d recover has failed');
  await store.start(hosts);
  await eventually(scene, 'every gateway is ready', async () => {
    for (const host of hosts)
      await succeed(store.caller(host, 'admin'), { method: 'GET', path: '/health/ready' });
    return undefined;
  });
  await verify(scene, { safeUntilMs: cut.atMs - promiseMs, printed });
  const settings = await succeed(store.caller(random.pick(hosts), 'admin'), {
    method: 'GET',
    path: '/config',
  });
  deepStrictEqual(JSON.parse(settings.body.toString()), JSON.parse(cut.settings));
  // Otherwise the next loss comes while deletion is still halted.
  if (random.chance(0.5))
    await succeed(store.caller(random.pick(hosts), 'admin'), { method: 'POST', path: '/audit/resume' });
}

/** Each disk returns with what it had, or is replaced by an empty one. */
async function bringBack({ store, random, log }: LossScene, bays: readonly Bay[]): Promise<void> {
  for (const { host, disk } of bays) {
    const returns = random.chance(0.5);
    log(`${disk.path} ${returns ? 'returns' : 'is replaced'}`);
    await (returns ? disk.restore() : disk.replace());
    const which = store.isCluster ? ['-config', 'cluster.toml', '-node-host', host.name] : [];
    if (!returns) await s3dOutput(['disk', 'replace', disk.path, ...which], { cwd: host.folder });
  }
}

async function replicasFirst(bays: readonly Bay[]): Promise<Bay[]> {
  const folders = await Promise.all(bays.map(({ disk }) => replicaFolders(disk.path)));
  return [...new Set([...bays.filter((_, at) => folders[at]?.length !== 0), ...bays])];
}

async function replicaFolders(parent: string): Promise<string[]> {
  return (await readdir(parent))
    .filter((name) => /^db(?:$|-\d|\.before)/.test(name))
    .map((name) => join(parent, name));
}
