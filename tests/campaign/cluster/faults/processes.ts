import { setTimeout as sleep } from 'node:timers/promises';
import type { Fault } from '../../fault.ts';
import { canStepClocks, clockStepsSeconds } from '../../stepped_clock.ts';
import { databaseIds, type NodeFleet } from '../node_fleet.ts';
import { keepsWriting } from '../write_pauses.ts';
import type { Scene } from './scene.ts';

/** Returns the process faults: kills, pauses and, if supported, clocks that jump. */
export async function processFaults(scene: Scene<NodeFleet>): Promise<Fault[]> {
  const { fleet, random } = scene;
  const canStep = await canStepClocks();
  const clock = {
    name: 'a clock that steps',
    run: () => stepClock(scene, `node-${random.pick(fleet.gateways)}`),
  };
  return [
    { name: 'kill -9 of two nodes', run: () => killNodes(scene, 2) },
    { name: 'kill -9 of a node', run: () => killNodes(scene, 1) },
    { name: 'SIGSTOP of a node', run: () => pause(scene, `node-${random.pick(fleet.gateways)}`) },
    { name: 'a sluggish node', run: () => sluggish(scene) },
    { name: 'kill -9 of everything', run: () => killAll(scene) },
    ...(canStep ? [clock] : []),
    ...databaseFaults(scene, canStep),
  ];
}

function databaseFaults(scene: Scene<NodeFleet>, canStep: boolean): Fault[] {
  const { random, fleet } = scene;
  const { postgres } = fleet;
  if (postgres !== undefined) {
    const stop = (signal: 'SIGKILL' | 'SIGSTOP'): Promise<void> =>
      postgres.interrupt(signal, () => sleep(random.between(2000, 12_000)));
    return [
      { name: 'kill -9 of a database', run: () => stop('SIGKILL') },
      { name: 'SIGSTOP of a database', run: () => stop('SIGSTOP') },
    ];
  }
  const anyone = (): string => `db-${random.pick(databaseIds)}`;
  return [
    { name: 'kill -9 of a database', run: () => keepsWriting(scene, [], () => killDatabase(scene)) },
    { name: 'SIGSTOP of a database', run: () => keepsWriting(scene, [], () => pause(scene, anyone())) },
    ...(canStep ? [{ name: 'a database clock that steps', run: () => stepClock(scene, anyone()) }] : []),
  ];
}

/** Kills nodes and waits for a while. The healing starts them again. */
export async function killNodes({ fleet, random, log }: Scene<NodeFleet>, count: number): Promise<void> {
  for (const id of random.shuffled(fleet.gateways).slice(0, count)) {
    log(`kill -9 node ${id}`);
    await fleet.kill(`node-${id}`);
  }
  await sleep(random.between(2000, 20_000));
}

async function killDatabase({ fleet, random, log }: Scene<NodeFleet>): Promise<void> {
  const id = random.pick(databaseIds);
  log(`kill -9 db ${id}`);
  await fleet.kill(`db-${id}`);
  await sleep(random.between(2000, 10_000));
}

async function killAll({ fleet }: Scene<NodeFleet>): Promise<void> {
  await Promise.all([
    ...fleet.gateways.map((id) => fleet.kill(`node-${id}`)),
    ...fleet.replicas.map(({ id }) => fleet.kill(`db-${id}`)),
    fleet.postgres?.kill(),
  ]);
  await fleet.startDatabases();
  await Promise.all(fleet.gateways.map((id) => fleet.startNode(id)));
}

/** Stops a process for a while. */
export async function pause({ fleet, random, log }: Scene, name: string): Promise<void> {
  const ms = random.between(2000, 30_000);
  log(`SIGSTOP ${name} for ${ms} ms`);
  fleet.process(name)?.signal('SIGSTOP');
  await sleep(ms);
  fleet.process(name)?.signal('SIGCONT');
}

/** Lets a process run only a quarter of the time, as on an overloaded machine. */
async function sluggish({ fleet, random, log }: Scene<NodeFleet>): Promise<void> {
  const id = random.pick(fleet.gateways);
  const untilMs = performance.now() + random.between(5000, 20_000);
  log(`node ${id} is sluggish`);
  const server = fleet.process(`node-${id}`);
  while (performance.now() < untilMs) {
    server?.signal('SIGSTOP');
    await sleep(random.between(50, 600));
    server?.signal('SIGCONT');
    await sleep(random.between(20, 200));
  }
}

/** Sets the clock of one host wrong by days in both directions, and then by minutes. */
async function stepClock(scene: Scene<NodeFleet>, name: string): Promise<void> {
  const { fleet, random, log } = scene;
  const days = random.shuffled([random.between(1, 10), -random.between(1, 10)]);
  await keepsWriting(scene, [], async () => {
    for (const seconds of [...days.map((count) => count * 86_400), random.pick(clockStepsSeconds)]) {
      log(`the clock of ${name} is wrong by ${seconds} s`);
      await fleet.clockOf(name).set(seconds);
      await sleep(random.between(4000, 10_000));
    }
  });
}
