import { readlink } from 'node:fs/promises';
import { isAbsolute, join, resolve } from 'node:path';
import { withTimeout } from '../../base/async/waiting.ts';
import { hasCode } from '../../base/system_errors.ts';

const linkMs = 2000;
/** Linux follows no more in one path. */
const mostLinks = 40;

interface Followed {
  readonly path: string;
  /** The path, and what it becomes after each link on its way. */
  readonly names: readonly string[];
  readonly isComplete: boolean;
}

/** Returns where a path leads, as far as its links can be followed. */
export async function realPathOf(path: string): Promise<string> {
  return (await follow(path)).names.at(-1) ?? path;
}

/** Follows links one by one, because `realpath` tells nothing about a path that ends on a dead or unmounted disk. */
export async function follow(path: string): Promise<Followed> {
  const names = [path];
  const walk = async (folder: string, [name, ...rest]: readonly string[]): Promise<boolean> => {
    if (name === undefined) return true;
    const place = join(folder, name);
    let target: string;
    try {
      target = await readlink(place);
    } catch (error) {
      return hasCode(error, 'EINVAL') ? walk(place, rest) : hasCode(error, 'ENOENT', 'ENOTDIR');
    }
    names.push(resolve(folder, target, ...rest));
    return (
      names.length <= mostLinks && walk(isAbsolute(target) ? '/' : folder, [...target.split('/'), ...rest])
    );
  };
  const isComplete = await withTimeout(walk('/', path.split('/')), { ms: linkMs, late: () => false });
  return { path, names, isComplete };
}
