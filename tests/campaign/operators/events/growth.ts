/** Stores that get more disks or hosts, or give a disk up. */
import { join } from 'node:path';
import { becomeWhole, takeAway } from '../checks.ts';
import { probe, type OperatorEvent, type Scene } from '../scene.ts';
import { installHosts, setServerLine, volumesOf, type Shape } from '../stores.ts';
import { Violation } from '../violation.ts';

const isSmallMachine = ({ hosts, disks }: Shape): boolean => hosts === 1 && disks < 6;
const withMoreDisks = (shape: Shape): Shape => ({ ...shape, disks: disksAfter(shape.disks) });

export const growth: readonly OperatorEvent[] = [
  {
    name: 'more-folders',
    fits: (shape) => shape.command === 'server' && isSmallMachine(shape),
    reshape: withMoreDisks,
    run: moreFolders,
  },
  { name: 'disk-add', fits: isSmallMachine, reshape: withMoreDisks, run: diskAdd },
  {
    name: 'more-hosts',
    fits: ({ command, hosts, disks }) => command === 'server' && hosts < 4 && disks < 6,
    reshape: (shape) => ({ ...shape, hosts: hostsAfter(shape.hosts) }),
    run: moreHosts,
  },
  {
    name: 'init-grow',
    fits: ({ command, hosts, disks }) => command === 'init' && hosts === 1 && disks > 1,
    reshape: (shape) => ({ ...shape, hosts: 3, disks: 2 }),
    run: initGrow,
  },
  {
    name: 'mistyped-line',
    fits: ({ command, hosts }) => command === 'server' && hosts === 1,
    run: mistypedLine,
  },
];

function disksAfter(disks: number): number {
  return disks === 1 ? 4 : disks + 2;
}

function hostsAfter(hosts: number): number {
  return Math.max(3, hosts + 1);
}

/** Mounts empty disks in the only machine, and returns their paths. */
async function addBays({ site: { first } }: Scene): Promise<string[]> {
  const paths: string[] = [];
  for (const count = disksAfter(first.bays.length); first.bays.length < count;)
    paths.push((await first.addBay()).path);
  return paths;
}

async function restartWith(scene: Scene, volumes: readonly string[]): Promise<void> {
  const { site, killer, log } = scene;
  await scene.move?.strike();
  log(`the line is now: s3d server ${volumes.join(' ')}`);
  await Promise.all(site.machines.map((machine) => machine.stop()));
  setServerLine(site, volumes);
  await killer.start(site.machines);
}

/** Waits under load until the step has brought its protection, with no further command than those advised. */
async function becomeProtected(scene: Scene, { startsWithoutAny = true } = {}): Promise<void> {
  const { withoutStop, withoutLoss } = scene.claim;
  scene.claim = {
    withoutStop: Math.max(withoutStop, startsWithoutAny ? 1 : 0),
    withoutLoss: Math.max(withoutLoss, 1),
    hosts: scene.site.machines.length > 1 ? 1 : 0,
  };
  await probe(scene);
  await becomeWhole(scene);
}

async function moreFolders(scene: Scene): Promise<void> {
  await addBays(scene);
  await restartWith(scene, volumesOf(scene.site));
  await becomeProtected(scene);
}

async function diskAdd(scene: Scene): Promise<void> {
  const { site, store, operator } = scene;
  const paths = await addBays(scene);
  await scene.move?.strike();
  if (!(await operator.type(site.first, ['disk', 'add', ...paths])))
    throw new Violation('s3d disk add is refused');
  if (store.command === 'server') setServerLine(site, volumesOf(site));
  await operator.restartIfTold();
  await becomeProtected(scene, { startsWithoutAny: !store.hasSecretsOnDataDisk });
  // `health` can't promise a start without that disk, but the manual promises that the running store goes on.
  if (store.hasSecretsOnDataDisk) await takeAway(scene, site.first.bays.slice(0, 1));
}

async function moreHosts(scene: Scene): Promise<void> {
  const { site } = scene;
  for (const count = hostsAfter(site.machines.length); site.machines.length < count;)
    await site.addMachine(site.first.bays.length);
  await restartWith(scene, volumesOf(site));
  await becomeProtected(scene);
}

async function initGrow(scene: Scene): Promise<void> {
  const { site, operator, killer } = scene;
  const { first } = site;
  const added = [await site.addMachine(2), await site.addMachine(2)] as const;
  const hosts = site.machines.map(({ address }) => address).join();
  const disks = added[0].bays.map(({ path }) => path).join();
  if (!(await operator.type(first, ['init', '-grow', '-hosts', hosts, '-disks', disks])))
    throw new Violation('s3d init -grow is refused');
  await installHosts(added, first.home.outside);
  await operator.restartIfTold();
  await killer.start(site.machines);
  await becomeProtected(scene);
}

/** A start with a folder that is no disk must leave the store as it was, whether it is refused or not. */
async function mistypedLine(scene: Scene): Promise<void> {
  const { site, random } = scene;
  const right = volumesOf(site);
  const wrong = join(site.view, 'disc1');
  await restartWith(
    scene,
    random.pick(
      [
        [...right, wrong],
        [...right.slice(1), wrong, `${wrong}1`],
      ].slice(0, right.length),
    ),
  );
  await probe(scene);
  await restartWith(scene, right);
}
