import { setTimeout as sleep } from 'node:timers/promises';
import type { Fault } from '../../fault.ts';
import { drawSlowNetwork } from '../../slow_network.ts';
import { cutsBetween, type Cut, type Packets } from '../../network/test_network.ts';
import { databaseIds, hostsOfNodeFleet, type NodeFleet } from '../node_fleet.ts';
import { keepsWriting } from '../write_pauses.ts';
import type { Scene } from './scene.ts';

const hosts = Array.from({ length: hostsOfNodeFleet }, (_, i) => i + 1);

/** Returns the faults that this network supports. */
export function networkFaults(scene: Scene<NodeFleet>): Fault[] {
  const { fleet, network, random } = scene;
  const cuts = [
    { name: 'a node that is cut off', run: () => cutOff(scene, fleet.hostOf(random.pick(fleet.gateways))) },
    { name: 'a database that is cut off', run: () => cutOff(scene, random.pick(databaseIds)) },
    { name: 'packets lost one way', run: () => oneWay(scene) },
    { name: 'two hosts that do not reach each other', run: () => separate(scene) },
    { name: 'a link that comes and goes', run: () => flap(scene) },
    { name: 'UDP is blocked', run: () => block(scene, 'udp') },
    // The other drivers can't connect without TCP.
    ...(fleet.transport === 'auto'
      ? [
          { name: 'TCP is blocked', run: () => block(scene, 'tcp') },
          { name: 'a small MTU', run: () => block(scene, 'large') },
        ]
      : []),
  ];
  const delays = [
    { name: 'lost datagrams', run: () => loseDatagrams(scene) },
    { name: 'a slow network to a node', run: () => slow(scene, fleet.hostOf(random.pick(fleet.gateways))) },
    { name: 'a slow network to a database', run: () => slow(scene, random.pick(databaseIds)) },
  ];
  const all = [...(network.canCut ? cuts : []), ...(network.canDelay ? delays : [])];
  // The others expect a new leader within seconds, or a way around TCP. PostgreSQL has neither.
  return all.filter(({ name }) => fleet.postgres === undefined || /node|UDP|datagrams/.test(name));
}

/** Cuts off a host, sometimes for as long as it takes to replace a switch. */
async function cutOff(scene: Scene<NodeFleet>, host: number): Promise<void> {
  const { network, random, log } = scene;
  log(`host ${host} is cut off from all others`);
  const others = hosts.filter((other) => other !== host);
  const ms = random.chance(0.1) ? 120_000 : random.between(3000, 25_000);
  await keepsWriting(scene, [host], async () => {
    await network.cut(cutsBetween([host], others));
    await sleep(ms);
  });
}

async function oneWay(scene: Scene<NodeFleet>): Promise<void> {
  const { network, random, log } = scene;
  const cuts = Array.from({ length: random.between(1, 3) }, (): Cut => {
    const [from = 1, to = 2] = random.shuffled(hosts);
    return [from, to];
  });
  log(`lost one way: ${cuts.map(([from, to]) => `${from} -> ${to}`).join(', ')}`);
  // A gateway that has lost two others may reach too few nodes, and databases that have lost two links may lack a quorum.
  const ends = cuts.flatMap(([from, to]) => [from, to]);
  const cutTwice = ends.filter((host, at) => ends.indexOf(host) !== at);
  await keepsWriting(
    scene,
    cutTwice.some((host) => databaseIds.includes(host)) ? hosts : cutTwice,
    async () => {
      await network.cut(cuts);
      await sleep(random.between(3000, 20_000));
    },
  );
}

/** Cuts the link between two hosts. All others still reach both. */
async function separate(scene: Scene<NodeFleet>): Promise<void> {
  const { network, random, log } = scene;
  const [one = 1, other = 2] = random.shuffled(hosts);
  log(`hosts ${one} and ${other} do not reach each other`);
  await keepsWriting(scene, [], async () => {
    await network.cut(cutsBetween([one], [other]));
    await sleep(random.between(5000, 25_000));
  });
}

async function flap(scene: Scene<NodeFleet>): Promise<void> {
  const { network, random, log } = scene;
  const host = random.pick(hosts);
  const others = hosts.filter((other) => other !== host);
  const untilMs = performance.now() + random.between(8000, 25_000);
  log(`the link of host ${host} comes and goes`);
  await keepsWriting(scene, [host], async () => {
    while (performance.now() < untilMs) {
      await network.cut(cutsBetween([host], others));
      await sleep(random.between(200, 4000));
      await network.cut([]);
      await sleep(random.between(200, 4000));
    }
  });
}

/** Blocks some packets between all hosts, or to and from one of them, as a firewall or a tunnel does. */
async function block(scene: Scene<NodeFleet>, packets: Packets): Promise<void> {
  const { network, random, log } = scene;
  const some = random.chance(0.5) ? hosts : [random.pick(hosts)];
  log(`${packets} packets are blocked ${some.length > 1 ? 'everywhere' : `for host ${some.join()}`}`);
  await keepsWriting(scene, [], async () => {
    const pairs = some.flatMap((host) =>
      cutsBetween(
        [host],
        hosts.filter((other) => other !== host),
      ),
    );
    await network.cut(pairs.map(([from, to]) => [from, to, packets]));
    await sleep(random.between(8000, 25_000));
  });
}

/** Loses a tenth of the datagrams to and from a node, on a network that is fast otherwise. */
async function loseDatagrams(scene: Scene<NodeFleet>): Promise<void> {
  const { fleet, network, random, log } = scene;
  const host = fleet.hostOf(random.pick(fleet.gateways));
  log(`10 % of the datagrams of host ${host} are lost`);
  const quality = { toMs: [0, 1], fromMs: [0, 1], lossShare: 0.1, random: random.fork() } as const;
  await keepsWriting(scene, [], async () => {
    await network.delay({ ...quality, host, listeners: fleet.listeners });
    await sleep(random.between(10_000, 25_000));
  });
}

async function slow({ fleet, network, random, log }: Scene<NodeFleet>, host: number): Promise<void> {
  const { quality, description } = drawSlowNetwork(random);
  log(`the way to host ${host} is slow: ${description}`);
  await network.delay({ ...quality, host, listeners: fleet.listeners });
  // Connections need a few seconds to recover. This is long enough for them to be used afterwards.
  await sleep(random.between(10_000, 30_000));
}
