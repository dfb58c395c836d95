import { visibleLine } from '../../base/text/visible_text.ts';

/** Returns the rows of a table as lines whose columns are aligned. */
export function columns(table: readonly (readonly string[])[]): string[] {
  // Escapes make a cell wider, so they come first.
  const rows = table.map((row) => row.map(visibleLine));
  const widths: number[] = [];
  for (const row of rows) row.forEach((cell, at) => (widths[at] = Math.max(widths[at] ?? 0, cell.length)));
  return rows.map((row) =>
    row
      .map((cell, at) => cell.padEnd(widths[at] ?? 0))
      .join('  ')
      .trimEnd(),
  );
}
