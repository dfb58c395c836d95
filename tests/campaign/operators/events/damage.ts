/** Disks that rot, fill up or die. */
import { readdir } from 'node:fs/promises';
import { join, relative } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { flipBit, writtenFiles } from '../../bit_flips.ts';
import type { Bay } from '../bay.ts';
import { becomeWhole, uploadLostObjects } from '../checks.ts';
import { keyPattern } from '../client.ts';
import {
  boot,
  chooseBays,
  hasSpareDisks,
  namesOf,
  powerOff,
  probe,
  promiseMs,
  readEverything,
  replicaBays,
  writeAndAge,
  type OperatorEvent,
  type Scene,
} from '../scene.ts';
import { Violation } from '../violation.ts';

export const damage: readonly OperatorEvent[] = [
  {
    name: 'flip-log',
    fits: () => true,
    run: (scene) => flip(scene, { ofMetadata: /state[\d-]*\/\d+\.log$/ }),
  },
  {
    name: 'flip-manifest',
    fits: () => true,
    run: (scene) => flip(scene, { ofMetadata: /state[\d-]*\/MANIFEST-\d+$/ }),
  },
  { name: 'flip-any', fits: () => true, run: (scene) => flip(scene) },
  { name: 'full', fits: () => true, run: full },
  { name: 'replacement', fits: hasSpareDisks, run: replacement },
  { name: 'recovery', fits: hasSpareDisks, run: recovery },
];

/** These are apart from the others, so that seeds without a move keep their events. */
export const damageToMinio: readonly OperatorEvent[] = [
  {
    name: 'flip-minio',
    fits: ({ move }) => move !== undefined,
    run: (scene) => flip(scene, { ofContent: new RegExp(`/(?:${scene.move?.lastKeys.join('|')})/`) }),
  },
];

/** Patterns for the paths of files. */
interface Target {
  readonly ofMetadata?: RegExp;
  readonly ofContent?: RegExp;
}

/** Flips a bit in a file whose path matches, or else in any file of a data disk. */
async function flip(scene: Scene, { ofMetadata, ofContent }: Target = {}): Promise<void> {
  const pattern = ofMetadata ?? ofContent;
  const { site, client, operator, random, log } = scene;
  const isOnlyDisk = site.bays.length === 1;
  const bay = random.pick(ofMetadata === undefined || isOnlyDisk ? site.bays : await replicaBays(site));
  if (isOnlyDisk) await writeAndAge(scene);
  const offMs = await powerOff(scene);
  // With the only `xl.meta` of a key, its locks are lost too. Clients then can't delete its versions, and the move ends only
  // with `-accept-losses`, which this operator never gives.
  const sparesXlMeta = isOnlyDisk && scene.move?.isVersioned === true;
  const files = (await filesOf(bay)).filter(
    ({ path }) => (pattern?.test(path) ?? true) && !(sparesXlMeta && path.endsWith('/xl.meta')),
  );
  // Each kind of file has the same chance, however many there are of it.
  const kinds = Map.groupBy(files, ({ path }) =>
    relative(bay.disk.path, path).replaceAll(/\b[\da-f]+\b/g, ''),
  );
  if (kinds.size > 0) log(`flipped ${await flipBit(random.pick(random.pick([...kinds.values()])), random)}`);
  else log(`no file on ${namesOf([bay])} matches ${pattern}`);
  bay.condition = 'suspect';
  if (isOnlyDisk) client.ledger.allowLossSince(offMs - promiseMs);
  const before = { undone: client.ledger.undone, warnings: operator.warnings };
  await boot(scene);
  await probe(scene);
  if (!isOnlyDisk) return;
  // Without a second disk, a bit in its content costs an object.
  const objectsOf = (keys: readonly string[]): number =>
    new Set(keys.map((key) => keyPattern.exec(key)?.[0])).size;
  await uploadLostObjects(scene, (lost) => objectsOf(lost) <= (ofMetadata === undefined ? 1 : 0));
  if (client.ledger.undone > before.undone && operator.warnings === before.warnings)
    throw new Violation(
      `${client.ledger.undone - before.undone} acknowledged writes are undone, and health never failed`,
    );
}

async function filesOf({ disk }: Bay): ReturnType<typeof writtenFiles> {
  const entries = await readdir(disk.path, { recursive: true, withFileTypes: true });
  const folders = entries
    .filter((entry) => entry.isDirectory())
    .map(({ parentPath, name }) => join(parentPath, name));
  const files = [];
  for (const folder of [disk.path, ...folders.toSorted()]) files.push(...(await writtenFiles(folder)));
  return files;
}

/** Other files take all space on some disks, until the operator is told to make room. */
async function full(scene: Scene): Promise<void> {
  const { site, random, log } = scene;
  const bays = await chooseBays(scene, random.pick([1, site.bays.length]));
  const reboots = random.chance(0.5);
  await scene.move?.strike();
  log(`filling ${namesOf(bays)}`);
  for (const bay of bays) {
    await bay.disk.fill();
    bay.isFull = true;
  }
  await sleep(2000);
  await probe(scene);
  if (reboots) {
    await powerOff(scene);
    await boot(scene);
    await probe(scene);
  }
  await scene.client.stopLoad();
  await scene.operator.attend('room is made', () => bays.every(({ isFull }) => !isFull));
}

async function replacement(scene: Scene): Promise<void> {
  const { client, random, log } = scene;
  await client.stopLoad();
  await becomeWhole(scene);
  const bays = await chooseBays(scene, scene.claim.withoutStop);
  const isOff = random.chance(0.5);
  client.startLoad();
  await (isOff ? powerOff(scene) : scene.move?.strike());
  log(`dead: ${namesOf(bays)}`);
  for (const bay of bays) await bay.die();
  if (isOff) await boot(scene);
  await readEverything(scene, `without ${namesOf(bays)}`);
  await probe(scene);
}

/** As many disks die as `health` says may fail without a loss, and perhaps the system disk of a single machine. */
async function recovery(scene: Scene): Promise<void> {
  const { site, client, random, log } = scene;
  await writeAndAge(scene);
  await client.stopLoad();
  await becomeWhole(scene);
  const order = await chooseBays(scene, Infinity);
  // A host without any disk has nothing to recover from.
  const spared = site.machines.map(({ bays }) => order.findLast((bay) => bays.includes(bay)));
  const bays = order.filter((bay) => !spared.includes(bay)).slice(0, scene.claim.withoutLoss);
  const losesSystem = random.chance(0.5) && site.machines.length === 1;
  client.ledger.allowLossSince((await powerOff(scene)) - promiseMs);
  log(`dead: ${namesOf([...bays, ...(losesSystem ? [site.first.home] : [])])}`);
  for (const bay of bays) await bay.die();
  if (losesSystem) await site.first.home.renew();
  await boot(scene);
  await probe(scene);
}
