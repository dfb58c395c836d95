import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Disk } from '../../../harness/disks.ts';
import { describeDelays, drawHangingDisk, drawSlowDisk } from '../../disk_delays.ts';
import { flipBit, writtenFiles } from '../../bit_flips.ts';
import { FaultNotPossibleError, type Fault } from '../../fault.ts';
import { databaseIds, nodeOnSmallDisk, type NodeFleet } from '../node_fleet.ts';
import { withBacklog } from './backlog.ts';
import { wholeMs, type Scene } from './scene.ts';

/** Bits are flipped only after this position of a segment, so that its header stays. */
const flipsFrom = 4096;

/** Returns the disk faults: lost, damaged and slow disks, and a full disk if there is a small one. */
export function diskFaults(scene: Scene<NodeFleet>): Fault[] {
  const { smallDisk } = scene.fleet;
  const faults: Fault[] = [
    { name: 'a wiped disk', run: () => wipe(scene) },
    { name: 'workers killed in partitions of a repair', isLong: true, run: () => wipeWithKills(scene) },
    { name: 'a disk from an older copy', run: () => useOlderCopy(scene) },
    { name: 'bit flips in segments', run: () => flipBits(scene) },
    { name: 'a slow disk', run: () => slow(scene) },
    { name: 'a disk that hangs', run: () => hang(scene) },
  ];
  if (smallDisk !== undefined) faults.push({ name: 'a full disk', run: () => fill(scene, smallDisk) });
  return faults;
}

async function wipe({ fleet, random, log }: Scene<NodeFleet>): Promise<void> {
  const id = random.pick(fleet.gateways);
  log(`node ${id} loses its disk`);
  await fleet.kill(`node-${id}`);
  await fleet.wipe(id);
  await sleep(random.between(0, 4000));
  await fleet.startNode(id);
}

function wipeWithKills(scene: Scene<NodeFleet>): Promise<void> {
  return withBacklog(scene, 'repair', async (killWorker) => {
    await wipe(scene);
    await killWorker();
  });
}

/** Simulates a power failure in which one disk is lost and then restored from its last snapshot. */
async function useOlderCopy({ fleet, random, log }: Scene<NodeFleet>): Promise<void> {
  const id = random.pick(fleet.gateways);
  log(`the disk of node ${id} is copied`);
  await fleet.kill(`node-${id}`);
  const copy = await fleet.copyDisk(id);
  await fleet.startNode(id);
  await sleep(random.between(5000, 20_000));
  log(`kill -9 of all nodes; node ${id} comes back with the copy`);
  // All nodes are killed at once, so that no process remembers the state of the node.
  const all = fleet.gateways;
  await Promise.all(all.map((node) => fleet.kill(`node-${node}`)));
  await fleet.restoreDisk(id, copy);
  await Promise.all(all.map((node) => fleet.startNode(node)));
}

async function flipBits(scene: Scene<NodeFleet>): Promise<void> {
  const { fleet, random, log, wholeness, onViolation } = scene;
  const id = random.pick(fleet.gateways);
  const files = await writtenFiles(join(fleet.directoryOf(id), 'log'), flipsFrom);
  const segments = files.filter(({ path }) => path.endsWith('.seg'));
  if (segments.length === 0) throw new FaultNotPossibleError(`node ${id} has nothing that could be damaged`);
  for (let i = 0; i < 20; i += 1)
    log(`node ${id}: ${await flipBit(random.pick(segments), random, flipsFrom)}`);
  // Reads all shards, because the scrubber would take days. All damage must be repaired before the next fault, or data
  // could be lost.
  const untilMs = performance.now() + wholeMs;
  for (;;) {
    const { missing } = await wholeness.look({ readAll: true });
    log(`${missing.length} shards are damaged or missing`);
    if (missing.length === 0) return;
    if (performance.now() > untilMs) {
      onViolation(`damage was not repaired: ${missing.slice(0, 5).join(', ')}`);
      return;
    }
    await sleep(3000);
  }
}

async function slow({ fleet, random, log }: Scene<NodeFleet>): Promise<void> {
  const name =
    random.chance(0.7) || fleet.postgres !== undefined
      ? `node-${random.pick(fleet.gateways)}`
      : `db-${random.pick(databaseIds)}`;
  const delays = drawSlowDisk(random);
  log(`the disk of ${name} is slow: ${describeDelays(delays)}`);
  await fleet.diskOf(name).slow(delays);
  await sleep(random.between(5000, 25_000));
  if (random.chance(0.3)) {
    log(`kill -9 ${name}, in the middle of what its disk does`);
    await fleet.kill(name);
  }
}

/** Makes a disk hang for some seconds, up to three times. */
async function hang({ fleet, random, log }: Scene<NodeFleet>): Promise<void> {
  const name =
    random.chance(0.7) || fleet.postgres !== undefined
      ? `node-${random.pick(fleet.gateways)}`
      : `db-${random.pick(databaseIds)}`;
  const disk = fleet.diskOf(name);
  for (let times = random.between(1, 3); times > 0; times -= 1) {
    const delays = drawHangingDisk(random);
    log(`the disk of ${name} hangs: ${describeDelays(delays)}`);
    await disk.slow(delays);
    await sleep(random.between(1000, 5000));
    await disk.heal();
    await sleep(random.between(500, 3000));
  }
}

async function fill({ random, log }: Scene<NodeFleet>, smallDisk: Disk): Promise<void> {
  await smallDisk.fill(200 * 1024 * 1024);
  log(`the disk of node ${nodeOnSmallDisk} is full`);
  await sleep(random.between(10_000, 20_000));
  await smallDisk.empty();
}
