import { readFile, statfs } from 'node:fs/promises';
import * as os from 'node:os';
import { withTimeout } from '../../../base/async/waiting.ts';
import { ownText } from '../../../base/files/text_file.ts';
import type { Config } from '../../config/config.ts';
import { thisMachine } from '../../config/machine.ts';
import { readVersion } from '../../version.ts';

/** Files of Linux with limits that s3d can run into. */
const limitFiles = [
  '/proc/self/limits',
  '/proc/sys/net/core/rmem_max',
  '/proc/sys/net/core/wmem_max',
  '/proc/sys/net/core/somaxconn',
  '/sys/fs/cgroup/cpu.max',
  '/sys/fs/cgroup/memory.max',
];
const readMs = 2000;

/** Returns versions, and facts about this process and its machine. Arguments and variables may hold secrets and are left out. */
export async function systemFacts(config: Config): Promise<object> {
  const limits = limitFiles.map(async (file) => [file, await orReason(linesOf(file))] as const);
  const usable = thisMachine();
  return {
    time: new Date().toISOString(),
    versions: { s3d: await readVersion(), ...process.versions },
    process: {
      pid: process.pid,
      uptime_s: Math.round(process.uptime()),
      memory_bytes: process.memoryUsage(),
      usable_cores: usable.cores,
      usable_memory_bytes: usable.limitBytes,
      resources: process.resourceUsage(),
    },
    machine: {
      hostname: os.hostname(),
      system: `${os.type()} ${os.release()} ${os.machine()}`,
      cpu: os.cpus()[0]?.model,
      cores: os.availableParallelism(),
      load: os.loadavg(),
      memory_bytes: os.totalmem(),
      free_memory_bytes: os.freemem(),
      uptime_s: Math.round(os.uptime()),
    },
    base_path_file_system: await orReason(statfs(config.base_path)),
    limits: Object.fromEntries(await Promise.all(limits)),
  };
}

async function linesOf(file: string): Promise<string[]> {
  return ownText(await readFile(file))
    .trim()
    .split('\n');
}

async function orReason<T>(reading: Promise<T>): Promise<T | string> {
  try {
    return await withTimeout(reading, { ms: readMs, late: () => `no answer in ${readMs} ms` });
  } catch (error) {
    return (error as NodeJS.ErrnoException).code ?? String(error);
  }
}
