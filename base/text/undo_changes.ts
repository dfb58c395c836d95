/** Describes the changes of an undo, for the command line and the console. */
import { counted } from './counted.ts';

type Counts = Readonly<
  Record<'restored' | 'reverted' | 'retagged' | 'removed' | 'versions' | 'failed', number>
>;

/** Returns a line for each kind of change that occurs. */
export function undoLines(counts: Counts): string[] {
  const lines = [
    [counts.restored, 'deleted object', 'back'],
    [counts.reverted, 'overwritten object', 'back to the former content'],
    [counts.retagged, 'object', 'back to the former tags'],
    [counts.versions, 'version or delete marker', 'back in the history'],
    [counts.removed, 'object', 'from an earlier undo deleted again'],
    [counts.failed, 'object', 'not recoverable'],
  ] as const;
  const plural = (noun: string): string => `${noun.replace(' or ', 's and ')}s`;
  return lines.flatMap(([count, noun, what]) =>
    count === 0 ? [] : `${counted(count, noun, plural(noun))} ${what}`,
  );
}

/** Returns the preview of all keys, by calling `read` with each value of `after`. */
export async function wholePreview<
  Page extends {
    readonly counts: Counts;
    readonly examples: readonly unknown[];
    readonly problems: readonly string[];
    readonly younger: string | null;
    readonly next: string | null;
  },
>(first: Page, read: (after: string, sum: Page) => Promise<Page>): Promise<Page> {
  let sum = first;
  while (sum.next !== null) {
    const page = await read(sum.next, sum);
    const counts = { ...sum.counts };
    for (const name of Object.keys(counts) as (keyof Counts)[]) counts[name] += page.counts[name];
    sum = {
      ...page,
      counts,
      examples: sum.examples.length > 0 ? sum.examples : page.examples,
      problems: sum.problems.length > 0 ? sum.problems : page.problems,
      younger: (sum.younger ?? '') > (page.younger ?? '') ? sum.younger : page.younger,
    };
  }
  return sum;
}
