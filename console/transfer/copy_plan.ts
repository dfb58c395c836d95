/** Decides which keys a copy, a move or a renaming reads and writes, and refuses those that could lose data. */
import { counted } from '../ui/format.ts';

/** Most objects of one operation. The page keeps a list of them. */
export const maxObjects = 100_000;

/** An object or a folder, and its new key or prefix. */
export interface Root {
  readonly from: string;
  readonly to: string;
  readonly isFolder: boolean;
}

export interface Step {
  readonly from: string;
  readonly to: string;
  readonly sizeBytes: number;
  /** The object that has the key `to` already. */
  readonly existing?: { readonly etag: string; readonly sizeBytes: number };
}

/** Throws if the target of a root has no name, is its source, or lies inside its source. */
export function checkRoots(
  roots: readonly Root[],
  { isSameBucket }: { readonly isSameBucket: boolean },
): void {
  for (const { from, to, isFolder } of roots) {
    if (to === '') throw new Error('The target needs a name.');
    if (!isSameBucket) continue;
    if (to === from) throw new Error('The target is the same as the source. Choose another folder or name.');
    if (isFolder && to.startsWith(from)) throw new Error(`The folder ${from} can't go into itself.`);
  }
}

/** Throws if there are too many steps, or if one would write a key that another still has to read. */
export function checkSteps(
  steps: readonly Step[],
  { isSameBucket }: { readonly isSameBucket: boolean },
): void {
  if (steps.length > maxObjects) {
    throw new Error(
      `These are more than ${counted(maxObjects, 'object')}. Take fewer folders at a time, or use an S3 client.`,
    );
  }
  const sources = new Set(isSameBucket ? steps.map(({ from }) => from) : []);
  const clash = steps.find(({ to }) => sources.has(to));
  if (clash !== undefined)
    throw new Error(`The object ${clash.to} is both a source and a target. Choose another folder or name.`);
}
