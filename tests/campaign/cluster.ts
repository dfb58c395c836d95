/**
 * Tests a cluster of real processes under faults: `node tests/campaign/cluster.ts --minutes N [--seed S]`.
 *
 * Three databases and five shard nodes with gateways run, and a sixth node joins and leaves. If network namespaces can
 * be created, each process has its own host. `--engine postgres` replaces the databases by one PostgreSQL server, and
 * `--engine patroni` by three under Patroni. With `--layout 1x4`, `3x4` or `zones`, each host has one process and
 * several real disks instead (`cluster/layouts.ts`). Clients write and read known content through all gateways, while a
 * nemesis injects one fault after another. Without `--layout`, lifecycle rules move some objects to another erasure code.
 * `--transport` chooses another driver than `auto`, and `--loss 1` loses 1% of all packets between the hosts.
 * With `--beside 0.16.0`, one database and two nodes run that release.
 * A second store with outages of its own is the tier and the replication destination of a versioned bucket.
 *
 * At the end, every object must be correct through every gateway, every shard must be intact, and there must be no
 * orphans. After all objects were deleted, nothing may be left. Enough operations must have succeeded, and enough faults
 * must have happened. Logs are kept under artifacts/campaign/. The seed determines faults and calls, but the timing
 * differs in every run. Without `--seed`, each run draws a new one.
 */
import { createWriteStream } from 'node:fs';
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { finished } from 'node:stream/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { z } from 'zod';
import { installDebian } from '../e2e/programs.ts';
import { canMountDisks } from '../harness/disks.ts';
import { Random } from '../sim/random.ts';
import { earlierProgram } from '../upgrade/earlier_version.ts';
import { FarStore } from './cluster/far_store.ts';
import { FarWorkload } from './cluster/far_workload.ts';
import type { Fleet } from './cluster/fleet.ts';
import { HostFleet } from './cluster/host_fleet.ts';
import { layouts } from './cluster/layouts.ts';
import { Nemesis } from './cluster/nemesis.ts';
import { hostsOfNodeFleet, NodeFleet } from './cluster/node_fleet.ts';
import { heal, whole } from './cluster/recovery.ts';
import { Wholeness, type Findings } from './cluster/wholeness.ts';
import { bucket, minimums, Workload } from './cluster/workload.ts';
import { describeFaults, type FaultPlan } from './fault_plan.ts';
import { openNetwork } from './network.ts';
import { NamespaceNetwork } from './network/namespace_network.ts';
import type { TestNetwork } from './network/test_network.ts';
import { isOverloaded, OperationCounts } from './operation_counts.ts';
import { commandToRepeat, readSeed } from './seed.ts';
import { canStepClocks } from './stepped_clock.ts';

const { values, tokens } = parseArgs({
  tokens: true,
  options: {
    minutes: { type: 'string', default: '4' },
    seed: { type: 'string' },
    workers: { type: 'string', default: '6' },
    rate: { type: 'string' },
    rest: { type: 'string', default: '3' },
    engine: { type: 'string', default: 's3db' },
    layout: { type: 'string' },
    only: { type: 'string' },
    transport: { type: 'string', default: 'auto' },
    beside: { type: 'string' },
    loss: { type: 'string', default: '0' },
    artifacts: { type: 'string', default: 'artifacts/campaign' },
  },
});
const seed = readSeed(values.seed);
const engine = z.enum(['s3db', 'postgres', 'patroni']).parse(values.engine);
const layout =
  values.layout === undefined ? undefined : layouts[z.enum(['1x4', '3x4', 'zones']).parse(values.layout)];
if (layout !== undefined && engine !== 's3db') throw new RangeError('--layout needs the engine s3db');
if (layout !== undefined && values.beside !== undefined) throw new RangeError("--layout can't have --beside");
const earlier = values.beside === undefined ? undefined : earlierProgram(values.beside);
const transport = z.enum(['auto', 'tls', 'http2', 'webtransport']).parse(values.transport);
const lossPercent = z.int().min(0).max(100).parse(Number(values.loss));
const minutes = Number(values.minutes);
const interrupted = new AbortController();
for (const signal of ['SIGINT', 'SIGTERM'] as const) {
  process.once(signal, () => {
    interrupted.abort();
    // The final checks take a while. A second signal skips them, and the exit ends the servers.
    process.once(signal, () => process.exit(1));
  });
}
const print = (line: string): void => void process.stdout.write(`${line}\n`);
const repetition = commandToRepeat({
  target: 'campaign-cluster',
  minutes: values.minutes,
  seed,
  options: tokens.filter((token) => token.kind === 'option'),
});
print(`seed ${seed}; to repeat this campaign: ${repetition}`);
process.once('exit', (code) => {
  if (code !== 0) print(`FAILED with seed ${seed}; to repeat it: ${repetition}`);
});

