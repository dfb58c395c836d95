/**
 * Checks that the row cache keeps reads linearizable: `node tests/campaign/row_cache.ts --minutes N [--seed S]`.
 *
 * One process has three replicas and four gateway threads. Writers change objects, policies and buckets, and readers on
 * all threads read them without a pause. Meanwhile the leader changes, the process is paused, and a replica in another
 * process joins, leads and leaves. No read may show an older state than an earlier write or read has shown.
 *
 * `--mutant uncounted` doesn't count the writes, and `--mutant outside` uses the cache beside an outside replica. With a
 * mutant, the campaign succeeds only if it finds a stale read.
 */
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import type { S3Caller } from '../harness/s3_caller.ts';
import { Random } from '../sim/random.ts';
import { succeed } from './cluster/s3_calls.ts';
import { GrowingStore, outsideId } from './row_cache/growing_store.ts';
import { look, stories } from './row_cache/stories.ts';
import { readSeed } from './seed.ts';

const readers = 8;
/** A campaign with fewer checked reads or acknowledged writes has shown nothing. */
const minimums = { reads: 1000, writes: 100 };

/** The states of one object. It has one writer, so they have an order. */
interface History {
  readonly path: string;
  /** The last one may not have taken effect yet. */
  readonly states: string[];
  /** Position of the newest state that was acknowledged or seen. */
  known: number;
}

const { values } = parseArgs({
  options: {
    minutes: { type: 'string', default: '1' },
    seed: { type: 'string' },
    mutant: { type: 'string' },
    artifacts: { type: 'string', default: 'artifacts/campaign' },
  },
});
const seed = readSeed(values.seed);
const random = new Random(seed);
const logDirectory = join(values.artifacts, `${new Date().toISOString().replace(/[:.]/g, '-')}-row-cache`);
say(`seed ${seed}; the logs are in ${logDirectory}`);

const preload = new URL('./row_cache/mutant_preload.ts', import.meta.url).href;
const env = values.mutant && { NODE_OPTIONS: `--import=${preload}`, S3D_CAMPAIGN_MUTANT: values.mutant };
const store = await GrowingStore.start({ logDirectory, env: { ...env } });
const histories = new Map<string, History>();
const counts = { reads: 0, writes: 0, failed: 0 };
const staleReads: string[] = [];
const end = new AbortController();
const isOver = (): boolean => end.signal.aborted;

const faults: Readonly<Record<string, () => Promise<void>>> = {
  'an outside voter leads': async () => {
    await store.grow();
    await store.transfer(outsideId);
    await sleep(5000);
    await store.shrink();
  },
  'another replica leads': () => store.transfer(random.between(1, 3)),
  'the process is paused': async () => {
    store.process('store')?.signal('SIGSTOP');
    await sleep(random.between(100, 3000));
    store.process('store')?.signal('SIGCONT');
  },
  'an outside read replica follows': async () => {
    await store.grow({ isReadReplica: true });
    await sleep(2000);
    await store.shrink();
  },
};

try {
  await campaign();
} finally {
  await store.close();
}
say(JSON.stringify(counts));
for (const what of [...staleReads.slice(0, 5), ...store.unexpected]) say(`VIOLATION ${what}`);
const hasPassed =
  values.mutant === undefined
    ? staleReads.length + store.unexpected.length === 0 &&
      counts.reads >= minimums.reads &&
      counts.writes >= minimums.writes
    : staleReads.length > 0;
if (hasPassed) say(values.mutant === undefined ? 'no violation' : 'the mutant was found');
else say(`FAILED with seed ${seed}`);
process.exit(hasPassed ? 0 : 1);

async function campaign(): Promise<void> {
  const caller = store.connect();
  await succeed(caller, { method: 'PUT', path: '/quiet' });
  await store.untilCaching(caller, '/quiet/key');
  const clients = [
    ...Object.entries(stories).map((story) => write(story, random.fork())),
    ...Array.from({ length: readers }, () => readAll(random.fork())),
  ];
  try {
    const endMs = performance.now() + Number(values.minutes) * 60_000;
    // The faults take turns, so that even the shortest campaign has the first one.
    while (performance.now() < endMs && !isOver()) {
      for (const [name, cause] of Object.entries(faults)) {
        await sleep(random.between(2000, 4000));
        if (performance.now() > endMs || isOver()) break;
        say(`${name}, after ${JSON.stringify(counts)}`);
        await cause();
      }
    }
  } finally {
    end.abort();
    await Promise.all(clients);
  }
  await store.untilCaching(caller, '/quiet/key');
}

/** Runs one writer. After a write with an unknown outcome, reads can't be checked, so it starts again in a new bucket. */
async function write([name, prepare]: [string, (typeof stories)[string]], own: Random): Promise<void> {
  const caller = store.connect();
  for (let round = 0; !isOver(); round++) {
    try {
      const { path, shows, step } = await prepare(caller, `${name}-${round}`);
      const history = { path, states: [shows], known: 0 };
      histories.set(name, history);
      while (!isOver()) {
        const next = step(history.states.length - 1);
        history.states.push(next.shows);
        await succeed(caller, next.call);
        history.known = history.states.length - 1;
        counts.writes++;
        await read(caller, history);
        // The readers fill their caches meanwhile.
        await sleep(own.between(0, 200));
      }
    } catch {
      counts.failed++;
      await sleep(100);
    }
  }
}

async function readAll(own: Random): Promise<void> {
  const caller = store.connect();
  while (!isOver()) {
    const history = [...histories.values()][own.below(Math.max(histories.size, 1))];
    await (history === undefined ? sleep(10) : read(caller, history));
  }
}

async function read(caller: S3Caller, history: History): Promise<void> {
  const { path, states, known } = history;
  const seen = await look(caller, path).catch(() => undefined);
  if (seen === undefined) {
    counts.failed++;
    return sleep(100);
  }
  counts.reads++;
  const position = states.indexOf(seen, known);
  history.known = Math.max(history.known, position);
  if (position !== -1) return;
  staleReads.push(
    `${path} showed '${seen}', but could only be one of ${JSON.stringify(states.slice(known))}`,
  );
  end.abort();
}

function say(line: string): void {
  process.stdout.write(`${new Date().toISOString().slice(11, 23)} ${line}\n`);
}
