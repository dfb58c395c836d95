/**
 * `make bench-starts`: first starts of the stores that `s3d init` makes, with 64 faked cores. An idle store must take under
 * 400 MiB, and one with threads must start with 15% of a core. Arguments choose cases by their names. It needs root.
 */
import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { freePortBlock } from '../../base/testing/free_ports.ts';
import { Cgroup } from '../harness/cgroup.ts';
import { Disk } from '../harness/disks.ts';
import { fakeCores } from '../harness/fake_cores.ts';
import { s3dOutput } from '../harness/run_s3d.ts';
import { ServerProcess } from '../harness/server_process.ts';
import { print } from './print.ts';

const idleMs = 35_000;
const usual = { settings: '', cores: Infinity, limitMib: 400 };
const cases = [
  { ...usual, name: 'filesystem', disks: 0 },
  { ...usual, name: '4-disks', disks: 4 },
  { ...usual, name: '12-disks', disks: 12 },
  { name: 'starved', disks: 4, settings: 'gateways = 4\n', cores: 0.15, limitMib: Infinity },
];

const chosen = process.argv.slice(2);
for (const { name, disks, settings, cores, limitMib } of cases) {
  if (chosen.length > 0 && !chosen.includes(name)) continue;
  await using stack = new AsyncDisposableStack();
  const cwd = await mkdtemp(join(tmpdir(), 's3d-starts-'));
  stack.defer(() => rm(cwd, { recursive: true }));
  const paths = Array.from({ length: disks }, (_, at) => join(cwd, `disk${at}`));
  for (const path of paths) stack.adopt(await Disk.mount(path), (disk) => disk.close());
  const file = join(cwd, 'server.toml');
  const layout = disks === 0 ? [] : ['-disks', paths.join(',')];
  await s3dOutput(['init', '-yes', '-config', file, '-port', String(await freePortBlock()), ...layout], {
    cwd,
  });
  await writeFile(file, settings + (await readFile(file, 'utf8')));
  const { prefix } = stack.use(await Cgroup.create({ cores }));
  const env = await fakeCores(64, cwd);
  const beganMs = performance.now();
  const logFile = join(import.meta.dirname, `../../artifacts/start-${name}.log`);
  await mkdir(dirname(logFile), { recursive: true });
  const server = await ServerProcess.start({
    name,
    args: ['-config', file],
    logFile,
    cwd,
    prefix,
    env,
    readyMs: 1_200_000,
  });
  const seconds = Math.round((performance.now() - beganMs) / 1000);
  await sleep(idleMs);
  const [, kib] = /VmRSS:\s+(\d+)/.exec(await readFile(`/proc/${server.pid}/status`, 'utf8')) ?? [];
  const mib = Math.round(Number(kib) / 1024);
  const { code } = await server.kill('SIGTERM');
  print(`${name}: ready after ${seconds} s, ${mib} MiB when idle, exit code ${code ?? 'none'}`);
  if (!(mib < limitMib) || code !== 0) process.exitCode = 1;
}
