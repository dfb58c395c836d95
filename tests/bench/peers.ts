/**
 * `make bench-peers`: sends the same loads to s3d and to MinIO or another checkout, and prints the ratios with their
 * targets. docs/internals/testing.md lists the options. Only one store runs at a time, because an idle one uses CPU time
 * too. Each turn starts one with an empty directory; a round has one turn for each store. Writes a few GB to the directory
 * for temporary files.
 *
 * Exits with status 69 if a program is missing, and says which.
 */
import { resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { startBare } from './peers/bare.ts';
import { billRows, cpuRows, rateRows, tableHead, type Targets, threadRows } from './peers/comparison.ts';
import { minio } from './peers/minio.ts';
import { modes } from './peers/modes.ts';
import { chosenKeys, roundFlags, roundOptions } from './peers/options.ts';
import { exitAsMissing, pairsOf, playRounds, print, type Turn } from './peers/rounds.ts';
import { startS3d } from './peers/s3d.ts';

/** Suffix of a mode whose clients use no TLS. */
const plain = '+plain';
const defaultModes = `filesystem,one,http3,filesystem${plain},one${plain}`;
/** Loads over plain HTTP if neither modes nor loads are chosen, so that a round stays short. */
const fewLoads = ['put4m', 'get4m', 'get16k'] as const;

const { values } = parseArgs({
  options: {
    ...roundFlags,
    mode: { type: 'string' },
    other: { type: 'string' },
    gateways: { type: 'string' },
    floor: { type: 'boolean', default: false },
  },
});
const { gateways, floor } = values;
const other = values.other === undefined ? undefined : resolve(values.other);
const options = roundOptions(values);

/** One table of the output. */
interface Comparison {
  readonly title: string;
  readonly targets: Targets;
  /** Heading of our column. */
  readonly column: string;
  readonly turns: readonly [ours: Turn, theirs: Turn];
}

/** @param choice a mode, which may end with `+plain` */
function comparisonsOf(choice: string): Comparison[] {
  const isPlain = choice.endsWith(plain);
  const suffix = isPlain ? plain : '';
  const [mode = 'one'] = chosenKeys(choice.slice(0, choice.length - suffix.length), modes);
  const { layout, title } = modes[mode];
  const settings = `${gateways === undefined ? '' : `gateways = ${gateways}`}\n${isPlain ? 'tls = false' : ''}`;
  const loads =
    isPlain && values.mode === undefined && values.loads === roundFlags.loads.default ? fewLoads : undefined;
  const theirs: Turn =
    other === undefined
      ? {
          name: `${minio.name}, ${layout}${suffix}`,
          start: () => minio.start(layout, isPlain ? 'http' : 'https'),
          loads,
          mayRepeat: true,
        }
      : {
          name: `${other}, ${choice}`,
          start: () => startS3d(mode, { settings, program: resolve(other, 'bin/s3d') }),
          loads,
        };
  const compare = (column: string, start: Turn['start']): Comparison => ({
    title: isPlain ? `${title}, plain HTTP` : title,
    targets: other === undefined && !isPlain ? (minio.targets[mode] ?? {}) : {},
    column,
    turns: [{ name: `${column}, ${choice}`, start, loads }, theirs],
  });
  const s3d = compare('s3d', () => startS3d(mode, { settings }));
  // The bare server speaks only TLS.
  return floor && !isPlain ? [s3d, compare('bare', () => startBare(mode))] : [s3d];
}

const comparisons = (values.mode ?? defaultModes).split(',').flatMap(comparisonsOf);
if (other === undefined) print(await minio.version().catch(() => exitAsMissing(minio.missing)));
const rounds = await playRounds(
  comparisons.flatMap(({ turns }) => turns),
  options,
);
for (const { title, targets, column, turns } of comparisons) {
  const pairs = pairsOf(rounds, turns);
  print(
    `\n${title}: ${column} beside ${turns[1].name}`,
    tableHead(column, other === undefined ? minio.name : 'other'),
    ...rateRows(pairs, targets),
    ...cpuRows(pairs),
    ...threadRows(pairs),
    ...billRows(pairs),
  );
}
