import { readFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { hasCode } from './system_errors.ts';

/** The cgroup of this process for one controller. */
interface OwnCgroup {
  readonly version: 1 | 2;
  readonly directory: string;
  /** Directories of the groups above it, nearest first. A container sees only those up to its own. */
  readonly ancestors: readonly string[];
}

/**
 * Finds the group, or returns undefined if the system has no cgroups or doesn't show them.
 * @param self the process's directory in /proc
 */
export function ownCgroup(controller: 'memory' | 'cpu', self = '/proc/self'): OwnCgroup | undefined {
  const rows = (file: string, separator: string): string[][] =>
    read(self, file)
      .split('\n')
      .map((line) => line.split(separator));
  const names = (list = ''): boolean => list.split(',').includes(controller);
  const groups = rows('cgroup', ':');
  // Where both versions are mounted, version 2 has only the controllers that version 1 leaves.
  const group = groups.find(([, list]) => names(list)) ?? groups.find(([id]) => id === '0');
  if (group === undefined) return undefined;
  const version = group[0] === '0' ? 2 : 1;
  // A later mount hides an earlier one.
  for (const fields of rows('mountinfo', ' ').reverse()) {
    const [type, , options] = fields.slice(-3);
    if (version === 2 ? type !== 'cgroup2' : type !== 'cgroup' || !names(options)) continue;
    const [root = '', mountPoint = ''] = fields.slice(3, 5).map(unescaped);
    const below = relative(root, group.slice(2).join(':'));
    if (below.split('/')[0] === '..') continue;
    const ancestors: string[] = [];
    for (let path = below || '.'; path !== '.'; path = dirname(path))
      ancestors.push(join(mountPoint, dirname(path)));
    return { version, directory: join(mountPoint, below), ancestors };
  }
  return undefined;
}

/** The smallest limits of the groups that this process is in. Infinity means none. */
interface CgroupLimits {
  readonly memoryBytes: number;
  /** Of the groups above its own alone, such as a slice of systemd. Other processes share it. */
  readonly memoryAboveBytes: number;
  /** CPU quota, which may be a part of a core. */
  readonly cores: number;
}

/** Reads the limits. The runtime's own answers leave out the groups above that of the process. */
export function cgroupLimits(self?: string): CgroupLimits {
  const [memory, cpu] = [ownCgroup('memory', self), ownCgroup('cpu', self)];
  const memoryAboveBytes = Math.min(...(memory?.ancestors ?? []).map(memoryLimit));
  // Version 1 also tells the limit of groups that a container can't see.
  const inherited = memory && /^hierarchical_memory_limit (\d+)/m.exec(read(memory.directory, 'memory.stat'));
  return {
    memoryBytes: memory
      ? Math.min(memoryAboveBytes, memoryLimit(memory.directory), limit(inherited?.[1]))
      : Infinity,
    memoryAboveBytes,
    cores: cpu ? Math.min(...[cpu.directory, ...cpu.ancestors].map(cpuQuota)) : Infinity,
  };
}

function memoryLimit(group: string): number {
  return Math.min(
    ...['memory.max', 'memory.high', 'memory.limit_in_bytes'].map((file) => limit(read(group, file))),
  );
}

function cpuQuota(group: string): number {
  const [quota, period = read(group, 'cpu.cfs_period_us')] = (
    read(group, 'cpu.max') || read(group, 'cpu.cfs_quota_us')
  ).split(' ');
  return limit(quota) / Number(period);
}

/** For no limit, the kernel writes `max`, -1 or nearly 2^63. */
function limit(text: string | undefined): number {
  const value = Number(text);
  return value > 0 && Number.isSafeInteger(value) ? value : Infinity;
}

/** Returns an empty text for a file that this system lacks, or that a sandbox hides. */
function read(directory: string, file: string): string {
  try {
    return readFileSync(join(directory, file), 'utf8');
  } catch (error) {
    if (hasCode(error, 'ENOENT', 'EACCES', 'EPERM', 'ERR_ACCESS_DENIED')) return '';
    throw error;
  }
}

/** The mount table writes spaces and backslashes as octal numbers. */
function unescaped(path: string): string {
  return path.replace(/\\([0-7]{3})/g, (_match, octal: string) => String.fromCharCode(parseInt(octal, 8)));
}
