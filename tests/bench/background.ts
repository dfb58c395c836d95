/**
 * What an application notices of a disk's rebuild and of a migration, on a store with four disks: `make bench-background`.
 * No request may fail, no election may happen, the job must end, and the median latency may at most double. It needs root.
 */
import assert from 'node:assert/strict';
import { randomBytes, randomInt } from 'node:crypto';
import { mkdtemp, rm } from 'node:fs/promises';
import { availableParallelism, setPriority, tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { mapConcurrently } from '../../base/async/concurrently.ts';
import { Cgroup } from '../harness/cgroup.ts';
import { Disk } from '../harness/disks.ts';
import { remoteFlags } from '../harness/remote_flags.ts';
import type { S3Caller } from '../harness/s3_caller.ts';
import { binary, ServerProcess } from '../harness/server_process.ts';
import { startStore } from './background/store.ts';
import { cpuSeconds } from './process_cpu.ts';
import { spreadOf } from './spread.ts';
import { print } from './print.ts';

const { values } = parseArgs({
  options: {
    only: { type: 'string', default: 'cores,neighbours,quota' },
    gateways: { type: 'string', default: '1' },
    objects: { type: 'string' },
    other: { type: 'string' },
  },
});

interface Machine {
  /** Number of endless loops for each core, which compete with each thread of s3d as equals. */
  readonly loops: number;
  /** CPU quota. */
  readonly cores: number;
  readonly objects: number;
  /** Mean pause of a client between two requests. With it, quick requests don't outnumber slow ones. */
  readonly pauseMs: number;
  readonly pollMs: number;
}

const machines: Readonly<Record<string, Machine>> = {
  cores: { loops: 0, cores: 2, objects: 10_000, pauseMs: 40, pollMs: 1000 },
  neighbours: { loops: 4, cores: 2, objects: 2600, pauseMs: 600, pollMs: 5000 },
  crowd: { loops: 20, cores: 0.2, objects: 2600, pauseMs: 1200, pollMs: 10_000 },
  quota: { loops: 0, cores: 0.2, objects: 2600, pauseMs: 600, pollMs: 5000 },
};
const clients = 4;
const calmMs = 15_000;
const longestJobMs = 15 * 60_000;
const target = 2;
/** Too large to be stored inline. */
const body = randomBytes(32 * 1024);
const methods = ['GET', 'PUT'] as const;

interface Sample {
  readonly method: string;
  readonly ms: number;
  readonly failure: string | undefined;
}

async function fill(client: S3Caller, { bucket, count }: { bucket: string; count: number }): Promise<void> {
  assert.equal((await client.call({ method: 'PUT', path: `/${bucket}` })).status, 200);
  await mapConcurrently([...Array(count).keys()], 16, async (key) => {
    assert.equal((await client.call({ method: 'PUT', path: `/${bucket}/${key}`, body })).status, 200);
  });
}

async function request(client: S3Caller, objects: number): Promise<Sample> {
  const call =
    randomInt(2) === 0
      ? ({ method: 'GET', path: `/data/${randomInt(objects)}` } as const)
      : ({ method: 'PUT', path: `/data/new-${randomInt(objects)}`, body } as const);
  const startMs = performance.now();
  const failure = await client.call(call).then((answer) => {
    if (answer.status !== 200) return `${answer.status} ${answer.body.toString()}`;
    return call.method === 'PUT' || answer.body.equals(body) ? undefined : 'wrong bytes';
  }, String);
  return { method: call.method, ms: performance.now() - startMs, failure };
}

/** Returns whether all targets hold. */
async function measure(name: string, folder: string): Promise<boolean> {
  const machine = machines[name] ?? assert.fail(`the machines are ${Object.keys(machines).join(', ')}`);
  const objects = Number(values.objects ?? machine.objects);
  await using stack = new AsyncDisposableStack();
  const disks = await Promise.all(['a', 'b', 'c', 'd'].map((disk) => Disk.mount(join(folder, disk))));
  for (const disk of disks) stack.defer(() => disk.close());
  const group = stack.use(await Cgroup.create());
  // The quota applies to s3d alone, so it then has a group of its own.
  const others = machine.cores < 1 ? stack.use(await Cgroup.create({ weight: 900 })) : group;
  const source = stack.use(await startStore(join(folder, 'source'), { disks: [], gateways: 1 }));
  const store = stack.use(
    await startStore(join(folder, 'store'), {
      command: values.other === undefined ? binary : resolve(values.other, 'bin/s3d'),
      prefix: group.prefix,
      disks: disks.map(({ path }) => path),
      gateways: Number(values.gateways),
    }),
  );
  await fill(store.client, { bucket: 'data', count: objects });
  await fill(source.client, { bucket: 'moved', count: Math.ceil(objects / 4) });
  await store.run(
    'admin',
    'remote',
    'add',
    'old',
    ...(await remoteFlags({ directory: folder }, source.endpoint)),
  );
  await mapConcurrently([...Array(1000).keys()], clients, () => request(store.client, objects));
  // The lost disk has a replica too. If that one leads, the election is due to the loss, and is over before the job.
  const [, lost = assert.fail()] = disks;
  await lost.replace();
  while (!((await store.metric('s3d_disk_failed')) > 0)) await sleep(500);
  await mapConcurrently([...Array(100).keys()], clients, () => request(store.client, objects));

  await group.set({ cores: machine.cores });
  for (let loop = 0; loop < machine.loops * availableParallelism(); loop += 1) {
    const args = ['-c', 'while :; do :; done'];
    ServerProcess.spawn({
      name: 'neighbour',
      command: 'sh',
      args,
      prefix: others.prefix,
      logFile: '/dev/null',
    });
  }
  // The application stands for one on another machine.
  setPriority(-15);
  stack.defer(() => setPriority(0));

  const during = async (work: Promise<unknown>): Promise<Sample[]> => {
    const samples: Sample[] = [];
    const ended = new AbortController();
    const client = async (): Promise<void> => {
      while (!ended.signal.aborted) {
        samples.push(await request(store.client, objects));
        await sleep(randomInt(2 * machine.pauseMs));
      }
    };
    await Promise.all([work.finally(() => ended.abort()), ...Array.from({ length: clients }, client)]);
    return samples;
  };
  const jobs = {
    rebuild: {
      start: () => store.run('disk', 'replace', lost.path),
      hasEnded: async () => (await store.metric('s3d_job_work_total{name="repair"')) >= objects,
      confirm: () => store.run('admin', 'heal', 'status', '-wait'),
    },
    migration: {
      start: () => store.run('admin', 'migrate', 'start', 'old'),
      hasEnded: async () => (await store.run('admin', 'migrate', 'status', '-json')).includes('"copied"'),
      confirm: () => store.run('admin', 'migrate', 'verify'),
    },
  };
  let holds = true;
  for (const [title, job] of Object.entries(jobs)) {
    // Asking about the job costs the store time too, so it goes on while there is none.
    const calm = async (): Promise<void> => {
      for (let ms = 0; ms < calmMs; ms += machine.pollMs)
        await job.hasEnded().then(() => sleep(machine.pollMs));
    };
    const before = await during(calm());
    const [term, startCpu] = [await store.metric('s3d_db_term'), await cpuSeconds([store.server.pid])];
    const startMs = performance.now();
    const busy = await during(
      job.start().then(async () => {
        while (!(await job.hasEnded())) {
          assert(performance.now() - startMs < longestJobMs, `the ${title} does not end`);
          await sleep(machine.pollMs);
        }
      }),
    );
    const seconds = (performance.now() - startMs) / 1000;
    const cores = ((await cpuSeconds([store.server.pid])) - startCpu) / seconds;
    const confirming = await during(job.confirm());
    const elections = (await store.metric('s3d_db_term')) - term;
    const after = await during(calm());
    const failures = [before, busy, confirming, after].flat().flatMap(({ failure }) => failure ?? []);
    print(
      `${name}, ${title}: ${seconds.toFixed(0)} s with ${cores.toFixed(2)} cores, ${busy.length} requests, ${failures.length} failed, ${elections} elections`,
    );
    for (const failure of failures.slice(0, 3)) print(`  ${failure}`);
    holds &&= failures.length === 0 && elections === 0;
    for (const method of methods) {
      const of = (samples: Sample[]) =>
        spreadOf(samples.filter((one) => one.method === method).map(({ ms }) => ms));
      const [without, beside] = [of([...before, ...after]), of(busy)];
      const ratio = beside.median / without.median;
      print(`  ${method} ${ratio.toFixed(2)} times: ${beside.text} ms, without the job ${without.text}`);
      holds &&= ratio <= target;
    }
  }
  return holds;
}

for (const name of values.only.split(',')) {
  const folder = await mkdtemp(join(tmpdir(), 's3d-background-'));
  if (await measure(name, folder)) await rm(folder, { recursive: true });
  else {
    print(`${name}: MISSED; the log is in ${folder}/store`);
    process.exitCode = 1;
  }
}
