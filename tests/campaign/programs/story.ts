import { appendFile, mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { installDebian, isOnPath } from '../../e2e/programs.ts';
import { succeed } from '../cluster/s3_calls.ts';
import { Violation } from '../operators/violation.ts';
import { startDelta } from './delta.ts';
import { deleteBucket, limitsAfter, shrinkTo } from './emptying.ts';
import { startExpiry } from './expiry.ts';
import { pause } from './pause.ts';
import type { Plan } from './plan.ts';
import { startRclone } from './rclone.ts';
import { startRegistry } from './registry.ts';
import { judgeSamples, usageTable, type Sample } from './report.ts';
import { startRestic } from './restic.ts';
import { Store, type Setting } from './store.ts';
import { measure } from './usage.ts';
import { Worker } from './worker.ts';

/** Each has a bucket with its name. */
const programs = {
  restic: startRestic,
  rclone: startRclone,
  registry: startRegistry,
  delta: startDelta,
  expiry: startExpiry,
};
/** It is no multiple of a program's pace, so that the samples meet all phases of its steps. */
const sampleMs = 7000;

interface Scene extends Setting {
  readonly store: Store;
  readonly signal: AbortSignal;
}

/**
 * Runs the campaign, and logs its report. Returns whether it was long enough to judge what levels off.
 * @throws Error at the first broken promise
 */
export async function play(plan: Plan, setting: Setting): Promise<{ readonly isJudged: boolean }> {
  const { directory, random, log } = setting;
  await installDebian(['restic', 'rclone', 'docker-registry'].filter((name) => !isOnPath(name)));
  await using stack = new AsyncDisposableStack();
  const store = stack.use(new Store({ ...setting, random: random.fork() }));
  await store.start();
  const empty = await measure(store);

  const workers: Worker[] = [];
  for (const [bucket, start] of Object.entries(programs)) {
    const folder = join(directory, bucket);
    await mkdir(folder);
    await succeed(store.caller, { method: 'PUT', path: `/${bucket}` });
    const program = await start({ store, bucket, folder, random: random.fork(), log });
    stack.defer(async () => program[Symbol.asyncDispose]?.());
    workers.push(new Worker(bucket, { program, store }));
  }
  const samples = await besideWorkers(workers, async (signal) => {
    await causeEvents(plan, { ...setting, store, signal });
    return sampleFor(plan.halfMs, { ...setting, store, signal });
  });

  log("--- the programs' own checks");
  for (const worker of workers) log(`${worker.name.padEnd(9)}${await worker.check()}`);

  log('--- deleting everything');
  for (const { name } of workers) await deleteBucket(store, name);
  const limits = limitsAfter(empty, store.disks.length);
  const judgements = judgeSamples(samples);
  try {
    await shrinkTo(limits, { store, log });
    await store.becomeHealthy();
  } finally {
    log(`--- ${plan.events.length} events, ${store.disks.length} disks, ${samples.length} samples`);
    usageTable({ empty, samples, judgements, emptied: await measure(store), limits }).forEach(log);
  }
  const growing = [...judgements].filter(([, { verdict }]) => verdict === 'grows').map(([name]) => name);
  if (growing.length > 0) throw new Violation(`these don't level off: ${growing.join(', ')}`);
  return { isJudged: [...judgements.values()].every(({ verdict }) => verdict === 'levels off') };
}

/** Lets the workers run for as long as `work` takes. The first failure stops all of them, and is thrown when all have ended. */
async function besideWorkers<Result>(
  workers: readonly Worker[],
  work: (signal: AbortSignal) => Promise<Result>,
): Promise<Result> {
  const stop = new AbortController();
  const [result, ...loops] = [work(stop.signal), ...workers.map((worker) => worker.run(stop.signal))];
  try {
    await Promise.race([result, ...loops]);
  } finally {
    stop.abort();
    await Promise.allSettled([result, ...loops]);
  }
  await Promise.all(loops);
  return result;
}

async function causeEvents({ events, halfMs }: Plan, { store, signal, log }: Scene): Promise<void> {
  const beginMs = performance.now();
  for (const { kind, atMs } of events) {
    await pause(beginMs + atMs, signal);
    signal.throwIfAborted();
    log(`--- ${kind}`);
    const struckMs = performance.now();
    await store.undergo(kind);
    await store.becomeHealthy(signal);
    signal.throwIfAborted();
    log(`healthy after ${Math.round((performance.now() - struckMs) / 1000)} s`);
  }
  await pause(beginMs + halfMs, signal);
}

async function sampleFor(lengthMs: number, { store, signal, logDirectory, log }: Scene): Promise<Sample[]> {
  signal.throwIfAborted();
  log(`--- ${lengthMs / 60_000} minutes without events`);
  const samples: Sample[] = [];
  const beginMs = performance.now();
  for (let atMs = 0; ; atMs = performance.now() - beginMs) {
    const sample = { atMs, ...(await measure(store)) };
    samples.push(sample);
    await appendFile(join(logDirectory, 'samples.jsonl'), `${JSON.stringify(sample)}\n`);
    if (atMs >= lengthMs) return samples;
    await pause(beginMs + atMs + sampleMs, signal);
    signal.throwIfAborted();
  }
}
