/**
 * `make bench-replication`: compares the p99 of small PUTs without replication with that while the target is up, down or
 * stalled. The cases take turns on one store, and each queue is emptied before the next turn, so that no case pays for
 * another. The target shares this machine's cores and disk, which makes the case `up` look worse than between two sites.
 */
import { readFile } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { Link } from '../replication/link.ts';
import { createVersioned, Site } from '../replication/site.ts';
import { drive, type Result } from './load.ts';

const { values } = parseArgs({
  options: {
    rounds: { type: 'string', default: '5' },
    requests: { type: 'string', default: '1000' },
    clients: { type: 'string', default: '4' },
  },
});
const maxRatio = 1.2;
const cases = ['without', 'up', 'down', 'stalled'] as const;
type Case = (typeof cases)[number];

interface Turn extends Result {
  readonly name: Case;
  /** Versions that waited when the load ended. A sender that does nothing would have the best p99. */
  readonly backlog: number;
}

await using source = await Site.open({ nodes: 5, databases: 1 });
await using target = await Site.open({ nodes: 0, databases: 0 });
await using link = await Link.open(target.endpoint.url);
await createVersioned(source.s3, 'plain');
for (const { s3 } of [source, target]) await createVersioned(s3, 'copied');
await source.remote('add', { ...target.endpoint, name: 'far', url: link.url });
await source.replicate('copied', 'far');
const gateway = { urls: [source.endpoint.url], ca: await readFile(source.endpoint.caFile) };

async function takeTurn(name: Case, round: number): Promise<Turn> {
  const isFault = name === 'down' || name === 'stalled';
  if (isFault) link.set(name);
  const result = await drive(gateway, {
    method: 'PUT',
    path: (i) => `/${name === 'without' ? 'plain' : 'copied'}/${round}/${name}/${i}`,
    bodyBytes: 4096,
    inFlight: Number(values.clients),
    durationMs: Infinity,
    maxRequests: Number(values.requests),
  });
  if (result.failed > 0) throw new Error(`${result.failed} PUTs failed in the case '${name}'`);
  const { backlog } = await source.route('copied');
  if (isFault) {
    link.set('up');
    await source.admin('replication', 'retry', 'copied');
  }
  const signal = AbortSignal.timeout(600_000);
  while ((await source.route('copied')).backlog > 0) await sleep(200, undefined, { signal });
  return { ...result, name, backlog };
}

// These two only warm the processes up.
await takeTurn('up', -1);
await takeTurn('without', -1);
const turns: Turn[] = [];
for (let round = 0; round < Number(values.rounds); round++) {
  for (const at of cases.keys()) turns.push(await takeTurn(cases[(at + round) % cases.length]!, round));
}

function sorted(name: Case, field: 'p50Ms' | 'p99Ms' | 'backlog'): number[] {
  return turns
    .filter((turn) => turn.name === name)
    .map((turn) => turn[field])
    .sort((a, b) => a - b);
}

function median(...of: Parameters<typeof sorted>): number {
  const all = sorted(...of);
  return all[Math.floor(all.length / 2)]!;
}

process.stdout.write(
  `${values.requests} PUTs of 4 KiB by ${values.clients} clients, median of ${values.rounds} rounds; target: ratio ${maxRatio}\n`,
);
for (const name of cases) {
  const ratio = median(name, 'p99Ms') / median('without', 'p99Ms');
  const all = sorted(name, 'p99Ms').map((ms) => ms.toFixed(1));
  process.stdout.write(
    `${name.padEnd(8)} p50 ${median(name, 'p50Ms').toFixed(1)} ms, p99 ${median(name, 'p99Ms').toFixed(1)} ms (${all[0]} to ${all.at(-1)}), ` +
      `ratio ${ratio.toFixed(2)}, ${median(name, 'backlog')} left in the queue\n`,
  );
  if (ratio > maxRatio) process.exitCode = 1;
}
