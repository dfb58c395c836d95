/** Checks of a cluster that has to do without some of its disks. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Bay } from '../host_fleet.ts';
import { checkProtection, healthOf } from '../recovery.ts';
import { eventually, type Scene } from './scene.ts';

/** Number of objects that are written during a fault, and kept to the end. */
const lastingObjects = 12;

/** Checks that writes are acknowledged, and lets the fault last for a while. */
export async function writesOn(scene: Scene): Promise<void> {
  const { workload, random } = scene;
  // The number of attempts depends on the timing, and must not change which faults follow.
  const forWrites = random.fork();
  let written = 0;
  await eventually(scene, `${lastingObjects} writes are acknowledged`, async () => {
    while (written < lastingObjects && (await workload.writeLasting(forWrites))) written += 1;
    return written === lastingObjects ? undefined : `only ${written} were`;
  });
  // Sometimes it lasts beyond `down_after`, so that shards are rebuilt on the other nodes.
  await sleep(random.chance(0.15) ? 55_000 : random.between(2000, 10_000));
}

/** Checks that every object is readable, and what the gateways say may fail further. Call it while no worker runs. */
export async function readsWithout(scene: Scene, bays: readonly Bay[]): Promise<void> {
  const { fleet, workload } = scene;
  const out = bays.map(({ node }) => node).join(', ');
  await workload.verifyOwned(`without nodes ${out}`);
  await eventually(scene, `all gateways know that nodes ${out} are out`, async () => {
    for (const gateway of fleet.runningGateways) {
      const { nodes, replication } = await healthOf(fleet, gateway);
      const up = bays.find(
        ({ node, replica }) =>
          nodes.some(({ id, state }) => id === node && state === 'up') ||
          replication.some((db) => db.id === replica?.id && db.up),
      );
      if (up !== undefined) return `gateway ${gateway} says that node ${up.node} or its replica is up`;
    }
    return undefined;
  });
  await checkProtection(scene, bays);
}
