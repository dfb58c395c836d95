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
import { cpuRows, rateRows, tableHead, threadRows } from './peers/comparison.ts';
import { minio } from './peers/minio.ts';
import { type Mode, modes } from './peers/modes.ts';
import { chosenKeys, roundFlags, roundOptions } from './peers/options.ts';
import { exitAsMissing, pairsOf, playRounds, print, type Turn } from './peers/rounds.ts';
import { startS3d } from './peers/s3d.ts';

const { values } = parseArgs({
  options: {
    ...roundFlags,
    mode: { type: 'string', default: 'filesystem,one,http3' },
    other: { type: 'string' },
    gateways: { type: 'string' },
    floor: { type: 'boolean', default: false },
  },
});
const { other, gateways, floor } = values;
const options = roundOptions(values);
const settings = gateways === undefined ? '' : `gateways = ${gateways}`;

/** One table of the output. */
interface Comparison {
  readonly mode: Mode;
  /** Heading of our column. */
  readonly column: string;
  readonly turns: readonly [ours: Turn, theirs: Turn];
}

function comparisonsOf(mode: Mode): Comparison[] {
  const { layout } = modes[mode];
  const theirs: Turn =
    other === undefined
      ? { name: `${minio.name}, ${layout}`, start: () => minio.start(layout), mayRepeat: true }
      : {
          name: `${other}, ${mode}`,
          start: () => startS3d(mode, { settings, program: resolve(other, 'bin/s3d') }),
        };
  const compare = (column: string, start: Turn['start']): Comparison => ({
    mode,
    column,
    turns: [{ name: `${column}, ${mode}`, start }, theirs],
  });
  const s3d = compare('s3d', () => startS3d(mode, { settings }));
  return floor ? [s3d, compare('bare', () => startBare(mode))] : [s3d];
}

const comparisons = chosenKeys(values.mode, modes).flatMap(comparisonsOf);
if (other === undefined) print(await minio.version().catch(() => exitAsMissing(minio.missing)));
const rounds = await playRounds(
  comparisons.flatMap(({ turns }) => turns),
  options,
);
for (const { mode, column, turns } of comparisons) {
  const pairs = pairsOf(rounds, turns);
  print(
    `\n${modes[mode].title}: ${column} beside ${turns[1].name}`,
    tableHead(column, other === undefined ? minio.name : 'other'),
    ...rateRows(pairs, other === undefined ? (minio.targets[mode] ?? {}) : {}),
    ...cpuRows(pairs),
    ...threadRows(pairs),
  );
}
