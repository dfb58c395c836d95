import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Fault } from '../../fault.ts';
import type { Bay, HostFleet } from '../host_fleet.ts';
import { healthOf } from '../recovery.ts';
import { keepsWriting } from '../write_pauses.ts';
import { readsWithout, writesOn } from './outage.ts';
import { eventually, type Scene } from './scene.ts';

/** Less than the reserve of a shard node. */
const littleBytes = 200 * 1024 * 1024;

/** Returns the faults of single disks on hosts that have several. The healing brings the disks back. */
export function realDiskFaults(scene: Scene<HostFleet>): Fault[] {
  return [
    { name: 'a disk that vanishes', run: () => takeOut(scene, 'missing', 'vanish') },
    { name: 'a disk that hangs', run: () => takeOut(scene, 'hanging', 'hang') },
    { name: 'a read-only disk', run: () => takeOut(scene, 'read-only', 'turnReadOnly') },
    { name: 'a failing disk', run: () => takeOut(scene, 'failing', 'fail') },
    { name: 'a start without a disk', run: () => startWithout(scene) },
    { name: 'a disk that is replaced', run: () => replace(scene) },
    { name: 'a full disk', run: () => fillOne(scene) },
    { name: 'all disks are full', run: () => fillAll(scene) },
  ];
}

/** Picks a disk that isn't the only one of its host, because a process without any disk ends. */
function pickBay({ fleet, random }: Scene<HostFleet>): Bay {
  const bays = fleet.bays.filter(({ host }) => fleet.baysOf(host).length > 1);
  // Most disks have no replica, but those that have one are the harder case.
  return random.pick(random.chance(0.4) ? bays.filter(({ replica }) => replica !== undefined) : bays);
}

function describeBay({ node, host, replica }: Bay): string {
  return `the disk of node ${node}${replica === undefined ? '' : ` and db ${replica.id}`} on host ${host}`;
}

/** Takes one disk out of service while its process runs, and checks that only that disk is affected. */
export async function takeOut(
  scene: Scene<HostFleet>,
  state: string,
  fault: 'vanish' | 'hang' | 'turnReadOnly' | 'fail',
): Promise<void> {
  const bay = pickBay(scene);
  scene.log(`${describeBay(bay)} is ${state}`);
  await keepsWriting(scene, [], async () => {
    await bay.disk[fault]();
    await isNamed(scene, bay, state);
    await writesOn(scene);
  });
  await scene.workload.paused(() => readsWithout(scene, [bay]));
  if (fault === 'vanish') await hasOnly(scene, bay, []);
}

async function startWithout(scene: Scene<HostFleet>): Promise<void> {
  const { fleet, workload, log } = scene;
  const bay = pickBay(scene);
  log(`host ${bay.host} reboots without ${describeBay(bay)}`);
  await fleet.cutPower(bay.host);
  await bay.disk.vanish();
  await fleet.startHost(bay.host);
  await isNamed(scene, bay, 'missing');
  await keepsWriting(scene, [], () => writesOn(scene));
  await workload.paused(() => readsWithout(scene, [bay]));
  await hasOnly(scene, bay, []);
}

async function replace(scene: Scene<HostFleet>): Promise<void> {
  const bay = pickBay(scene);
  scene.log(`${describeBay(bay)} is replaced by an empty one`);
  await keepsWriting(scene, [], async () => {
    await bay.disk.replace();
    await isNamed(scene, bay, 'missing');
    await writesOn(scene);
    await hasOnly(scene, bay, ['lost+found']);
    await scene.fleet.markReplaced(bay);
  });
}

async function fillOne(scene: Scene<HostFleet>): Promise<void> {
  const bay = pickBay(scene);
  const leftBytes = scene.random.pick([0, littleBytes]);
  scene.log(`${describeBay(bay)} has ${leftBytes} bytes left`);
  await keepsWriting(scene, [], async () => {
    await bay.disk.fill(leftBytes);
    await writesOn(scene);
  });
  await scene.workload.paused(() => scene.workload.verifyOwned('with a full disk'));
}

/** Writes must be refused while reads go on, and must work again when there is room. */
async function fillAll(scene: Scene<HostFleet>): Promise<void> {
  const { fleet, workload, random } = scene;
  for (const { disk } of fleet.bays) await disk.fill(littleBytes);
  await eventually(scene, 'full disks refuse writes', async () =>
    (await workload.writeLasting(random.fork())) ? 'a write was acknowledged' : undefined,
  );
  await sleep(random.between(2000, 8000));
  await workload.paused(() => workload.verifyOwned('with full disks'));
  for (const { disk } of fleet.bays) await disk.empty();
  await writesOn(scene);
}

/** Waits until every gateway is ready, and lists the disk's node and replica as out of service. */
async function isNamed(scene: Scene<HostFleet>, bay: Bay, state: string): Promise<void> {
  const { fleet, log } = scene;
  const { host } = fleet.placeOf(bay.node);
  const expected = [
    `node ${bay.node} ${host} ${join(bay.disk.path, 'shards')} ${state}`,
    ...(bay.replica === undefined
      ? []
      : [`db ${bay.replica.id} ${host} ${join(bay.disk.path, 'db')} ${state}`]),
  ];
  const startMs = performance.now();
  await eventually(scene, `/health lists ${expected.join(' and ')}`, async () => {
    for (const gateway of fleet.gateways) {
      const disks = (await healthOf(fleet, gateway)).failed_disks;
      const listed = disks.map((disk) => `${disk.role} ${disk.id} ${disk.host} ${disk.path} ${disk.state}`);
      if (expected.some((one) => !listed.includes(one)))
        return `gateway ${gateway} lists ${JSON.stringify(disks)}`;
    }
    return undefined;
  });
  log(`all gateways name it after ${Math.round((performance.now() - startMs) / 1000)} s`);
}

/** Checks that nothing was written to an empty mount point, or to a disk without marks. */
async function hasOnly({ onViolation }: Scene, { disk }: Bay, names: readonly string[]): Promise<void> {
  const others = (await readdir(disk.path)).filter((name) => !names.includes(name));
  if (others.length > 0) onViolation(`${others.join(', ')} appeared below ${disk.path}`);
}
