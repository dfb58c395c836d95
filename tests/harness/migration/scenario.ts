import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Random } from '../../sim/random.ts';
import { checkContents, checkListings, type Folder } from './model.ts';
import { PlainClient } from './plain_client.ts';
import type { Source } from './sources.ts';
import type { Target } from './target.ts';
import { watchPath } from './watched_path.ts';
import { takeStep } from './workload.ts';

const clients = 3;
const kills = 3;
/** Steps of each client before the copying begins, so that even a small run meets keys that haven't arrived. */
const earlySteps = 30;

interface Scenario {
  readonly source: Source;
  /** What the source holds. */
  readonly original: readonly Folder[];
  readonly target: Target;
  readonly random: Random;
}

/**
 * Moves all buckets while clients use them through s3d, which is killed three times during the copying.
 * @throws AssertionError at the first wrong answer, if s3d ends up with other versions than the model, or if the source changes
 */
export async function moveUnderFaults({
  source,
  original,
  target,
  random,
}: Scenario): Promise<{ readonly steps: number; readonly kills: number }> {
  const folders = structuredClone(original);
  const keyCount = folders.reduce((sum, { keys }) => sum + keys.size, 0);
  const methods = new Set<string | undefined>();
  const fetched = new Set<string>();
  const counts = { steps: 0, kills: 0 };
  let isCopying = false;
  // The kills follow the progress and not the clock, so they hit the copying on any machine.
  using path = await watchPath(source.url, ({ method, url = '' }) => {
    methods.add(method);
    if (!isCopying || method !== 'GET' || !target.isUp) return;
    fetched.add(url.split('?')[0]!);
    if (counts.kills === kills || fetched.size < (keyCount * (counts.kills + 1)) / (kills + 3)) return;
    counts.kills++;
    target.kill();
  });
  const runClients = async (goesOn: (step: number) => boolean): Promise<void> => {
    const running = Array.from({ length: clients }, async (_, client) => {
      const own = folders.filter((_, at) => at % clients === client);
      const choices = random.fork();
      for (let step = 0; goesOn(step); step++, counts.steps++) {
        await takeStep(target, { folder: choices.pick(own), random: choices });
        // Without a pause, the clients of a small run would replace all keys before they are copied.
        if (isCopying) await sleep(Math.max(10, 50_000 / keyCount));
      }
    });
    await Promise.all(running).catch(async (cause: unknown) => {
      throw new Error(`a client got a wrong answer; the log ends with:\n${await target.complaints()}`, {
        cause,
      });
    });
  };

  await target.addRemote(path.url);
  await target.admin('jobs', 'pause', 'migration');
  await target.admin('migrate', 'start', 'old');
  await runClients((step) => step < earlySteps);
  isCopying = true;
  const operate = async (): Promise<void> => {
    await target.read(() => target.admin('jobs', 'resume', 'migration'));
    await target.read(() => target.admin('migrate', 'start', 'old', '-wait'));
    await target.admin('migrate', 'verify');
    await target.admin('migrate', 'finish');
  };
  await Promise.all(
    [operate(), runClients(() => isCopying)].map((work) => work.finally(() => (isCopying = false))),
  );
  assert.equal(counts.kills, kills);

  // From here on, a version that is still at the source can't be read.
  await target.admin('remote', 'remove', 'old');
  path[Symbol.dispose]();
  await target.attempt(async (client) => {
    await checkListings(client, folders);
    await checkContents(client, folders);
  });
  assert.deepEqual(methods, new Set(['GET', 'HEAD']));
  await using old = new PlainClient(source);
  await checkListings(old, original);
  return counts;
}
