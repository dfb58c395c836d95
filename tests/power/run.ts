/** Cuts the power of real file systems below a real s3d process; see "Power cuts" in docs/internals/testing.md. */
import { existsSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { readSeed } from '../campaign/seed.ts';
import { canMountDisks } from '../harness/disks.ts';
import { binary } from '../harness/server_process.ts';
import { Random } from '../sim/random.ts';
import { Machine } from './machine.ts';
import { scenarios } from './scenarios.ts';
import { VolatileDisks } from './volatile_disks.ts';

const diskCounts = { filesystem: 1, distributed: 5 };
const { values } = parseArgs({
  options: {
    backend: { type: 'string', default: Object.keys(diskCounts).join() },
    only: { type: 'string', default: Object.keys(scenarios).join() },
    cuts: { type: 'string', default: '10' },
    gateways: { type: 'string', default: '2' },
    fs: { type: 'string', default: 'ext4' },
    program: { type: 'string', default: binary },
    seed: { type: 'string' },
  },
});

function chosen<T>(all: Readonly<Record<string, T>>, names: string): [string, T][] {
  return names.split(',').map((name) => {
    if (all[name] === undefined) throw new RangeError(`'${name}' is none of ${Object.keys(all).join(', ')}`);
    return [name, all[name]];
  });
}

if (!canMountDisks || !existsSync('/dev/fuse'))
  throw new Error('power cuts need root, loop devices and FUSE');
const cuts = Number(values.cuts);
if (!Number.isInteger(cuts) || cuts < 1)
  throw new RangeError(`--cuts: a positive integer expected, got '${values.cuts}'`);
const seed = readSeed(values.seed);
process.stdout.write(`seed ${seed}, ${values.fs}, ${values.gateways} gateways\n`);
// An exit ends the servers, and then the disks unmount themselves.
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(1));

for (const [backend, count] of chosen(diskCounts, values.backend)) {
  for (const [name, scenario] of chosen(scenarios, values.only)) {
    if (name === 'repair' && backend === 'filesystem') continue;
    const report = (line: string): void => void process.stdout.write(`${backend}, ${name}: ${line}\n`);
    const random = new Random(seed);
    const folder = await mkdtemp(join(tmpdir(), 's3d-power-cuts-'));
    const disks = await VolatileDisks.create({ folder, count, fileSystem: values.fs, random });
    const machine = new Machine({
      folder,
      disks,
      gateways: Number(values.gateways),
      command: values.program,
    });
    try {
      await machine.init();
      await scenario({ machine, cuts, random, report });
    } catch (error) {
      report(`FAILED; the log and the disk images are in ${folder}`);
      throw error;
    } finally {
      await machine.powerOff();
    }
    await rm(folder, { recursive: true });
    report('passed');
  }
}
