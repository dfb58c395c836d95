/** The scene in which events happen, and the steps that many of them share. */
import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { unlessMissing } from '../../../base/system_errors.ts';
import type { Random } from '../../sim/random.ts';
import type { Bay } from './bay.ts';
import type { Client } from './client.ts';
import type { Claim } from './health.ts';
import type { Killer } from './killer.ts';
import type { Move } from './move.ts';
import type { Operator } from './operator.ts';
import type { Site } from './site.ts';
import type { Shape, Store } from './stores.ts';
import { Violation } from './violation.ts';

export interface Scene {
  readonly site: Site;
  readonly store: Store;
  readonly client: Client;
  readonly operator: Operator;
  readonly killer: Killer;
  /** Undefined unless the store moves in from MinIO's disks. */
  readonly move: Move | undefined;
  readonly random: Random;
  readonly patienceMs: number;
  readonly log: (line: string) => void;
  /** The claim of `health` before the event, which it must make again afterwards. */
  claim: Claim;
}

export interface OperatorEvent {
  readonly name: string;
  readonly fits: (shape: Shape) => boolean;
  /** Returns the shape that it leaves, if that is another. */
  readonly reshape?: (shape: Shape) => Shape;
  /** Changes the site before the store is made. Such an event is the first of its seed. */
  readonly prepare?: (site: Site) => Promise<void>;
  /** Takes the place of the first start. */
  readonly found?: (scene: Scene) => Promise<void>;
  /** Begins with a healthy store under load. It calls `move.strike`, as `powerOff` does. The operator and the checks follow it. */
  readonly run: (scene: Scene) => Promise<void>;
}

/** A recovery may undo what was acknowledged in this time before the loss. */
export const promiseMs = 5000;

export function hasSpareDisks({ hosts, disks }: Shape): boolean {
  return hosts * disks > 1;
}

/** Switches all machines off under load, and returns the time at which that began. */
export async function powerOff({ site, client, move, random, log }: Scene): Promise<number> {
  await move?.strike();
  const how = random.pick(['shutdown', 'power cut'] as const);
  log(how);
  const atMs = performance.now();
  await Promise.all([client.stopLoad(), ...site.machines.map((machine) => machine.powerOff(how))]);
  return atMs;
}

/** Boots the machines that are off, and starts s3d. A machine whose system disk is late stays off. */
export async function boot({ site, killer, log }: Scene, late: readonly Bay[] = []): Promise<void> {
  log(late.length === 0 ? 'boot' : `boot without ${namesOf(late)}`);
  const machines = site.machines.filter(({ isOn, home }) => !isOn && !late.includes(home));
  await Promise.all(machines.map((machine) => machine.powerOn(late)));
  await killer.start(machines);
}

/** Reads everything and writes a little, whatever state the store is in. Errors are allowed, wrong answers are not. */
export async function probe({ client, log }: Scene): Promise<void> {
  const { keys } = client.ledger;
  const [failed, ...written] = await Promise.all([
    client.read(keys, 3000),
    ...Array.from({ length: 10 }, () => client.write()),
  ]);
  log(
    `${keys.length - failed.length} of ${keys.length} reads and ${written.filter(Boolean).length} of 10 writes work`,
  );
}

/** Makes changes of all kinds, which must succeed soon. */
export async function writeSome(scene: Scene, count = 16): Promise<void> {
  const { client } = scene;
  const writes = [{ sizeBytes: 100 }, { sizeBytes: 200_000 }, ...Array.from({ length: count }, () => ({}))];
  for (const write of writes) await insist(scene, 'writes work', () => client.write(write));
}

/** Makes changes, and waits until a recovery must keep them. */
export async function writeAndAge(scene: Scene): Promise<void> {
  await writeSome(scene);
  await sleep(promiseMs);
}

/** @throws Violation unless every object is read soon, and is right */
export async function readEverything(scene: Scene, when: string): Promise<void> {
  const { client } = scene;
  let { keys } = client.ledger;
  await insist(scene, `every object reads ${when}`, async () => {
    keys = await client.read(keys, 20_000);
    return keys.length === 0;
  });
}

/** @throws Violation unless the attempt succeeds soon */
export async function insist(scene: Scene, what: string, attempt: () => Promise<boolean>): Promise<void> {
  const endMs = performance.now() + scene.patienceMs / 2;
  while (!(await attempt())) {
    if (performance.now() > endMs) throw new Violation(`not true: ${what}; ${scene.client.lastFailure}`);
    await sleep(500);
  }
}

/** Returns the disks that have a replica of the metadata. The worst faults hit these. */
export async function replicaBays({ machines }: Site): Promise<Bay[]> {
  const found: Bay[] = [];
  for (const bay of machines.flatMap(({ home, bays }) => [home, ...bays])) {
    const lists = ['', '.s3d.sys', 'data'].map((name) => unlessMissing(readdir(join(bay.disk.path, name))));
    if ((await Promise.all(lists)).flat().some((name) => /^db(?:$|-\d)/.test(name ?? ''))) found.push(bay);
  }
  return found;
}

/** Chooses data disks, mostly those with replicas first. */
export async function chooseBays({ site, random }: Scene, count: number): Promise<Bay[]> {
  const replicas = random.chance(0.7) ? await replicaBays(site) : [];
  const order = random.shuffled(site.bays);
  return [...new Set([...order.filter((bay) => replicas.includes(bay)), ...order])].slice(0, count);
}

export function namesOf(bays: readonly Bay[]): string {
  return bays.map(({ outside }) => outside.replace(/.*\/(host\d+)\/mnt\//, '$1:')).join(', ');
}
