/** File systems that lack something which a local disk has. */
import { cp } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Bay } from '../bay.ts';
import { boot, powerOff, probe, type OperatorEvent, type Scene } from '../scene.ts';
import type { Site } from '../site.ts';
import { Violation } from '../violation.ts';

export const volumes: readonly OperatorEvent[] = [
  { name: 'second-server', fits: ({ hosts }) => hosts === 1, run: secondServer },
  {
    name: 'mergerfs',
    fits: ({ hosts }) => hosts === 1,
    prepare: (site) => mountByMergerfs(site, 'cache.files=off'),
    found: foundOnMergerfs,
    run: reboot,
  },
];

/** Another machine mounts the same disks and runs the same line. Locks don't reach from one mount of bindfs to another. */
async function secondServer(scene: Scene): Promise<void> {
  const { site, client, killer, log } = scene;
  const { first } = site;
  const mounters = first.bays.map(({ mounter }) => mounter);
  await powerOff(scene);
  const second = Object.assign(await site.addMachine(0), { line: first.line, variables: first.variables });
  await cp(first.home.disk.path, second.home.outside, { recursive: true });
  for (const { disk } of first.bays) await second.addBay(disk);
  for (const bay of site.bays) bay.mounter = ['bindfs'];
  await boot(scene);
  await probe(scene);
  log(`${second.name} starts on the same disks`);
  for (const bay of second.bays) await bay.mount();
  client.startLoad();
  await killer.start([second]);
  for (let round = 0; round < 10; round++) {
    for (const through of [first, second]) await client.write({ through });
    await sleep(200);
  }
  await client.stopLoad();
  await probe(scene);
  log(`${second.name} has said: ${(await second.output()).at(-1)}`);
  await second.powerOff('shutdown');
  site.machines.pop();
  await powerOff(scene);
  for (const [at, bay] of first.bays.entries()) bay.mounter = mounters[at] ?? bay.mounter;
  await boot(scene);
}

async function mountByMergerfs({ bays }: Site, option: string): Promise<void> {
  const mounter: Bay['mounter'] = ['mergerfs', '-o', `${option},minfreespace=1M`];
  for (const bay of bays) {
    await bay.unmount();
    bay.mounter = mounter;
    await bay.mount();
  }
}

/** The first start works, or it names the option to mount with. */
async function foundOnMergerfs({ site, killer, log }: Scene): Promise<void> {
  await killer.start(site.machines);
  if (site.first.isRunning) return;
  await sleep(200);
  const refusal = (await site.first.output()).join('\n');
  log(refusal);
  const option = /cache\.files=(?!off)[\w-]+/.exec(refusal)?.[0];
  if (option === undefined) throw new Violation('the first start on mergerfs fails, and names no option');
  await mountByMergerfs(site, option);
  await killer.start(site.machines);
}

async function reboot(scene: Scene): Promise<void> {
  await powerOff(scene);
  await boot(scene);
  await probe(scene);
}
