import { globSync, readFileSync, statSync } from 'node:fs';
import { rename } from 'node:fs/promises';
import { join } from 'node:path';
import { syncDirectory } from '../../base/files/durable_files.ts';
import type { Random } from '../sim/random.ts';
import { Ledger, LostWriteError } from './ledger.ts';
import { LostStateError, until, type Machine } from './machine.ts';

interface Trial {
  /** It has had `s3d init`, and its power is off. */
  readonly machine: Machine;
  readonly cuts: number;
  readonly random: Random;
  readonly report: (line: string) => void;
}

export const scenarios = { control, 'first-start': firstStart, load, compaction, repair };

/** Without syncs, acknowledged writes must get lost. Otherwise the other scenarios prove nothing. */
async function control(trial: Trial): Promise<void> {
  const { machine } = trial;
  const ledger = await begin(trial);
  // The kernel writes its cache out by itself from time to time, so one cut may find nothing to lose.
  for (let cut = 0; cut < 3; cut++) {
    await machine.powerOff();
    machine.preloads = ['./no_sync_preload.ts'];
    await machine.powerOn();
    await write(ledger, 20);
    await machine.disks.cut(0);
    await machine.powerOff();
    machine.preloads = [];
    try {
      await machine.powerOn();
      await ledger.verify();
    } catch (error) {
      // The store may notice the loss by itself, and refuse to go on.
      const refusal = /^s3d: .*(?:older copy|damaged).*/m.exec(readFileSync(machine.logFile, 'utf8'))?.[0];
      const loss =
        error instanceof LostWriteError || error instanceof LostStateError ? error.message : refusal;
      if (loss === undefined) throw error;
      trial.report(`loses data without syncs, as it must: ${loss}`);
      return;
    }
    trial.report('this cut lost nothing');
  }
  throw new Error('a store without syncs has lost nothing');
}

/** Spreads the cuts evenly over the flushes of a first start. The second start must give a healthy store. */
async function firstStart(trial: Trial): Promise<void> {
  const { machine, cuts, random, report } = trial;
  const { disks } = machine;
  const restore = await disks.snapshot();
  await machine.powerOn();
  const flushes = await disks.cut(0);
  const step = Math.max(1, flushes / cuts);
  for (let place = random.float() * step; place < flushes; place += step) {
    const flush = Math.floor(place) + 1;
    await machine.powerOff();
    await restore();
    await disks.powerOn();
    report(`cut at flush ${flush} of ${flushes}`);
    const cut = disks.cut(flush);
    const server = machine.spawn();
    // This start may need fewer flushes than the one that was counted.
    await Promise.race([cut, until('the start', () => !server.running || server.stdout.length > 0)]);
    await machine.powerOff();
    const ledger = await begin(trial);
    await write(ledger, 1);
    await ledger.verify();
    await machine.assertUndamaged();
    await machine.run('admin', 'health');
  }
}

function load(trial: Trial): Promise<void> {
  return cutUnderLoad(trial, (ledger) => Promise.resolve(Math.floor(ledger.acknowledged / 100)));
}

/** Cuts when a shard node has begun to copy live shards, or without shard nodes, when LevelDB has begun to merge tables. */
function compaction(trial: Trial): Promise<void> {
  const { machine } = trial;
  machine.preloads = ['../campaign/small_memory_preload.ts', './small_segments_preload.ts'];
  return cutUnderLoad(trial, async () => {
    if (machine.disks.paths.length === 1)
      return readFileSync(join(machine.basePath, 'state/LOG'), 'utf8').split('Compacting').length;
    const admin = await machine.caller('admin');
    const { body } = await admin.call({ method: 'GET', path: '/metrics' }).finally(() => admin.close());
    const lines = body.toString().matchAll(/^s3d_compaction_moved_bytes_total\S* (\S+)/gm);
    return lines.reduce((sum, [, bytes]) => sum + Number(bytes), 0);
  });
}

/** Cuts while a new disk is filled. When repair has ended, that disk and one other must be enough for every object. */
async function repair(trial: Trial): Promise<void> {
  const { machine, cuts, random, report } = trial;
  const { disks } = machine;
  const ledger = await begin(trial);
  for (let cut = 0; cut < cuts; cut++) {
    await write(ledger, 150);
    const [, ...dataDisks] = disks.paths;
    const path = random.pick(dataDisks);
    await machine.run('admin', 'heal', 'start', '-wait');
    await machine.powerOff();
    await disks.replace(disks.paths.indexOf(path));
    await disks.powerOn();
    await machine.run('disk', 'replace', path);
    machine.spawn();
    await until('the first rebuilt shards', () => shardBytes(path) > 100_000);
    await disks.cut(random.between(1, 10));
    await machine.powerOff();
    await disks.powerOn();
    const leftBytes = shardBytes(path);
    await machine.start();
    await ledger.verify();
    await machine.run('admin', 'heal', 'status', '-wait');
    await machine.assertUndamaged();
    report(`cut when the new disk had ${leftBytes} of ${shardBytes(path)} bytes`);

    const others = dataDisks.filter((other) => other !== path).slice(0, 2);
    for (const [from, to] of [
      ['shards', 'hidden'],
      ['hidden', 'shards'],
    ] as const) {
      await machine.powerOff();
      await disks.powerOn();
      for (const other of others) {
        await rename(join(other, from), join(other, to));
        await syncDirectory(other);
      }
      await machine.start();
      await ledger.verify();
    }
  }
}

function shardBytes(disk: string): number {
  const segments = globSync(join(disk, 'shards/**/*.seg'));
  return segments.reduce((sum, path) => sum + (statSync(path, { throwIfNoEntry: false })?.size ?? 0), 0);
}

/** Makes each cut a few flushes after `progress` has risen. */
async function cutUnderLoad(trial: Trial, progress: (ledger: Ledger) => Promise<number>): Promise<void> {
  const { machine, cuts, random, report } = trial;
  const ledger = await begin(trial);
  for (let cut = 0; cut < cuts; cut++) {
    await write(ledger, 20);
    const before = await progress(ledger);
    // Only the cut may end the load.
    const writing = ledger.write(() => false);
    await Promise.race([
      writing,
      until('the moment of the cut', async () => (await progress(ledger)) > before),
    ]);
    const flush = await machine.disks.cut(random.between(1, 10));
    await machine.powerOff();
    await Promise.allSettled([writing]);
    report(`cut at flush ${flush}, after ${ledger.acknowledged} acknowledged writes in all`);
    await machine.powerOn();
    await ledger.verify();
    await machine.assertUndamaged();
  }
}

async function begin({ machine, random }: Trial): Promise<Ledger> {
  await machine.powerOn();
  return Ledger.create(await machine.caller('s3'), random);
}

function write(ledger: Ledger, count: number): Promise<void> {
  const goal = ledger.acknowledged + count;
  return ledger.write(() => ledger.acknowledged >= goal);
}
