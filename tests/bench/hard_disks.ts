/**
 * `make bench-hard-disks`: measures `s3d server` on modelled hard disks with XFS. `hard_disks/model.c` has the rules of the
 * model. It needs root, FUSE, a C compiler and mkfs.xfs, and writes some GB to the directory for temporary files. A failed
 * request or a wrong byte makes the exit code 1; a missed target doesn't. The logs stay in `artifacts/bench-hard-disks`.
 *
 *   --disks N          number of disks (default 4); 4 and 12 have targets
 *   --only LIST        scenarios, or `all`. The default is `cells`, which compares s3d with a peer. The others measure s3d
 *                      alone: rebuild-large, rebuild-small, beside-rebuild, beside-scrub, beside-compaction, overload,
 *                      metadata, idle
 *   --objects N        number of objects in those others, instead of their own
 *   --sizes LIST       cells to run: large, medium, small (default all)
 *   --checkout DIR     measures that checkout instead of this one
 *   --other DIR        takes that checkout as the peer instead of MinIO, which $MINIO names or the PATH has
 *   --alone            runs the cells without a peer
 *   --no-rotational    doesn't mark the disks as rotating
 *   --read-ahead KIB   read-ahead of the kernel (default 128)
 */
import { existsSync } from 'node:fs';
import { mkdir, mkdtemp } from 'node:fs/promises';
import { availableParallelism, loadavg } from 'node:os';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { canMountDisks } from '../harness/disks.ts';
import { binary } from '../harness/server_process.ts';
import { besideCompaction, besideRebuild, besideScrub, overload } from './hard_disks/busy.ts';
import { cellGroups, measureCells, printRatios } from './hard_disks/cells.ts';
import { idle } from './hard_disks/idle.ts';
import { manyObjects } from './hard_disks/metadata.ts';
import { rebuildLarge, rebuildSmall } from './hard_disks/rebuild.ts';
import type { StoreOptions } from './hard_disks/store.ts';
import { minio } from './peers/minio.ts';
import { chosenKeys } from './peers/options.ts';
import { exitAsMissing } from './peers/rounds.ts';
import { print } from './print.ts';

const { values } = parseArgs({
  allowNegative: true,
  options: {
    disks: { type: 'string', default: '4' },
    only: { type: 'string', default: 'cells' },
    sizes: { type: 'string', default: Object.keys(cellGroups).join() },
    objects: { type: 'string' },
    checkout: { type: 'string' },
    other: { type: 'string' },
    alone: { type: 'boolean', default: false },
    rotational: { type: 'boolean', default: true },
    'read-ahead': { type: 'string', default: '128' },
  },
});
const scenarios = {
  cells: compareCells,
  'rebuild-large': rebuildLarge,
  'rebuild-small': rebuildSmall,
  'beside-rebuild': besideRebuild,
  'beside-scrub': besideScrub,
  'beside-compaction': besideCompaction,
  overload,
  metadata: manyObjects,
  idle,
} satisfies Record<string, (options: StoreOptions, objects?: number) => Promise<void>>;
const chosen = chosenKeys(values.only === 'all' ? Object.keys(scenarios).join() : values.only, scenarios);
const sizes = chosenKeys(values.sizes, cellGroups);
const disks = {
  count: integer('disks', 4),
  isRotational: values.rotational,
  readAheadKiB: integer('read-ahead', 0),
};
const objects = values.objects === undefined ? undefined : integer('objects', 1);
const program = values.checkout === undefined ? binary : programOf(values.checkout);
const other = values.other === undefined ? undefined : programOf(values.other);

if (!canMountDisks || !existsSync('/dev/fuse')) exitAsMissing('This needs root, loop devices and FUSE.');
enterNamespaces();
if (chosen.includes('cells') && other === undefined && !values.alone)
  print(await minio.version().catch(() => exitAsMissing(minio.missing)));
// An exit ends the server, and then the disks take themselves down.
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => process.exit(1));

const allLogs = resolve(import.meta.dirname, '../../artifacts/bench-hard-disks');
await mkdir(allLogs, { recursive: true });
const logs = await mkdtemp(join(allLogs, 'run-'));
print(
  `${disks.count} modelled hard disks${disks.isRotational ? '' : ', not marked as rotating'}; logs in ${logs}`,
);
for (const name of chosen) {
  print(`\n${name}`);
  await scenarios[name]({ name: 's3d', program, disks, logFile: join(logs, `${name}.log`) }, objects);
  // Rates and latencies mean little if other work has competed for the cores.
  print(`  load average ${loadavg()[0]?.toFixed(1)} on ${availableParallelism()} cores`);
}

async function compareCells(options: StoreOptions): Promise<void> {
  const groups = sizes.map((size) => cellGroups[size]);
  const ours = await measureCells(options, groups);
  if (values.alone) return;
  const name = other === undefined ? minio.name : 'other';
  const minioProgram = process.env['MINIO'] === undefined ? 'minio' : resolve(process.env['MINIO']);
  const peer = { ...options, name, program: other ?? minioProgram, logFile: join(logs, 'cells-peer.log') };
  const theirs = await measureCells(peer, groups);
  print(
    `\nRate and disk time as multiples of those of ${other ?? name}; seeks and flushes for each request:`,
  );
  printRatios([ours, theirs], other === undefined ? disks.count : undefined);
}

/** Replaces this process by one whose mounts and ports nobody else sees, unless it is that one. */
function enterNamespaces(): void {
  if (process.env['S3D_BENCH_ISOLATED'] === String(process.pid)) return;
  const unshare = ['unshare', '--mount', '--net', 'sh', '-c', 'ip link set lo up && exec "$@"', 'sh'];
  const self = [process.execPath, ...process.execArgv, ...process.argv.slice(1)];
  if (process.execve === undefined) exitAsMissing('This needs Linux.');
  process.execve(
    '/usr/bin/env',
    ['env', `S3D_BENCH_ISOLATED=${process.pid}`, ...unshare, ...self],
    process.env,
  );
}

function integer(flag: 'disks' | 'objects' | 'read-ahead', least: number): number {
  const value = Number(values[flag]);
  if (Number.isInteger(value) && value >= least) return value;
  throw new RangeError(`--${flag}: an integer of at least ${least} expected, got '${values[flag]}'`);
}

function programOf(checkout: string): string {
  const path = resolve(checkout, 'bin/s3d');
  if (existsSync(path)) return path;
  throw new Error(`${checkout} is no checkout of s3d: ${path} is missing`);
}
