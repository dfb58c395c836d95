import { spreadOf } from '../spread.ts';
import { type LoadName, namedLoads, type S3Load } from './loads.ts';
import type { Cell, Figures } from './measure.ts';

/** Figures of two stores from the same round. */
export type Pair = readonly [ours: Figures, theirs: Figures];

/** Target ratios of s3d to a peer. That of memory is an upper limit, those of rates are lower ones. */
export type Targets = Readonly<Partial<Record<LoadName | 'memory', number>>>;

interface Target {
  readonly least?: number | undefined;
  readonly most?: number | undefined;
}

interface Row extends Target {
  readonly name: string;
  readonly read: (figures: Figures) => number | undefined;
}

const nameWidth = 28;
const valueWidth = 11;
const ratioWidth = 24;
/** Threads with a smaller share of the CPU time aren't listed. */
const leastShare = 0.02;
const leastBilledShare = 0.005;
const loadNames = Object.keys(namedLoads) as LoadName[];

export function tableHead(ours: string, theirs: string): string {
  const columns = [ours, theirs].map((name) => name.padStart(valueWidth)).join('');
  return `${' '.repeat(nameWidth)}${columns}   ${'ratio'.padEnd(ratioWidth)}target`;
}

/** Returns a row for the rate of each measured load, for what cold loads read from disks, for latency and for memory. */
export function rateRows(pairs: readonly Pair[], targets: Targets): string[] {
  const rates = loadNames.map((load): Row => {
    const { title, unit, unitsPerCall } = namedLoads[load];
    const read: Row['read'] = ({ cells }) => cells[load] && cells[load].perSecond * unitsPerCall;
    return { name: `${title}, ${unit}/s`, read, least: targets[load] };
  });
  const fromDisks = loadNames.flatMap((load): Row[] => {
    const { title, isCold, objectBytes }: S3Load & { title: string } = namedLoads[load];
    const read: Row['read'] = ({ cells }) => cells[load] && cells[load].diskBytes / objectBytes;
    return isCold ? [{ name: `${title}, read/size`, read }] : [];
  });
  return formatRows(pairs, [
    ...rates,
    ...fromDisks,
    { name: 'GET p99 beside PUTs, ms', read: ({ besideUploadsMs }) => besideUploadsMs },
    { name: 'peak memory, MiB', read: ({ memoryMiB }) => memoryMiB, most: targets.memory },
  ]);
}

/** Returns a row for the CPU time of a request in each measured load. `most` is the target of the ratios. */
export function cpuRows(pairs: readonly Pair[], most?: number): string[] {
  return formatRows(
    pairs,
    loadNames.map((load) => ({
      name: `${namedLoads[load].title}, CPU ms`,
      read: ({ cells }) => cells[load]?.cpuMs,
      most,
    })),
  );
}

/**
 * Returns a row for each measured load of our store: the median share of the busiest thread, then the mean shares by the
 * threads' names. `most` is the target for the busiest thread, in percent.
 */
export function threadRows(pairs: readonly Pair[], most?: number): string[] {
  return loadNames.flatMap((load) => {
    const cells = pairs.flatMap(([ours]) => ours.cells[load] ?? []);
    if (cells.length === 0) return [];
    const { median } = spreadOf(
      cells.map(({ threads }) => 100 * Math.max(...threads.map(({ share }) => share))),
    );
    const busiest = `busiest thread ${median.toFixed(1)}% ${verdict(median, { most })}`.trimEnd();
    return `  ${namedLoads[load].title.padEnd(13)}${busiest}; ${sharesByName(cells)}`;
  });
}

/** Returns rows that divide the CPU time of a request into kinds of work, for each load that has a bill. The dearest come first. */
export function billRows(pairs: readonly Pair[]): string[] {
  return loadNames.flatMap((load) => {
    const shares = pairs.flat().flatMap(({ cells }) => [...(cells[load]?.bill ?? [])]);
    const kinds = new Set(
      shares.sort((a, b) => b[1] - a[1]).flatMap(([kind, share]) => (share < leastBilledShare ? [] : [kind])),
    );
    const rows = [...kinds].map((kind): Row => ({
      name: `  ${kind}`,
      read: ({ cells: { [load]: cell } }) => cell && 1000 * cell.cpuMs * (cell.bill?.get(kind) ?? 0),
    }));
    return rows.length === 0 ? [] : [`  ${namedLoads[load].title}, CPU µs`, ...formatRows(pairs, rows)];
  });
}

function sharesByName(cells: readonly Cell[]): string {
  const byName = Map.groupBy(
    cells.flatMap(({ threads }) => threads),
    ({ name }) => name,
  );
  return [...byName]
    .map(([name, threads]) => ({
      name: threads.length > cells.length ? `${name} (${Math.round(threads.length / cells.length)})` : name,
      share: threads.reduce((sum, { share }) => sum + share, 0) / cells.length,
    }))
    .filter(({ share }) => share >= leastShare)
    .sort((a, b) => b.share - a.share)
    .map(({ name, share }) => `${name} ${(100 * share).toFixed(0)}%`)
    .join(', ');
}

/** A row has the medians of both stores, and the median of the rounds' ratios with the least and the greatest. */
function formatRows(pairs: readonly Pair[], rows: readonly Row[]): string[] {
  return rows.flatMap(({ name, read, ...target }) => {
    const values = pairs.map(([ours, theirs]) => [read(ours) ?? NaN, read(theirs) ?? NaN] as const);
    if (values.flat().some(Number.isNaN)) return [];
    const medians = ([0, 1] as const).map((store) => {
      const { median } = spreadOf(values.map((pair) => pair[store]));
      return (median < 100 ? median.toPrecision(3) : median.toFixed(0)).padStart(valueWidth);
    });
    const ratio = spreadOf(values.map(([ours, theirs]) => ours / theirs));
    const ratioText = Number.isFinite(ratio.median) ? ratio.text : '';
    const row = `  ${name.padEnd(nameWidth - 2)}${medians.join('')}   ${ratioText.padEnd(ratioWidth)}`;
    return `${row}${verdict(ratio.median, target)}`.trimEnd();
  });
}

function verdict(value: number, { least, most }: Target): string {
  if (least !== undefined) return `>= ${least}  ${value >= least ? 'met' : 'MISSED'}`;
  return most === undefined ? '' : `<= ${most}  ${value <= most ? 'met' : 'MISSED'}`;
}
