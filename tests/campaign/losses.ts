/**
 * Tests a store of `s3d init` under losses that Raft alone doesn't survive:
 * `node tests/campaign/losses.ts --minutes N [--layout 1x4|1x12|3x2] [--seed S] [--only FAULTS] [--faults COUNT]`.
 *
 * The disks are real file systems, so it needs root. The first violation ends it. Logs are kept under artifacts/campaign/.
 */
import { mkdir, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { z } from 'zod';
import { canMountDisks, Disk } from '../harness/disks.ts';
import { InitStore } from '../harness/init_store.ts';
import useBundle from '../runner/bundle_setup.ts';
import { Random } from '../sim/random.ts';
import { eventually } from './cluster/faults/scene.ts';
import { succeed } from './cluster/s3_calls.ts';
import { chosen } from './fault.ts';
import { describeFaults, FaultPlan } from './fault_plan.ts';
import { lossFaults, verify, type Bay } from './losses/faults.ts';
import { Load } from './losses/load.ts';
import { unreadiness } from './losses/store_checks.ts';
import { commandToRepeat, readSeed } from './seed.ts';

const layouts = {
  '1x4': { hosts: 1, disks: 4, code: { data: 2, parity: 2 } },
  '1x12': { hosts: 1, disks: 12, code: { data: 8, parity: 4 } },
  '3x2': { hosts: 3, disks: 2, code: { data: 3, parity: 3 } },
};
const diskBytes = 4 * 1024 ** 3;

const { values, tokens } = parseArgs({
  tokens: true,
  options: {
    minutes: { type: 'string', default: '4' },
    seed: { type: 'string' },
    layout: { type: 'string' },
    faults: { type: 'string' },
    only: { type: 'string' },
    artifacts: { type: 'string', default: 'artifacts/campaign' },
  },
});
if (!canMountDisks) throw new Error('this campaign needs root and loop devices');
const log = (line: string): void =>
  void process.stdout.write(`${new Date().toISOString().slice(11, 23)} ${line}\n`);
const seed = readSeed(values.seed);
const random = new Random(seed);
const names = z.enum(['1x4', '1x12', '3x2']);
const name = names.default(random.pick(names.options)).parse(values.layout);
const mostFaults = z.coerce.number().int().positive().optional().parse(values.faults) ?? Infinity;
const options = tokens.filter((token) => token.kind === 'option');
const repetition = commandToRepeat({ target: 'campaign-losses', minutes: values.minutes, seed, options });
const logDirectory = join(
  values.artifacts,
  `${new Date().toISOString().replace(/[:.]/g, '-')}-losses-${name}`,
);
log(`layout ${name}, logs in ${logDirectory}; to repeat this campaign: ${repetition}`);
// The exit ends the servers and unmounts the disks.
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => process.exit(1));

// Every fault starts the program several times, and the bundle starts much faster than the sources.
const removeBundle = await useBundle();
process.once('exit', () => removeBundle?.());

await mkdir(logDirectory, { recursive: true });
const directory = await mkdtemp(join(tmpdir(), 's3d-campaign-'));
const store = new InitStore({ directory, logDirectory }, layouts[name]);
const load = new Load(store, random.fork());
const bays: Bay[] = [];
try {
  await campaign();
  log('no violation');
} catch (error) {
  log(`VIOLATION ${error instanceof Error ? error.stack : String(error)}`);
  log(`FAILED with seed ${seed}; to repeat it: ${repetition}`);
  process.exitCode = 1;
} finally {
  await Promise.all([load.stop(), store.close()]);
  for (const { disk } of bays) await disk.close();
  await rm(directory, { recursive: true });
}

async function campaign(): Promise<void> {
  const scene = { store, code: layouts[name].code, bays, load, random, log };
  const plan = new FaultPlan({
    faults: chosen(lossFaults(scene), values.only),
    random: random.fork(),
    minutesPerFault: 5,
  });
  const whole = (): Promise<void> => eventually(scene, 'the store is whole', () => unreadiness(store));
  for (const host of store.hosts) {
    for (const path of host.disks) bays.push({ host, disk: await Disk.mount(path, diskBytes) });
  }
  await store.init();
  await store.start();
  await whole();
  const body = Buffer.from(JSON.stringify({ 'metadata.move_after': '5s' }));
  await succeed(store.caller(random.pick(store.hosts), 'admin'), { method: 'PUT', path: '/config', body });
  await load.setUp();
  const endMs = performance.now() + Number(values.minutes) * 60_000;
  for (let done = 0; done < mostFaults && performance.now() < endMs; done++) {
    const fault = plan.next();
    if (fault === undefined) break;
    log(`--- ${fault.name}`);
    load.start();
    await plan.inject(fault);
    await whole();
    await load.storeEachKind();
    await verify(scene);
    if (store.unexpected.length > 0) throw new Error(store.unexpected.join('; '));
    log(JSON.stringify(load.counts));
  }
  describeFaults([plan]).forEach(log);
}
