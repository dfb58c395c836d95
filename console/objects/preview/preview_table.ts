import Papa from 'papaparse/papaparse.min.js';

export const maxRows = 200;
export const maxColumns = 50;
const delimiters = [',', ';', '\t', '|'];

export interface TableText {
  /** All rows have the same length. */
  readonly rows: readonly (readonly string[])[];
  readonly hasMoreRows: boolean;
  readonly hasMoreColumns: boolean;
  /** Whether a quotation mark is misplaced, so that cells may have run together. */
  readonly hasBadQuotes: boolean;
}

/** Decodes the start of a file as spreadsheets save it: UTF-8, UTF-16 with a BOM, or else Windows-1252. */
export function decodeTable(bytes: Uint8Array): string {
  const marks: Readonly<Record<string, string>> = { '255,254': 'utf-16le', '254,255': 'utf-16be' };
  const encoding = marks[bytes.subarray(0, 2).join()] ?? 'utf-8';
  try {
    // As a stream, a character that the end cuts in two is no error.
    return new TextDecoder(encoding, { fatal: true }).decode(bytes, { stream: true });
  } catch {
    // The bytes aren't valid in that encoding.
    return new TextDecoder('windows-1252').decode(bytes);
  }
}

/**
 * Parses CSV or TSV.
 * @param options.isCut whether the text is only the start of the file. Its last row is then left out.
 */
export function parseTable(
  text: string,
  options: { readonly isCut: boolean; readonly isTsv: boolean },
): TableText {
  // Excel names the delimiter in a first line of its own.
  const [hint = '', named] = /^sep=([,;\t|])\r?\n/.exec(text) ?? [];
  const body = text.slice(hint.length).replace(/\r\n?/g, '\n');
  const delimiter = named ?? (options.isTsv ? '\t' : likelyDelimiter(body));
  const { data, errors } = Papa.parse(body, { delimiter, newline: '\n' });
  if (options.isCut) data.pop();
  const filled = data.filter((row) => row.some((cell) => cell !== ''));
  const shown = filled.slice(0, maxRows);
  const width = Math.max(0, ...shown.map((row) => row.length));
  return {
    rows: shown.map((row) => Array.from({ length: Math.min(width, maxColumns) }, (_, at) => row[at] ?? '')),
    hasMoreRows: options.isCut || filled.length > maxRows,
    hasMoreColumns: width > maxColumns,
    hasBadQuotes: errors.some(({ row = 0 }) => row < data.length),
  };
}

/**
 * Returns the delimiter that splits the most rows into the same number of cells. The library's own guess fails on a title
 * above the header, and on decimal commas between semicolons.
 */
function likelyDelimiter(text: string): string {
  const scores = delimiters.map((delimiter) => {
    const { data } = Papa.parse(text, { delimiter, newline: '\n', preview: 50 });
    const widths = data.map((row) => row.length).filter((width) => width > 1);
    const rowsAlike = (width: number): number => widths.filter((other) => other === width).length;
    // Among equals, the one with more cells wins.
    return Math.max(0, ...widths.map((width) => rowsAlike(width) + width / (width + 1)));
  });
  return delimiters[scores.indexOf(Math.max(...scores))] ?? ',';
}
