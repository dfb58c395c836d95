import { setTimeout as sleep } from 'node:timers/promises';

import { becomeWhole, checkAfterEvent } from './checks.ts';
import { bucket, Client } from './client.ts';
import { powerOffMs } from './events/reboots.ts';
import { Killer } from './killer.ts';
import { fillByMinio } from './minio_past.ts';
import { Move } from './move.ts';
import { endMove } from './move_end.ts';
import { Operator } from './operator.ts';
import type { Plan } from './plan.ts';
import { hasSpareDisks, insist, writeSome, type Scene } from './scene.ts';
import { Site } from './site.ts';
import { makeStore } from './stores.ts';

interface Setting extends Pick<Scene, 'random' | 'patienceMs' | 'log'> {
  readonly program: string;
  readonly logDirectory: string;
}

/**
 * Makes the store of a plan, and lets its events happen.
 * @throws Violation at the first broken promise
 */
export async function play({ shape, events }: Plan, setting: Setting): Promise<void> {
  const { random, patienceMs, log } = setting;
  const hasFstab = random.chance(0.5);
  log(`fstab ${hasFstab ? 'names' : 'does not name'} the disks`);
  const clockOffsetMs = -powerOffMs * events.filter(({ name }) => name === 'power-off').length;
  await using site = await Site.open({ ...setting, hasFstab, clockOffsetMs });
  while (site.machines.length < shape.hosts) await site.addMachine(shape.disks);
  const past = shape.move && (await fillByMinio(site, random.fork()));
  await events[0]?.prepare?.(site);
  // A recode ends only after the epochs of killed processes, which by default last most of an hour.
  const settings = events.some(({ reshape }) => reshape !== undefined) ? '\n[gc]\nepoch = "8s"\n' : '';
  const store = await makeStore(site, { command: shape.command, settings });
  await using client = new Client({ site, store }, random.fork());
  const killer = new Killer({ site, log }, random.fork());
  const operator = new Operator({ site, store, client, killer, patienceMs, log });
  for (const [key, value] of past?.served ?? []) client.ledger.acknowledge(key, value, -Infinity);
  const move =
    past && new Move({ site, past, frees: shape.move === 'freed', patienceMs, log }, random.fork());
  const spare = hasSpareDisks(shape) ? 1 : 0;
  const claim = { withoutStop: spare, withoutLoss: spare, hosts: shape.hosts > 1 ? 1 : 0 };
  const scene: Scene = { site, store, client, operator, killer, move, random, patienceMs, log, claim };

  await Promise.all([events[0]?.found?.(scene) ?? killer.start(site.machines), move?.holdHalfway()]);
  await insist(scene, 'a bucket can be made', async () => {
    const answer = await client.call({ method: 'PUT', path: `/${bucket}` });
    return answer?.status === 200 || answer?.status === 409;
  });
  await writeSome(scene, 50);
  await becomeWhole(scene);
  client.startReading();
  for (const [at, event] of events.entries()) {
    log(`--- ${event.name}`);
    killer.arm();
    move?.arm({ isFirst: at === 0, isLast: at === events.length - 1 });
    client.startLoad();
    await sleep(random.below(1000));
    await event.run(scene);
    move?.assertStruck();
    await checkAfterEvent(scene);
  }
  if (past !== undefined) await endMove(scene, past);
  log(
    JSON.stringify({ ...client.counts, undone: client.ledger.undone, kills: killer.kills, ...scene.claim }),
  );
}
