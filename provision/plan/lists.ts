import { expandText } from '../../server/config/ranges.ts';
import { UsageError } from '../../server/errors.ts';

export const maxNodes = 1024;

/**
 * Splits a list at its commas, and expands ranges such as `{1...4}`.
 * @throws UsageError
 */
export function parseList(text: string, flag: string): string[] {
  const items: string[] = [];
  for (const item of text.split(',').map((one) => one.trim())) {
    if (item === '') throw refusal(`${flag}: '${text}' has an empty entry`);
    items.push(...expandText(item, flag).map(String));
    if (items.length > maxNodes) throw refusal(`${flag}: at most ${maxNodes} entries are allowed`);
  }
  return items;
}

/** @throws UsageError if one of the absolute paths is given twice, or is inside another */
export function checkDistinct(paths: readonly string[], flag: string): void {
  for (const [at, path] of paths.entries()) {
    const outer = paths.find((other, otherAt) => otherAt !== at && isInside(path, other));
    if (outer !== undefined)
      throw refusal(`${flag}: '${path}' is ${outer === path ? 'given twice' : `inside '${outer}'`}`);
  }
}

/** Returns whether an absolute path is the folder or lies below it. */
export function isInside(path: string, folder: string): boolean {
  return `${path}/`.startsWith(`${folder}/`);
}

/** Returns whether an absolute path names a device or the root folder, and so no mount point of a data disk. */
export function isDevicePath(path: string): boolean {
  return path === '/' || (path.startsWith('/dev/') && !path.startsWith('/dev/shm/'));
}

export function refusal(message: string): UsageError {
  return new UsageError(message, { kind: 'usage' });
}
