import { FaultNotPossibleError, type Fault } from '../../fault.ts';
import type { NodeFleet } from '../node_fleet.ts';
import { Patroni } from '../patroni.ts';
import { writesOn } from './outage.ts';
import { eventually, type Scene } from './scene.ts';

/** Returns the faults that make another PostgreSQL server the primary. There are none without Patroni. */
export function patroniFaults(scene: Scene<NodeFleet>): Fault[] {
  const { postgres } = scene.fleet;
  if (!(postgres instanceof Patroni)) return [];
  return [
    { name: 'a failover', run: () => failOver(scene, postgres) },
    { name: 'a switchover', run: () => switchOver(scene, postgres) },
  ];
}

/** Kills the primary's host. It comes back after writes that it lacks, while a gateway starts and looks for the primary. */
async function failOver(scene: Scene<NodeFleet>, patroni: Patroni): Promise<void> {
  const { fleet, random, log } = scene;
  const old = await patroni.hostThatIs('primary');
  log(`kill -9 of PostgreSQL, Patroni and etcd on ${old.name}`);
  await old.kill();
  log(`${(await patroni.hostThatIs('primary')).name} is the primary`);
  await writesOn(scene);
  const node = random.pick(fleet.gateways);
  log(`${old.name} comes back, and node ${node} restarts`);
  await fleet.kill(fleet.nameOf(node));
  await Promise.all([patroni.start(), fleet.startNode(node)]);
}

async function switchOver(scene: Scene<NodeFleet>, patroni: Patroni): Promise<void> {
  const old = await patroni.hostThatIs('primary');
  const next = await patroni.hostThatIs('synchronous');
  const { status, text } = await old.request('switchover', { leader: old.name, candidate: next.name });
  scene.log(`switchover from ${old.name} to ${next.name}: ${status} ${text}`);
  // Patroni answers 503 if the switchover has begun but takes long.
  if (status !== 200 && status !== 503) throw new FaultNotPossibleError(text);
  await eventually(scene, 'another server is the primary', async () =>
    (await patroni.hostThatIs('primary')) === old ? `it is still ${old.name}` : undefined,
  );
  await writesOn(scene);
}