/** Maximum milliseconds after the last fault until no shards are missing and no orphans are left. */
const settleMs = 300_000;
const violations: string[] = [];
const operations = new OperationCounts();
const plans: FaultPlan[] = [];
const artifacts = join(
  values.artifacts,
  `${new Date().toISOString().replace(/[:.]/g, '-')}-${values.layout ?? 'cluster'}`,
);
await mkdir(artifacts, { recursive: true });
const nemesisLog = createWriteStream(join(artifacts, 'nemesis.log'));
const callLog = createWriteStream(join(artifacts, 'calls.jsonl'));

const directory = await mkdtemp(join(tmpdir(), 's3d-campaign-'));
const network = await openNetwork(layout?.hosts.length ?? hostsOfNodeFleet);
say(
  [
    `${minutes} minutes, ${network.description}`,
    canMountDisks ? 'real disks' : 'no real disks',
    (await canStepClocks()) ? 'clocks that step' : 'no clocks that step (without libfaketime)',
  ].join(', '),
);
let verdict: object = {};
try {
  verdict = await campaign(network);
} catch (error) {
  violate(error instanceof Error ? (error.stack ?? error.message) : String(error));
}
await network.close();
await writeFile(
  join(artifacts, 'verdict.json'),
  `${JSON.stringify({ seed, minutes, violations, operations, faults: plans.map(({ counts }) => counts), ...verdict }, undefined, 2)}\n`,
);
nemesisLog.end();
callLog.end();
await Promise.all([finished(nemesisLog), finished(callLog)]);
for (const line of [...operations.lines(), ...describeFaults(plans)]) print(line);
print(JSON.stringify(verdict));
if (violations.length === 0) {
  print('no violation');
  await rm(directory, { recursive: true });
} else {
  for (const violation of violations.slice(0, 10)) print(`VIOLATION ${violation}`);
  print(`the cluster's files are kept in ${directory}`);
}
print(`kept in ${artifacts}`);
process.exit(violations.length === 0 ? 0 : 1);

