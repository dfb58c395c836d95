import { unread } from '../../admin/cluster/verdict.ts';
import { readAgain, remainingDamage } from '../../backend/engine/content/damage_check.ts';
import { maxListedDamage, type Damage } from '../../backend/engine/content/damage_list.ts';
import { counted } from '../../base/text/counted.ts';
import { sharedReading } from '../metrics/reading.ts';
import { healthReading, type Feature, type FeatureGateway } from './feature.ts';

const pauseMs = { first: 5000, longest: 600_000 };
/** Anybody can ask for the health, so reading damaged objects again takes at most a hundredth of the time. */
const pausePerReadMs = 100;

/** Tells `health` of the objects that reads have found damaged. */
export const damage: Feature = {
  warnings: (gateway) => {
    const checkIfDue = checker(gateway);
    const read = sharedReading(
      async () => {
        const list = await remainingDamage(gateway.engine);
        checkIfDue(list);
        return list.length === 0 ? [] : [warningOf(list)];
      },
      { ...healthReading, keepMs: () => 1000 },
    );
    return async () => (await read()) ?? [unread('the list of damaged objects')];
  },
  suggestions: (gateway) => async () =>
    [...new Set((await remainingDamage(gateway.engine)).map(nameOf))].map((name) => ({
      problem: `${name} is damaged`,
      remedy: 'upload it again from a copy, or delete it; in a versioned bucket, delete that version',
    })),
};

function warningOf(list: readonly Damage[]): string {
  const count = counted(new Set(list.map(nameOf)).size, 'object', 'objects');
  const bound = list.length >= maxListedDamage ? 'at least ' : '';
  return `reads have failed on damaged or missing content of ${bound}${count}; check the disks`;
}

function nameOf({ bucket, key, versionId }: Damage): string {
  return `${JSON.stringify(key)}${versionId === undefined ? '' : ` (version ${versionId})`} of bucket ${bucket}`;
}

/** Returns the function that reads the listed objects again in the background, after ever longer pauses. */
function checker({ engine, context }: FeatureGateway<undefined>): (list: readonly Damage[]) => void {
  const stopping = new AbortController();
  let running: Promise<void> | undefined;
  let [pause, dueMs] = [pauseMs.first, 0];
  context.shutdown.add('the check of damaged objects', async () => {
    stopping.abort();
    await running;
  });
  const check = async (list: readonly Damage[]): Promise<void> => {
    const beganMs = engine.monotonicMs();
    for (const one of list) if (!stopping.signal.aborted) await readAgain(engine, one, stopping.signal);
    const nowMs = engine.monotonicMs();
    dueMs = nowMs + Math.max(pause, pausePerReadMs * (nowMs - beganMs));
    pause = Math.min(2 * pause, pauseMs.longest);
  };
  return (list) => {
    if (running !== undefined) return;
    if (list.length === 0) [pause, dueMs] = [pauseMs.first, 0];
    else if (engine.monotonicMs() >= dueMs) running = check(list).finally(() => (running = undefined));
  };
}
