import { Random, SimulatedDisk } from '../../base/files/testing/simulated_disk.ts';
import { isCrash } from '../../shards/store/testing/simulated_files.ts';

/** One store on one disk, and what its owner may expect of it at this moment. */
export interface History<World> {
  /** What the owner may expect of the store. */
  readonly world: World;
  readonly disk: SimulatedDisk;
}

/** A kind of store under test: how to use it, and what must hold after a crash. */
export interface Subject<World> {
  readonly name: string;
  empty(): World;
  /** Returns the number of writes that the store has acknowledged so far. */
  acknowledged(world: World): number;
  /** Returns a copy that later changes of the original don't affect. */
  copy(world: World): World;
  /** Runs one process: opens the store and works with it until the end or until the disk fails. */
  live(history: History<World>, random: Random): Promise<void>;
  /**
   * Opens the store after a crash or the end of a process, and checks its whole content.
   * @throws on any error
   */
  check(history: History<World>, random: Random): Promise<void>;
  /** Only opens and closes the store, for crashes during recovery. */
  open(history: History<World>): Promise<void>;
}

interface SearchOptions {
  readonly seed: number;
  /**
   * Number of outcomes that are tried for each crash. They differ in the unsynced sectors and directory entries that
   * survive.
   */
  readonly outcomes?: number;
}

const lives = 2;

/**
 * Runs a store on a simulated disk and tests a crash at every call that changes the disk: before each such call, the
 * disk is copied, crashed and opened again. In some histories, calls also fail or the disk fills up.
 * @returns the number of crashes, and of writes that the store acknowledged in the history
 * @throws Error that names seed, life and call
 */
export async function crashEverywhere<World>(
  subject: Subject<World>,
  options: SearchOptions,
): Promise<{ readonly crashes: number; readonly acknowledged: number }> {
  const { seed, outcomes = 2 } = options;
  const random = new Random(seed);
  let disk = new SimulatedDisk(random);
  const world = subject.empty();
  let crashes = 0;
  for (let life = 0; life < lives; life += 1) {
    provoke(disk, random);
    const moments: (History<World> & { readonly number: number })[] = [];
    const living = disk;
    living.observe = (number) => {
      moments.push({ number, disk: living.copy(new Random(0)), world: subject.copy(world) });
    };
    const where = (number: number): string => `${subject.name}, seed ${seed}, life ${life}, call ${number}`;
    await named(where(0), () => subject.live({ world, disk: living }, random));
    for (const moment of moments) {
      for (let outcome = 0; outcome < outcomes; outcome += 1) {
        const chance = new Random(((seed * 31 + life) * 4096 + moment.number) * 8 + outcome);
        await named(where(moment.number), () => crash(subject, moment, chance));
        crashes += 1;
      }
    }
    // The process ended, but not the machine. So the next life also sees what is only in the page cache.
    disk = living.afterProcessEnd();
    disk.capacityBytes = Infinity;
    await named(where(-1), () => subject.check({ world, disk }, random));
    disk = disk.afterProcessEnd();
  }
  return { crashes, acknowledged: subject.acknowledged(world) };
}

/** Crashes the copied disk, sometimes also the recovery after it, and checks the remaining content. */
async function crash<World>(subject: Subject<World>, moment: History<World>, chance: Random): Promise<void> {
  const world = subject.copy(moment.world);
  let disk = moment.disk.copy(chance).afterCrash();
  disk.capacityBytes = Infinity;
  while (chance.chance(0.25)) {
    disk.crashAt = 1 + chance.below(12);
    await unlessCrashed(() => subject.open({ world, disk }));
    disk.crash();
    disk = disk.afterCrash();
  }
  await subject.check({ world, disk }, chance);
}

/** Adds faults: in a third of the histories a call fails, in a fifth the disk fills up, and in some a new segment finds no space. */
function provoke(disk: SimulatedDisk, random: Random): void {
  if (random.chance(0.33)) {
    const failing = 5 + random.below(60);
    const fault = (['EIO', 'ENOSPC', 'ENOSPC', 'lose'] as const)[random.below(4)];
    disk.fault = ({ number }) => (number === failing ? fault : undefined);
  } else if (random.chance(0.3)) {
    disk.capacityBytes = 6000 + random.below(40_000);
  } else if (random.chance(0.2)) {
    let isDue = true;
    let created: string | undefined;
    disk.fault = ({ kind, path, number }) => {
      if (kind === 'create' && number > 10 && path.endsWith('.seg')) created ??= path;
      if (!isDue || kind !== 'write' || path !== created) return undefined;
      isDue = false;
      return 'ENOSPC';
    };
  }
}

/** Ignores the error that ends everything on a crashed machine. Other errors are thrown. */
async function unlessCrashed(action: () => Promise<void>): Promise<void> {
  try {
    await action();
  } catch (error) {
    if (!isCrash(error)) throw error;
  }
}

/** Returns whether the error means that the disk failed or is full, as a store reports it to its owner. */
export function isDiskTrouble(error: unknown): boolean {
  const code = error instanceof Error && 'code' in error ? String(error.code) : '';
  return /^(log_failed|log_full|index_damaged|EIO|ENOSPC)$/.test(code);
}

async function named(where: string, action: () => Promise<void>): Promise<void> {
  try {
    await action();
  } catch (error) {
    const text = error instanceof Error ? (error.stack ?? error.message) : String(error);
    throw new Error(`${where}: ${text}`, { cause: error });
  }
}
