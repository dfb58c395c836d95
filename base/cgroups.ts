import { existsSync, readFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';

/** The cgroup of this process for one controller. */
export interface OwnCgroup {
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
  if (!existsSync(join(self, 'cgroup'))) return undefined;
  const rows = (file: string, separator: string): string[][] =>
    readFileSync(join(self, file), 'utf8')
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

/** The mount table writes spaces and backslashes as octal numbers. */
function unescaped(path: string): string {
  return path.replace(/\\([0-7]{3})/g, (_match, octal: string) => String.fromCharCode(parseInt(octal, 8)));
}
