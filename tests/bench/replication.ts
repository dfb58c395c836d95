/**
 * `make bench-replication`: compares the p99 of small PUTs without replication with that while the target is up, down or
 * stalled. The cases take turns on one store, and each queue is emptied before the next turn, so that no case pays for
 * another. The case `control` repeats `without`, and so shows the noise.
 *
 * A second site has its own machine. To come near that, the target keeps its data in memory and gets only idle CPU time.
 * With `--shared` it competes with the source for cores and disk.
 *
 * At full speed the sender steps back, so the ratio leaves out work that is done later. At the fixed rate it must keep up.
 */
import { execFileSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import type { ReplicationRoute } from '../../admin/replication/api.ts';
import { Link } from '../harness/replication/link.ts';
import { createVersioned, Site } from '../harness/replication/site.ts';
import { drive, type Load } from './load.ts';
import { spreadOf } from './spread.ts';

const { values } = parseArgs({
  options: {
    rounds: { type: 'string', default: '9' },
    seconds: { type: 'string', default: '4' },
    rate: { type: 'string', default: '40' },
    shared: { type: 'boolean', default: false },
    clients: { type: 'string', default: '4' },
  },
});
const maxRatio = 1.2;
/** Age of the queue up to which the sender counts as keeping up. It looks for work once a second. */
const maxLagSeconds = 1;
const cases = ['without', 'control', 'up', 'down', 'stalled'] as const;
type Case = (typeof cases)[number];

interface Turn {
  readonly name: Case;
  readonly latenciesMs: readonly number[];
  /** The queue at the end of the load. */
  readonly queue: ReplicationRoute;
}

type Pace = Pick<Load, 'perSecond' | 'durationMs'>;

await using source = await Site.open({ nodes: 5, databases: 1 });
await using target = await Site.open({
  nodes: 0,
  databases: 0,
  ...(values.shared ? {} : { parent: '/dev/shm' }),
});
if (!values.shared) execFileSync('chrt', ['--idle', '--all-tasks', '--pid', '0', String(target.pid)]);
await using link = await Link.open(target.endpoint.url);
await createVersioned(source.s3, 'plain');
for (const { s3 } of [source, target]) await createVersioned(s3, 'copied');
await source.remote('add', { ...target.endpoint, name: 'far', url: link.url });
await source.replicate('copied', 'far');
const gateway = { urls: [source.endpoint.url], ca: await readFile(source.endpoint.caFile) };

async function takeTurn(name: Case, pace: Pace): Promise<Turn> {
  const isFault = name === 'down' || name === 'stalled';
  if (isFault) link.set(name);
  const folder = randomUUID();
  const latenciesMs: number[] = [];
  const result = await drive(gateway, {
    method: 'PUT',
    path: (i) => `/${name === 'without' || name === 'control' ? 'plain' : 'copied'}/${folder}/${i}`,
    bodyBytes: 4096,
    inFlight: Number(values.clients),
    maxRequests: Infinity,
    onLatency: (ms) => latenciesMs.push(ms),
    ...pace,
  });
  if (result.failed > 0) throw new Error(`${result.failed} PUTs failed in the case '${name}'`);
  const queue = await source.route('copied');
  if (isFault) {
    link.set('up');
    await source.admin('replication', 'retry', 'copied');
  }
  const signal = AbortSignal.timeout(600_000);
  while ((await source.route('copied')).backlog > 0) await sleep(200, undefined, { signal });
  return { name, latenciesMs, queue };
}

function quantile(numbers: readonly number[], share: number): number {
  return numbers.toSorted((a, b) => a - b)[Math.floor(numbers.length * share)]!;
}

/** Returns the median of the turns' quantiles. Over all requests together, one stall of the machine would decide the p99. */
function quantileMs(turns: readonly Turn[], share: number): number {
  return spreadOf(turns.map(({ latenciesMs }) => quantile(latenciesMs, share))).median;
}

async function measure(title: string, pace: Pace): Promise<void> {
  const turns: Turn[] = [];
  for (let round = 0; round < Number(values.rounds); round++) {
    for (const at of cases.keys()) turns.push(await takeTurn(cases[(at + round) % cases.length]!, pace));
  }
  process.stdout.write(`PUTs of 4 KiB by ${values.clients} clients, ${title}; target: ratio ${maxRatio}\n`);
  const byCase = Map.groupBy(turns, ({ name }) => name);
  for (const [name, own] of byCase) {
    const ratio = quantileMs(own, 0.99) / quantileMs(byCase.get('without')!, 0.99);
    const queues = own.map(
      ({ queue, latenciesMs }) => `${queue.backlog}/${latenciesMs.length} (${queue.oldest_age_seconds}s)`,
    );
    const isBehind = name === 'up' && own.some(({ queue }) => queue.oldest_age_seconds > maxLagSeconds);
    process.stdout.write(
      `  ${name.padEnd(8)} p50 ${quantileMs(own, 0.5).toFixed(1)} ms, p99 ${quantileMs(own, 0.99).toFixed(1)} ms, ratio ${ratio.toFixed(2)}; ` +
        `unsent after each round: ${queues.join(', ')}${isBehind ? '; the sender fell behind' : ''}\n`,
    );
    if ((ratio > maxRatio && name !== 'control') || (isBehind && pace.perSecond !== undefined))
      process.exitCode = 1;
  }
}

const durationMs = 1000 * Number(values.seconds);
// This turn only warms the processes up.
await takeTurn('up', { durationMs: 15_000 });
await measure(`${values.rate} a second`, { durationMs, perSecond: Number(values.rate) });
await measure('at full speed', { durationMs: durationMs / 2 });
