import { spreadOf } from '../spread.ts';

/** How the stores run. S3D's processes talk to each other over HTTP/3 or HTTP/2. */
export type Mode = 'one' | 'http3' | 'http2';

/** The figures of a turn, in the order of the table. */
const figures = {
  putLarge: 'PUT 4 MiB, MiB/s',
  getLarge: 'GET 4 MiB, MiB/s',
  putSmall: 'PUT 4 KiB, 1/s',
  getSmall: 'GET 4 KiB, 1/s',
  head: 'HEAD, 1/s',
  list: 'LIST, keys/s',
  besideUploads: 'GET p99 beside PUTs, ms',
  memory: 'peak memory, MiB',
  cpuPerMiB: 'CPU ms per MiB',
  cpuPerSmall: 'CPU ms per small request',
} as const;

type Figure = keyof typeof figures;
export type Figures = Readonly<Record<Figure, number>>;

/** Figures of both stores from the same round. */
export interface Pair {
  readonly s3d: Figures;
  readonly peer: Figures;
}

/** Target ratios of s3d to a peer. Those of memory are upper limits, all others lower ones. */
export type Targets = Readonly<Record<Mode, Partial<Figures>>>;

export const modes: Readonly<Record<Mode, string>> = {
  one: 'One process each',
  http3: 'Several processes each, s3d over HTTP/3',
  http2: 'Several processes each, s3d over HTTP/2',
};

const nameWidth = 26;
const valueWidth = 10;
const ratioWidth = 24;

export function tableHead(peer: string): string {
  const columns = ['s3d', peer].map((name) => name.padStart(valueWidth)).join('');
  return `${' '.repeat(nameWidth)}${columns}   ${`s3d to ${peer}`.padEnd(ratioWidth)}target`;
}

/**
 * Returns the table's rows for one mode: the medians of both stores, and the median of the rounds' ratios with the least
 * and the greatest.
 */
export function tableRows(pairs: readonly Pair[], targets: Partial<Figures>): string[] {
  return Object.entries(figures).map(([key, name]) => {
    const figure = key as Figure;
    const values = (['s3d', 'peer'] as const).map((store) => {
      const { median } = spreadOf(pairs.map((pair) => pair[store][figure]));
      return median.toFixed(median < 100 ? 2 : 0).padStart(valueWidth);
    });
    const ratio = spreadOf(pairs.map(({ s3d, peer }) => s3d[figure] / peer[figure]));
    const row = `  ${name.padEnd(nameWidth - 2)}${values.join('')}   ${ratio.text.padEnd(ratioWidth)}`;
    return `${row}${verdict(figure, ratio.median, targets[figure])}`.trimEnd();
  });
}

function verdict(figure: Figure, ratio: number, target: number | undefined): string {
  if (target === undefined) return '';
  const isMost = figure === 'memory';
  const isMet = isMost ? ratio <= target : ratio >= target;
  return `${isMost ? '<=' : '>='} ${target.toFixed(1)}  ${isMet ? 'met' : 'MISSED'}`;
}
