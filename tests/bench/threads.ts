/**
 * `make bench-threads`: four disks and a database in one process, with four gateways beside one. The busiest thread's
 * share of the CPU time limits what more cores can gain, and the CPU time of a request shows what the threads cost. Both
 * can be measured on a machine with few cores.
 */
import { parseArgs } from 'node:util';
import { billRows, cpuRows, rateRows, tableHead, threadRows } from './peers/comparison.ts';
import { roundFlags, roundOptions } from './peers/options.ts';
import { pairsOf, playRounds, print, type Turn } from './peers/rounds.ts';
import { startS3d } from './peers/s3d.ts';

const mostThreadPercent = 22;
const mostCpuRatio = 1.5;
const flags = ['-disks', 'disk{1...4}', '-db-disks', 'disk1'];

function turnWith(gateways: number): Turn {
  const settings = `gateways = ${gateways}`;
  return { name: settings, start: () => startS3d('disks', { flags, settings }) };
}

const { values } = parseArgs({
  options: { ...roundFlags, loads: { type: 'string', default: 'put4m,get4m,put16k,get16k,put4k,get4k' } },
});
const turns = [turnWith(4), turnWith(1)] as const;
const pairs = pairsOf(await playRounds(turns, roundOptions(values)), turns);
print(
  tableHead('4 gateways', '1 gateway'),
  ...rateRows(pairs, {}),
  ...cpuRows(pairs, mostCpuRatio),
  ...threadRows(pairs, mostThreadPercent),
  ...billRows(pairs),
);
