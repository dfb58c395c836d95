/** The same loads for s3d and a peer, and the table of their ratios. */
import { setTimeout as sleep } from 'node:timers/promises';
import { mapConcurrently } from '../../../base/async/concurrently.ts';
import { Random } from '../../sim/random.ts';
import { print } from '../print.ts';
import { kib, mib, range, type Series } from './client.ts';
import { describeWork, workBetween, type Counters } from './counters.ts';
import { Store, type StoreOptions } from './store.ts';

/** Targets as multiples of MinIO's figures, by the number of disks. */
type Targets = Readonly<Partial<Record<number, number>>>;

interface Cell {
  readonly name: string;
  readonly series: Series;
  readonly clients: number;
  /** Numbers of the objects, in the order of the requests. */
  readonly objects: readonly number[];
  readonly maxDiskTime?: Targets;
  readonly minRate?: Targets;
}

interface Group {
  readonly puts: readonly Cell[];
  readonly gets: readonly Cell[];
}

interface Result {
  readonly cell: Cell;
  readonly perSecond: number;
  /** Work of all disks for one request. */
  readonly each: Counters;
}

const crowd = { name: 'crowd', sizeBytes: 32 * mib };
const alone = { name: 'alone', sizeBytes: 32 * mib };
const medium = { name: 'medium', sizeBytes: mib };
const small = { name: 'small', sizeBytes: 64 * kib };
const serial = { name: 'serial', sizeBytes: 64 * kib };
/** The lowest rates of 0.16.0 with many small requests at once. */
const minRate = { 4: 1.3, 12: 1.4 };
const idleSeconds = 15;

/** The cells by the size of their objects. No object is read twice, so each GET is cold. */
export const cellGroups = {
  large: {
    puts: [
      { name: 'put-32M-x8', series: crowd, clients: 8, objects: range(24), maxDiskTime: always(0.9) },
      { name: 'put-32M-x1', series: alone, clients: 1, objects: range(4), maxDiskTime: always(1) },
    ],
    gets: [
      { name: 'get-32M-x1', series: alone, clients: 1, objects: range(4) },
      {
        name: 'get-32M-x1-of-crowd',
        series: crowd,
        clients: 1,
        objects: [1, 9, 17],
        maxDiskTime: always(0.9),
      },
      {
        name: 'get-32M-x6-of-crowd',
        series: crowd,
        clients: 6,
        objects: [3, 11, 19, 6, 14, 22],
        maxDiskTime: always(0.5),
      },
    ],
  },
  medium: {
    puts: [{ name: 'put-1M-x16', series: medium, clients: 16, objects: range(300), minRate }],
    gets: [{ name: 'get-1M-x16', series: medium, clients: 16, objects: mixed(range(300, 2)), minRate }],
  },
  small: {
    puts: [
      { name: 'put-64K-x32', series: small, clients: 32, objects: range(1500), minRate },
      {
        name: 'put-64K-x1',
        series: serial,
        clients: 1,
        objects: range(60),
        maxDiskTime: { 4: 1.8, 12: 1.3 },
      },
    ],
    gets: [{ name: 'get-64K-x16', series: small, clients: 16, objects: mixed(range(1500, 5)), minRate }],
  },
} as const satisfies Record<string, Group>;

/** Runs the cells on a new store, and prints a line for each. */
export async function measureCells(options: StoreOptions, groups: readonly Group[]): Promise<Result[]> {
  await using stack = new AsyncDisposableStack();
  const store = await Store.create(stack, options);
  const results: Result[] = [];
  await store.startSlow();
  for (const cell of groups.flatMap(({ puts }) => puts))
    results.push(await measure(store, { cell, method: 'put' }));
  await store.restartCold();
  for (const cell of groups.flatMap(({ gets }) => gets))
    results.push(await measure(store, { cell, method: 'get' }));

  const before = await store.disks.counters();
  await sleep(1000 * idleSeconds);
  const idle = workBetween([before, await store.disks.counters()], idleSeconds);
  print(`${store.name.padEnd(6)}${'idle-second'.padEnd(31)}each: ${describeWork(idle)}`);
  return results;
}

/**
 * Prints our figures as multiples of the peer's.
 * @param targetsFor number of disks whose targets are shown; undefined if the peer isn't MinIO
 */
export function printRatios(
  [ours, theirs]: readonly [readonly Result[], readonly Result[]],
  targetsFor: number | undefined,
): void {
  print('| cell | rate | disk time | seeks (peer) | flushes (peer) | target |');
  print('|---|---|---|---|---|---|');
  for (const [at, { cell, perSecond, each }] of ours.entries()) {
    const peer = theirs[at];
    if (peer === undefined) continue;
    const rate = perSecond / peer.perSecond;
    const diskTime = each.busySeconds / peer.each.busySeconds;
    const both = (name: keyof Counters): string => `${each[name].toFixed(1)} (${peer.each[name].toFixed(1)})`;
    const target = targetsFor === undefined ? '' : verdict(cell, { disks: targetsFor, rate, diskTime });
    const columns = [cell.name, rate.toFixed(2), diskTime.toFixed(2), both('seeks'), both('flushes'), target];
    print(`| ${columns.join(' | ')} |`);
  }
}

function verdict(
  cell: Cell,
  { disks, rate, diskTime }: Record<'disks' | 'rate' | 'diskTime', number>,
): string {
  const [most, least] = [cell.maxDiskTime?.[disks], cell.minRate?.[disks]];
  if (most !== undefined) return `disk time at most ${most}: ${diskTime <= most ? 'holds' : 'MISSED'}`;
  if (least !== undefined) return `rate at least ${least}: ${rate >= least ? 'holds' : 'MISSED'}`;
  return '';
}

async function measure(
  store: Store,
  { cell, method }: { cell: Cell; method: 'put' | 'get' },
): Promise<Result> {
  const before = await store.disks.counters();
  const startMs = performance.now();
  const outcomes = await mapConcurrently(cell.objects, cell.clients, (i) =>
    store.client[method](cell.series, i),
  );
  const seconds = (performance.now() - startMs) / 1000;
  const each = workBetween([before, await store.disks.counters()], outcomes.length);
  const failed = outcomes.filter((hasSucceeded) => !hasSucceeded).length;
  const perSecond = (outcomes.length - failed) / seconds;
  const rate = `${perSecond.toFixed(1).padStart(7)}/s`;
  print(
    `${store.name.padEnd(6)}${cell.name.padEnd(20)}${rate}  each: ${describeWork(each)}; ${failed} failed`,
  );
  return { cell, perSecond, each };
}

function always(target: number): Targets {
  return { 4: target, 12: target };
}

/** Returns the numbers in an order that is random, but the same in each run. */
function mixed(numbers: readonly number[]): number[] {
  return new Random(1).shuffled(numbers);
}