async function campaign(on: TestNetwork): Promise<object> {
  const random = new Random(seed);
  const options = { network: on, directory, logDirectory: join(artifacts, 'logs'), transport };
  if (lossPercent > 0) {
    if (!(on instanceof NamespaceNetwork)) throw new Error('--loss needs network namespaces');
    await installDebian(['nftables']);
    await on.losePackets(lossPercent);
  }
  const far = await FarStore.start(options);
  const fleet = await (layout === undefined
    ? NodeFleet.start({ ...options, earlierProgram: earlier }, engine)
    : HostFleet.start(options, layout));
  const wholeness = await Wholeness.open(fleet);
  const forFaults = random.fork();
  const workload = new Workload({
    fleet,
    operations,
    random: random.fork(),
    workers: Number(values.workers),
    // The faults of the other layouts read all objects, which costs as much again.
    callsPerSecond: Number(values.rate ?? (layout === undefined ? 12 : 6)),
    log: (entry) => callLog.write(`${JSON.stringify(entry)}\n`),
    onViolation: violate,
  });
  const scene = {
    fleet,
    network: on,
    wholeness,
    workload,
    random: forFaults,
    log: say,
    onViolation: violate,
  };
  const farWorkload = new FarWorkload(scene, { far, operations, random: random.fork() });
  const lastFault = new AbortController();
  let outages: Promise<void> | undefined;
  try {
    const nemesis = await Nemesis.open(scene, {
      only: values.only,
      restMs: Number(values.rest) * 1000,
      minutes,
    });
    plans.push(nemesis.plan);
    await makeBucket(fleet);
    // What may fail in the other layouts is worked out for one code.
    const hasTransitions = layout === undefined;
    if (hasTransitions) await workload.addTransitions();
    await farWorkload.setUp();
    workload.addWorker(() => farWorkload.step());
    const startMs = performance.now();
    const minutesSince = (): number => (performance.now() - startMs) / 60_000;
    workload.start();
    await sleep(5000);
    outages = far
      .disturb(random.fork(), say, lastFault.signal)
      .catch((error: unknown) => violate(String(error)));
    await nemesis.run(minutes, interrupted.signal);
    lastFault.abort();
    // The last fault may have taken longer than planned. That time doesn't count.
    const time = { minutes: Math.min(minutes, minutesSince()), overloaded: isOverloaded() };
    if (time.overloaded) say('this machine is overloaded, so more operations than usual may fail');
    for (const what of nemesis.plan.shortfalls(time.minutes)) violate(what);
    say('--- the end');
    await workload.stop();
    for (const what of operations.shortfalls(minimums, time)) violate(what);
    await outages;
    await heal(scene);
    await whole(scene, 'the last fault');
    await workload.verify();
    if (hasTransitions && time.minutes >= 1 && workload.counts.readsOfMoved === 0)
      violate('no object was read after a transition');
    const full = await settled(
      { wholeness, fleet },
      'every object',
      ({ missing, orphans }) => missing.length + orphans.length === 0,
    );
    await farWorkload.verify();
    await farWorkload.removeAll();
    await workload.removeAll();
    const empty = await settled(
      { wholeness, fleet },
      'nothing',
      ({ contents, shards }) => contents + shards === 0,
    );
    await farWorkload.verifyEmpty();
    const recoveries = nemesis.recoveriesMs.map(Math.round).sort((a, b) => a - b);
    return {
      ...workload.counts,
      far: { ...farWorkload.counts, outages: far.outages },
      contents: full.contents,
      shards: full.shards,
      leftAtTheEnd: empty.shards,
      medianFaultMs: recoveries[Math.floor(recoveries.length / 2)] ?? 0,
      slowestFaultMs: recoveries.at(-1) ?? 0,
    };
  } finally {
    lastFault.abort();
    await outages;
    for (const what of [...fleet.unexpected, ...far.unexpected]) violate(what);
    // After a violation, the connections may be in any state. An error here doesn't matter, but the processes below
    // must end.
    await wholeness.close().catch(() => undefined);
    await far.close();
    await fleet.close();
  }
}

/** Creates the bucket. On a busy machine, the cluster may need some attempts after its start. */
async function makeBucket(fleet: Fleet): Promise<void> {
  for (let attempt = 1; ; attempt += 1) {
    const { status, body } = await fleet
      .caller(fleet.gateways[0] ?? 0)
      .call({ method: 'PUT', path: `/${bucket}` });
    // An attempt that was answered with 503 may have created the bucket nevertheless.
    if (status === 200 || (status === 409 && attempt > 1)) return;
    if (status !== 503 || attempt === 20) throw new Error(`the bucket could not be made: ${body.toString()}`);
    await sleep(1000);
  }
}

/**
 * Checks the cluster until its state is as expected, and reports the difference if it never is. The first check reads
 * every byte.
 */
async function settled(
  { wholeness, fleet }: { readonly wholeness: Wholeness; readonly fleet: Fleet },
  what: string,
  isRight: (findings: Findings) => boolean,
): Promise<Findings> {
  const untilMs = performance.now() + settleMs;
  for (;;) {
    const findings = await wholeness.look({ readAll: true });
    const { contents, shards, missing, orphans } = findings;
    say(`${contents} contents, ${shards} shards, ${missing.length} missing, ${orphans.length} unnamed`);
    if (isRight(findings)) return findings;
    if (performance.now() > untilMs) {
      violate(
        `${what} should be there: ${missing.length} shards missing (${missing.slice(0, 5).join(', ')}), ${orphans.length} unnamed (${orphans.slice(0, 5).join(', ')}), ${contents} contents, ${shards} shards`,
      );
      return findings;
    }
    // Killed processes may leave more than 1% orphans here, which the audit deletes only with an operator's approval.
    // It is safe to approve when no shard that the metadata names is missing.
    if (missing.length === 0 && orphans.length > 0) await fleet.admin('POST', '/audit/approve');
    await sleep(5000);
  }
}

function say(line: string): void {
  const text = `${new Date().toISOString().slice(11, 23)} ${line}`;
  nemesisLog.write(`${text}\n`);
  print(text);
}

function violate(what: string): void {
  violations.push(what);
  say(`VIOLATION ${what}`);
  // Further violations would only distract from the first ones.
  if (violations.length >= 5) interrupted.abort();
}
