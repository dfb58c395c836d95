import { inspect } from 'node:util';
import type { RouteStatus } from '../../backend/replication/control.ts';
import { describe, Violation } from './model.ts';
import { isSite, Scene, type Party } from './scene.ts';
import { oddKeys, sides, type Script, type Step } from './script.ts';
import { take } from './steps.ts';
import { bucket } from './store.ts';

const maxRounds = 8;

/** Plays a script, and returns the first promise that it breaks. `trace` gets each step with the buckets after it. */
export async function play(script: Script, trace?: (line: string) => void): Promise<Violation | undefined> {
  await using scene = await Scene.open(script.setup);
  const run = async (step: Step): Promise<void> => {
    trace?.(JSON.stringify(step));
    await take(scene, step);
    for (const { model } of scene.parties)
      trace?.(
        `    ${model.name}: ${model.now.versions.map((one) => `${one.key} ${describe(one)}`).join(', ')}`,
      );
  };
  try {
    for (const step of script.steps) await run(step);
    await settle(scene, run);
    return undefined;
  } catch (error) {
    if (error instanceof Violation) return error;
    return new Violation(`no error without a fault (${String(error).slice(0, 40)})`, inspect(error));
  }
}

/** Ends all faults. Then all work must come to an end, because a store that does nothing would keep every other promise. */
async function settle(scene: Scene, run: (step: Step) => Promise<void>): Promise<void> {
  await run({ at: 'east', do: 'outage', of: 'none' });
  for (const at of sides) {
    await run({ at, do: 'space', left: 'plenty' });
    await run({ at, do: 'quota', isFull: false });
    await run({ at, do: 'retry' });
  }
  for (let round = 0; ; round++) {
    await run({ at: 'east', do: 'wait', hours: 2 });
    await run({ at: 'east', do: 'migrate verify' });
    await run({ at: 'east', do: 'migrate finish' });
    for (const at of sides) {
      // Moves may wait for a newer backup.
      if (round > 0) await run({ at, do: 'backup' });
      // The status asks for this if a version has changed whose copy is gone.
      if (round === 4) await run({ at, do: 'compare', mend: true });
      for (const name of ['migration', 'replication', 'gc', 'tiers'] as const)
        await run({ at, do: 'job', name });
    }
    const left = await workLeft(scene);
    if (left === undefined) break;
    if (round === maxRounds) throw left;
  }
  for (const at of sides) {
    await scene.observe(scene[at]);
    await run({ at, do: 'read' });
    await run({ at, do: 'compare', mend: false });
  }
}

async function workLeft(scene: Scene): Promise<Violation | undefined> {
  if (await scene.isMigrating()) {
    const { control } = scene.east.store.migration;
    return new Violation(
      'a migration ends',
      inspect([(await control.status(bucket))?.error, await control.report(bucket)], { depth: 3 }),
    );
  }
  for (const party of scene.parties.filter(isSite)) {
    const receiver = scene.other(party);
    const [route] = await party.store.replicator.status(bucket);
    if (route !== undefined && (await receiver.store.versioning()) === 'Enabled') {
      const { failures, backlog } = route;
      // A refused version holds up the newer ones of its key.
      const excused = failures.filter((failure) => mayFail(party, receiver, failure)).map(({ key }) => key);
      const isExplained = excused.length > 0 && failures.every(({ key }) => excused.includes(key));
      if (route.isBackfilling || route.isUnconfirmed || (backlog > 0 && !isExplained))
        return new Violation('a queue empties', inspect(route));
    }
    const [tier] = await party.store.engine.tiers.list();
    if (tier?.isRecalled === true && tier.versions > 0) return new Violation('a recall ends', inspect(tier));
  }
  return undefined;
}

/** Returns whether a version has one of the reasons to stay FAILED that the manual names. */
function mayFail(
  sender: Party,
  receiver: Party,
  { key, versionId, error }: RouteStatus['failures'][number],
): boolean {
  const theirs = receiver.model.history(key);
  if (error.startsWith('its deletion')) {
    const isLocked = theirs.some(
      (one) => one.versionId === versionId && one.changes.some(({ wasLocked }) => wasLocked),
    );
    return !isSite(receiver) || (isLocked && error.includes('protects this version'));
  }
  if (isSite(receiver)) return versionId === 'null' && theirs.some((one) => one.versionId === 'null');
  if (!error.includes('newer version')) return oddKeys.includes(key) || error.includes('NotImplemented');
  return theirs.some(({ changes }) => !changes.every((one) => sender.model.has(one)));
}
