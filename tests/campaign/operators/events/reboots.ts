/** Boots at which something is not as it was. */
import { createHash } from 'node:crypto';
import { cp } from 'node:fs/promises';
import { join } from 'node:path';
import type { Bay } from '../bay.ts';
import { becomeWhole } from '../checks.ts';
import {
  boot,
  chooseBays,
  hasSpareDisks,
  insist,
  namesOf,
  powerOff,
  probe,
  readEverything,
  type OperatorEvent,
  type Scene,
} from '../scene.ts';
import { Violation } from '../violation.ts';

const dayMs = 86_400_000;
/** The clocks begin this far behind and end up right, because TLS checks certificates by the true time. */
export const powerOffMs = 10 * dayMs;

export const reboots: readonly OperatorEvent[] = [
  { name: 'all-late', fits: () => true, run: (scene) => mountLate(scene, scene.site.bays) },
  { name: 'some-late', fits: hasSpareDisks, run: someLate },
  { name: 'missing', fits: hasSpareDisks, run: missing },
  { name: 'swapped', fits: ({ disks }) => disks > 1, run: swapped },
  {
    name: 'foreign',
    fits: ({ command, hosts, disks }) => command === 'server' && hosts === 1 && disks > 2,
    run: foreign,
  },
  { name: 'host-away', fits: ({ hosts }) => hosts > 1, run: hostAway },
  // This story begins days in the past, where MinIO's clock can't follow. Its objects would be newer than the clients' writes.
  { name: 'power-off', fits: ({ move }) => move === undefined, run: longPowerOff },
];

async function mountLate(scene: Scene, late: readonly Bay[]): Promise<void> {
  await powerOff(scene);
  await boot(scene, late);
  await probe(scene);
  for (const bay of scene.random.shuffled(late)) await bay.mount();
  await probe(scene);
}

async function someLate(scene: Scene): Promise<void> {
  await mountLate(scene, await chooseBays(scene, scene.random.between(1, scene.site.bays.length - 1)));
}

/** The disks stay away until the operator is told to mount them. */
async function missing(scene: Scene): Promise<void> {
  await scene.client.stopLoad();
  await becomeWhole(scene);
  const away = await chooseBays(scene, scene.claim.withoutStop);
  await powerOff(scene);
  await boot(scene, away);
  await readEverything(scene, `after a boot without ${namesOf(away)}`);
  await probe(scene);
}

/** The operator neither swaps them back nor gives up a disk that is sound, so the store must use them. */
async function swapped(scene: Scene): Promise<void> {
  const { site, random, log } = scene;
  const [one, other] = random.shuffled(random.pick(site.machines).bays) as [Bay, Bay];
  const isLate = random.chance(0.7);
  await powerOff(scene);
  log(`swapping ${namesOf([one, other])}`);
  [one.disk, other.disk] = [other.disk, one.disk];
  await boot(scene, isLate ? [one, other] : []);
  // A later restart would hide a fault.
  await scene.killer.perhapsKillServer();
  for (const bay of [one, other]) await bay.mount();
  await probe(scene);
}

/** A disk dies, and uncovers the folder of a store that was once made below the mount points. */
async function foreign(scene: Scene): Promise<void> {
  const { site, random, killer } = scene;
  const { first } = site;
  await powerOff(scene);
  const { line } = first;
  const trial = first.bays.map((_, at) => `trial/${at}`);
  await first.powerOn();
  first.line = ['server', '--address', ':9100', ...trial];
  await killer.start([first]);
  await first.stop();
  first.line = line;
  const bay = random.pick(first.bays);
  await bay.die();
  await cp(join(first.home.outside, random.pick(trial)), bay.outside, { recursive: true });
  await first.powerOff('shutdown');
  await boot(scene, [bay]);
  if (!first.isRunning)
    throw new Violation(`one foreign folder prevents the start: ${(await first.output()).at(-1)}`);
  await readEverything(scene, 'beside a foreign folder');
  await probe(scene);
}

async function hostAway(scene: Scene): Promise<void> {
  const { site, client, random, log } = scene;
  await client.stopLoad();
  await becomeWhole(scene);
  const machine = random.pick(site.machines);
  await scene.move?.strike();
  log(`power cut on ${machine.name}`);
  await machine.powerOff('power cut');
  await readEverything(scene, `without ${machine.name}`);
  await probe(scene);
  await boot(scene);
}

/** Locks show the store's time: once `health` passes, one that has run out must be gone, and a longer one must hold. */
async function longPowerOff(scene: Scene): Promise<void> {
  const { site, client } = scene;
  const headers = { 'x-amz-bucket-object-lock-enabled': 'true' };
  await insist(scene, 'a bucket can be made', async () => {
    const answer = await client.call({ method: 'PUT', path: '/locked', headers });
    return answer?.status === 200 || answer?.status === 409;
  });
  const [short, long] = [await lockFor(scene, 1), await lockFor(scene, 30)];
  await powerOff(scene);
  site.clockOffsetMs += powerOffMs;
  await boot(scene);
  await probe(scene);
  await becomeWhole(scene);
  const isDeleted = async (path: string): Promise<boolean> =>
    (await client.call({ method: 'DELETE', path }))?.status === 204;
  await insist(scene, 'health passes, so a lock that ended nine days ago is gone', () => isDeleted(short));
  if (await isDeleted(long)) throw new Violation('a lock of 30 days has ended after 10');
}

/** Stores a locked version, and returns its path. */
async function lockFor(scene: Scene, days: number): Promise<string> {
  const body = Buffer.from('locked');
  const untilMs = Date.now() + scene.site.clockOffsetMs + days * dayMs;
  const headers = {
    'content-md5': createHash('md5').update(body).digest('base64'),
    'x-amz-object-lock-mode': 'COMPLIANCE',
    'x-amz-object-lock-retain-until-date': new Date(untilMs).toISOString(),
  };
  const path = `/locked/${days}-days`;
  let version = '';
  await insist(scene, 'an object can be locked', async () => {
    const answer = await scene.client.call({ method: 'PUT', path, headers, body });
    version = String(answer?.headers['x-amz-version-id']);
    return answer?.status === 200;
  });
  return `${path}?versionId=${version}`;
}
