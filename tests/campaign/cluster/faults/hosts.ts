import { setTimeout as sleep } from 'node:timers/promises';
import type { Fault } from '../../fault.ts';
import { cutsBetween } from '../../network/test_network.ts';
import type { Bay, HostFleet } from '../host_fleet.ts';
import { checkProtection, heal, whole } from '../recovery.ts';
import { keepsWriting } from '../write_pauses.ts';
import { readsWithout, writesOn } from './outage.ts';
import { pause } from './processes.ts';
import { takeOut } from './real_disks.ts';
import type { Scene } from './scene.ts';

/** Returns the faults of whole hosts, and the pairs of faults in which the second reveals what the first has left behind. */
export function hostFaults(scene: Scene<HostFleet>): Fault[] {
  const { fleet, random } = scene;
  const rebootAndLose = async (): Promise<void> => {
    const host = random.pick(fleet.gateways);
    await reboot(scene, host);
    await loseAfterHealing(scene, host);
  };
  const vanishAndLose = async (): Promise<void> => {
    await takeOut(scene, 'missing', 'vanish');
    await loseAfterHealing(scene, undefined);
  };
  const amongHosts = [
    { name: 'a host that is cut off', run: () => cutOff(scene, random.pick(fleet.gateways)) },
    { name: 'SIGSTOP of a host', run: () => pause(scene, fleet.nameOf(random.pick(fleet.gateways))) },
  ];
  return [
    { name: 'a reboot and then a loss', weight: 2, run: rebootAndLose },
    { name: 'a vanished disk and then a loss', run: vanishAndLose },
    { name: 'a power failure everywhere', run: () => cutAllPower(scene) },
    ...(fleet.gateways.length > 1 ? amongHosts : []),
  ];
}

/** Cuts a host's power under writes, which go on if there are other hosts. The healing starts it again. */
async function reboot(scene: Scene<HostFleet>, host: number): Promise<void> {
  const { fleet, log } = scene;
  log(`host ${host} reboots`);
  await keepsWriting(scene, [host], async () => {
    await fleet.cutPower(host);
    if (fleet.runningGateways.length > 0) await writesOn(scene);
  });
}

async function cutAllPower({ fleet, random }: Scene<HostFleet>): Promise<void> {
  await Promise.all(fleet.gateways.map((host) => fleet.cutPower(host)));
  await sleep(random.between(0, 3000));
}

async function cutOff(scene: Scene<HostFleet>, host: number): Promise<void> {
  const { fleet, network, random, log } = scene;
  log(`host ${host} is cut off from all others`);
  await keepsWriting(scene, [host], async () => {
    await network.cut(
      cutsBetween(
        [host],
        fleet.gateways.filter((other) => other !== host),
      ),
    );
    await sleep(random.between(5000, 35_000));
  });
}

/**
 * Heals, and then destroys as many disks as the layout may lose at once. Everything must stay readable. Empty disks and
 * new machines take their places.
 */
async function loseAfterHealing(scene: Scene<HostFleet>, spared: number | undefined): Promise<void> {
  const { fleet, workload, log } = scene;
  await heal(scene);
  await whole(scene, 'the first fault');
  const bays = pickLoss(scene, spared);
  const hosts = fleet.gateways.filter((host) => fleet.baysOf(host).every((bay) => bays.includes(bay)));
  // A write may be acknowledged without all its shards, so none may come between the check and the loss.
  await workload.paused(async () => {
    await checkProtection(scene);
    log(
      `lost for good: nodes ${bays.map(({ node }) => node).join(', ')}; hosts ${hosts.join(', ') || 'none'}`,
    );
    await Promise.all(hosts.map((host) => fleet.kill(fleet.nameOf(host))));
    for (const { disk } of bays) await disk.replace();
    await readsWithout(scene, bays);
  });
  if (fleet.bays.length - bays.length > fleet.code.data) await writesOn(scene);
  for (const host of hosts) await fleet.install(host);
  for (const bay of bays) await fleet.markReplaced(bay);
}

/** Picks a zone, or else a host, other than that of `spared`. A single host loses disks, with at most one replica. */
function pickLoss({ fleet, random }: Scene<HostFleet>, spared: number | undefined): Bay[] {
  if (fleet.gateways.length === 1) {
    const withReplica = random.pick(fleet.bays.filter(({ replica }) => replica !== undefined));
    return [withReplica, ...fleet.bays.filter(({ replica }) => replica === undefined)].slice(
      0,
      fleet.code.parity,
    );
  }
  const domainOf = ({ zone, host }: Bay): string | number => zone ?? host;
  const sparedDomain = fleet.bays.filter(({ host }) => host === spared).map(domainOf)[0];
  const lost = random.pick(
    [...new Set(fleet.bays.map(domainOf))].filter((domain) => domain !== sparedDomain),
  );
  return fleet.bays.filter((bay) => domainOf(bay) === lost);
}
