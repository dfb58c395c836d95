/** `make bench-replicas`: what five database replicas cost writes beside three, on five disks of one machine. */
import { parseArgs } from 'node:util';
import { rateRows, tableHead } from './peers/comparison.ts';
import { roundFlags, roundOptions } from './peers/options.ts';
import { pairsOf, playRounds, print, type Turn } from './peers/rounds.ts';
import { startS3d } from './peers/s3d.ts';

/** `init` may choose five only if they keep this share of the rate. */
const least = 0.8;

function turnWith(replicas: number): Turn {
  const flags = ['-disks', 'disk{1...5}', '-databases', `${replicas}`];
  return { name: `${replicas} replicas`, start: () => startS3d('disks', { flags }) };
}

const { values } = parseArgs({
  options: { ...roundFlags, loads: { type: 'string', default: 'put4k,put16k,put4m' } },
});
const turns = [turnWith(5), turnWith(3)] as const;
const pairs = pairsOf(await playRounds(turns, roundOptions(values)), turns);
print(
  tableHead('5 replicas', '3 replicas'),
  ...rateRows(pairs, { put4k: least, put16k: least, put4m: least }),
);
