import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { canMakeCgroups, Cgroup } from '../../harness/cgroup.ts';
import { commandLine } from '../../harness/server_process.ts';

/**
 * Works without a pause once its input has ended, and prints whose timer ends first. The kernel doesn't count the time
 * for which a thread waits for another starved one, such as the garbage collector's, so a few seconds may count in full.
 */
const program = `
  const { patientClock } = await import('${new URL('../../../base/time/patient_clock.ts', import.meta.url).href}');
  const end = (name) => () => (console.log(name), process.exit());
  const work = () => setImmediate(work);
  process.stdin.resume().on('end', () => {
    patientClock.after(8000, end('patient'));
    setTimeout(end('ordinary'), 10_000);
    work();
  });
  console.log('loaded');`;

test.skipIf(!canMakeCgroups)('a time limit waits for a process that a CPU quota starves', async () => {
  await using group = await Cgroup.create();
  const { file, words } = commandLine(['--input-type=module', '--eval', program], {
    command: process.execPath,
    prefix: group.prefix,
  });
  const running = promisify(execFile)(file, words);
  await new Promise((loaded) => running.child.stdout?.once('data', loaded));
  await group.set({ cores: 0.04 });
  running.child.stdin?.end();
  expect((await running).stdout).toBe('loaded\nordinary\n');
});
