/** The checks that follow each event. */

import type { Bay } from './bay.ts';
import { askHealth, type Report } from './health.ts';
import { chooseBays, insist, namesOf, readEverything, writeSome, type Scene } from './scene.ts';

/**
 * Lets the operator finish, and checks the store. On the way, it takes `health` at its word once.
 * @throws Violation
 */
export async function checkAfterEvent(scene: Scene): Promise<void> {
  const { site, client, operator, random } = scene;
  await client.stopLoad();
  // A claim that is made while the store still mends itself is the more likely to be false.
  const isEarly = random.chance(0.5);
  const { claim } = await operator.attend(
    'health passes',
    (report) => report.passes || (isEarly && report.claim.withoutStop > 0),
  );
  if (claim.withoutStop > 0) {
    const mounted = (await chooseBays(scene, Infinity)).filter(({ isMounted }) => isMounted);
    scene.log(`health says that ${claim.withoutStop} may fail`);
    await takeAway(scene, mounted.slice(0, claim.withoutStop));
  }
  await becomeWhole(scene);
  await readEverything(scene, 'while health passes');
  await insist(scene, 'the bucket can be listed', () => client.compareListing());
  client.ledger.closeOpenWrites();
  await writeSome(scene, 4);
  for (const bay of site.machines.flatMap(({ home, bays }) => [home, ...bays])) bay.condition = 'sound';
}

/** Lets the operator work until `health` passes and claims at least what it did. */
export async function becomeWhole(scene: Scene): Promise<void> {
  const { withoutStop, withoutLoss, hosts } = scene.claim;
  const isWhole = ({ passes, claim }: Report): boolean =>
    passes && claim.withoutStop >= withoutStop && claim.withoutLoss >= withoutLoss && claim.hosts >= hosts;
  const goal = `health passes, and ${withoutStop} disks may fail without a stop, ${withoutLoss} without a loss, or ${hosts} hosts`;
  scene.claim = (await scene.operator.attend(goal, isWhole)).claim;
}

/**
 * For events that may cost objects: `health` must fail for as long as one can't be read. The client then uploads them again.
 * @param isExcused says whether the event explains the loss of these keys
 */
export async function uploadLostObjects(
  scene: Scene,
  isExcused: (lost: readonly string[]) => boolean,
): Promise<void> {
  const { site, client, operator, log } = scene;
  await operator.attend(
    'health passes, or names an object',
    ({ passes, namesObject }) => passes || namesObject,
  );
  let lost = client.ledger.keys;
  await insist(scene, 'every object reads that the event has spared', async () => {
    lost = await client.read(lost, 20_000);
    return isExcused(lost);
  });
  for (const key of lost) {
    const isToldOrRead = async (): Promise<boolean> =>
      (await askHealth(site.first))?.passes === false || (await client.read([key], 20_000)).length === 0;
    if (key === lost.at(-1)) await insist(scene, `health fails while ${key} can't be read`, isToldOrRead);
    log(`${key} is lost, and is uploaded again`);
    await insist(scene, 'writes work', () => client.write({ key, sizeBytes: 20_000 }));
  }
  // Only the verification at the end of the copying takes a key out of the move's report.
  if (lost.length > 0 && scene.move !== undefined)
    await operator.type(site.first, ['admin', 'migrate', 'resume']);
}

/** Pulls disks out of the running machines, reads everything, and mounts them again. */
export async function takeAway(scene: Scene, bays: readonly Bay[]): Promise<void> {
  scene.log(`taking away ${namesOf(bays)}`);
  await Promise.all(bays.map((bay) => bay.pull()));
  await readEverything(scene, `without ${namesOf(bays)}, which may fail`);
  for (const bay of bays) await bay.mount();
}
