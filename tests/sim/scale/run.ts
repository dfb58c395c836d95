/**
 * `make sim-scale`: places a sample of objects on 1,000 disks in three zones with s3d's own code, and works out for the
 * whole store how even the disks are filled, what moves on growth, how long repair takes, and the chance of a loss.
 * Disks, CPUs and failures are a model; the options are its assumptions.
 */
import { parseArgs } from 'node:util';
import type { ContentLayout } from '../../../backend/distributed/locator.ts';
import { busyRepairBytesPerSecond } from '../../../shards/store/disk_pace.ts';
import { Random } from '../random.ts';
import { balanceOf, movedShare } from './balance.ts';
import { contentIdAt, PlannedCluster, zones, type Shape } from './cluster.ts';
import { fatalGroups, lossByFormula, lossBySimulation, possibleGroups } from './loss.ts';
import { rebuild, type Rebuilt, type Speeds } from './rebuilding.ts';

const defaults = {
  disks: 1000,
  'disks-per-host': 10,
  'disk-tb': 16,
  fill: 0.7,
  data: 4,
  parity: 2,
  objects: 1e9,
  sample: 40_000,
  'disk-mb-per-second': 100,
  'host-mb-per-second': Math.round(busyRepairBytesPerSecond / 1e6),
  'cpu-seconds-per-gb': 40,
  'rows-per-second': 100_000,
  'down-after-hours': 0.5,
  'replacement-hours': 24,
  'annual-failures': 0.02,
  seed: 1,
};
const { values } = parseArgs({
  options: Object.fromEntries(Object.keys(defaults).map((name) => [name, { type: 'string' }] as const)),
});
const given = Object.entries(values).map(([name, text]) => [name, Number(text)] as const);
for (const [name, value] of given) if (!(value > 0)) throw new RangeError(`--${name} needs a number above 0`);
const options = { ...defaults, ...Object.fromEntries(given) };
const { disks, data, parity, objects } = options;
const disksPerHost = options['disks-per-host'];
const hour = 3600;
const speeds: Speeds = {
  diskBytesPerSecond: options['disk-mb-per-second'] * 1e6,
  hostBytesPerSecond: options['host-mb-per-second'] * 1e6,
  cpuPerByte: options['cpu-seconds-per-gb'] / 1e9,
  decision: options['down-after-hours'] * hour,
  replacement: options['replacement-hours'] * hour,
  pass: objects / options['rows-per-second'],
};
const storedBytes = disks * options['disk-tb'] * 1e12 * options.fill;
const risk = { annualFailures: options['annual-failures'], years: 10 };
/** Objects of the sample that are placed a second time, for growth and for the groups of disks. */
const comparedShare = 0.15;

print(
  Object.entries(options)
    .map(([name, value]) => `--${name} ${value}`)
    .join(' '),
);
print(`an object has ${((storedBytes * data) / (data + parity) / objects / 1e6).toFixed(1)} MB on average`);
for (const hasSets of [false, true]) report({ disks, disksPerHost, data, parity, hasSets });

function report(shape: Shape): void {
  const random = new Random(options.seed);
  const smaller = new PlannedCluster({ ...shape, disks: disks - zones * disksPerHost });
  const cluster = new PlannedCluster(shape, smaller);
  const ids = Array.from({ length: options.sample }, () => contentIdAt(random.float()));
  const before = process.cpuUsage();
  const sample = ids.map((id) => cluster.write(id));
  const { user, system } = process.cpuUsage(before);
  const compared = sample.slice(0, Math.ceil(sample.length * comparedShare));
  print(`\n${shape.hasSets ? 'erasure sets' : 'free ring'}`);
  row('placing an object', `${((user + system) / 1000 / sample.length).toFixed(2)} ms of CPU time`);
  const { usedDisks, deviation, fullest } = balanceOf(sample);
  row(
    'balance',
    `${usedDisks} disks differ by ${percent(deviation)}; the fullest has ${fullest.toFixed(2)} times the mean`,
  );
  const earlier = compared.map(({ contentId }) => smaller.write(contentId));
  const moved = percent(movedShare(earlier, cluster));
  row(
    `growth by ${zones} hosts`,
    `${moved} of the shards move; ${percent(1 - smaller.nodes.length / disks)} must`,
  );
  reportRepair(cluster, { sample, compared, random });
}

function reportRepair(
  cluster: PlannedCluster,
  from: { readonly sample: ContentLayout[]; readonly compared: ContentLayout[]; readonly random: Random },
): void {
  const { sample, compared, random } = from;
  const shardBytes = storedBytes / sample.length / (data + parity);
  const lose = (what: string, lost: readonly number[]): Rebuilt[] => {
    const rebuilt = rebuild(cluster, sample, { lost, speeds, shardBytes });
    const last = rebuilt.filter(({ spare }) => spare <= 0);
    const urgent = last.length === 0 ? '' : `; what had no spare shard after ${hours(endOf(last))}`;
    row(what, `whole after ${hours(endOf(rebuilt))}${urgent}`);
    return rebuilt;
  };
  const neighbours = random.pick(sample).placement.filter((id) => id !== null);
  const one = lose('a disk fails', neighbours.slice(0, 1));
  const most = lose(`${parity} disks of an object fail`, neighbours.slice(0, parity));
  const host = cluster.nodes[neighbours[0] ?? 0]?.host;
  lose(
    'a host fails',
    cluster.nodes.flatMap((node) => (node.host === host ? [node.id] : [])),
  );
  const groups = fatalGroups(cluster, compared);
  const simulated = lossBySimulation(risk, {
    groups,
    parity,
    seconds: one.map(({ seconds }) => seconds),
    urgentSeconds: endOf(most.filter(({ spare }) => spare <= 0)),
    random,
  });
  const possible = possibleGroups(cluster);
  const formula = lossByFormula(risk, { groups, parity, seconds: endOf(one) });
  row(
    `groups of ${parity + 1} disks`,
    `${groups.toPrecision(2)} of ${possible.toPrecision(2)} share an object`,
  );
  row(
    'a loss in ten years',
    `${simulated.toExponential(1)} simulated; ${formula.toExponential(1)} by formula`,
  );
}

function endOf(rebuilt: readonly Rebuilt[]): number {
  return rebuilt.reduce((end, { seconds }) => Math.max(end, seconds), 0);
}

function hours(seconds: number): string {
  return `${(seconds / hour).toFixed(1)} h`;
}

function percent(share: number): string {
  return `${(100 * share).toFixed(1)}%`;
}

function row(name: string, text: string): void {
  print(`  ${name.padEnd(28)}${text}`);
}

function print(line: string): void {
  process.stdout.write(`${line}\n`);
}
