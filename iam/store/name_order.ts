/**
 * Lists rows in the order of their names in lower case. The database sorts by bytes, and earlier versions would not keep
 * an index up to date. So this merges ranges of keys, and reads a range only when it may have the next name.
 */
import { rowsPerLargePage, rowsPerPage, type NamedRow, type Rows } from './rows.ts';

/** The unread names above `start` and up to `end`. In lower case, none of them is below `start` either. */
interface Range {
  readonly prefix: string;
  readonly start: string;
  readonly end?: string | undefined;
}

/** Yields the rows under all prefixes whose names come after `after`. Names that differ only in case are in byte order. */
export async function* scanByName(
  rows: Pick<Rows, 'page'>,
  { prefixes, after = '' }: { readonly prefixes: readonly string[]; readonly after?: string | undefined },
): AsyncGenerator<NamedRow> {
  const ranges = prefixes.map((prefix): Range => ({ prefix, start: '' }));
  const found: { readonly rank: string; readonly row: NamedRow }[] = [];
  let yielded = 0;
  for (let range = ranges.shift(); range !== undefined; range = ranges.shift()) {
    const isInside = (name: string): boolean => range.end === undefined || name <= range.end;
    const start = skipTowards(range.start, fold(after));
    if (isInside(start)) {
      const limit = Math.min(rowsPerLargePage, Math.max(rowsPerPage, yielded));
      const { items, next } = await rows.page(range.prefix, { after: start, limit });
      for (const row of items)
        if (isInside(row.name) && rankOf(row.name) > rankOf(after))
          found.push({ rank: rankOf(row.name), row });
      if (next !== undefined && isInside(next)) ranges.push(...splitAtCapitals({ ...range, start: next }));
    }
    const [lowest] = ranges.sort((a, b) => (fold(a.start) < fold(b.start) ? -1 : 1));
    found.sort((a, b) => (a.rank < b.rank ? -1 : 1));
    const count = found.findLastIndex(({ rank }) => lowest === undefined || rank < fold(lowest.start)) + 1;
    for (const { row } of found.splice(0, count)) yield row;
    yielded += count;
  }
}

/** `ann` lies behind `Bob` in the database. So at each capital of the start, the names behind `Z` get a range of their own. */
function splitAtCapitals({ prefix, start, end }: Range): Range[] {
  const cuts = [...start.matchAll(/[A-Z]/g)]
    .map(({ index }) => `${start.slice(0, index)}[`)
    .filter((cut) => end === undefined || cut < end)
    .reverse();
  return [start, ...cuts].map((from, at) => ({ prefix, start: from, end: cuts[at] ?? end }));
}

/** Moves the start of a range past names that are below `target` in lower case. */
function skipTowards(start: string, target: string): string {
  const folded = fold(start);
  if (folded >= target) return start;
  let at = 0;
  while (folded[at] === target[at]) at += 1;
  // Capitals are the first spelling of the rest, but the start may already be past those of its first letter.
  const settled = start.charAt(at) > 'Z' ? target.charAt(at) : '';
  const [rest = ''] = /^[!-@a-z]*/.exec(target.slice(at + settled.length)) ?? [];
  const first = start.slice(0, at) + settled + rest.toUpperCase();
  if (first <= start) return start;
  const justBefore = `${first.slice(0, -1)}${String.fromCharCode(first.charCodeAt(first.length - 1) - 1)}~`;
  return justBefore > start ? justBefore : start;
}

function rankOf(name: string): string {
  return `${fold(name)} ${name}`;
}

function fold(name: string): string {
  return name.replace(/[A-Z]+/g, (capitals) => capitals.toLowerCase());
}
