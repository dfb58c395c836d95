/** Keeps a text that was written without quotes as it was written. As a number, the prefix 2024.10 would match 2024.11 too. */
import { below, type Table } from '../../base/text/declaration_problems.ts';

/** Places of texts in bucket settings and in the conditions of policies. */
const textPlace =
  /(?:Prefix|Suffix|Key|Value|ID|Id|With|Bucket|PrefixEquals)$|\.Condition\.(?:"For\w+:)?String/;

/** Ends the search in tables that are nested more deeply than any valid one. */
const maxPlaceLength = 1024;

/** Strings of four kinds, comments, values that are numbers or dates (the group), and the rest of TOML and JSON. */
const token =
  /"""[^"\\]*(?:(?:\\[^]|"(?!""))[^"\\]*)*"{3,5}|'{3}[^]*?'{3,5}|"[^"\\]*(?:\\.[^"\\]*)*"|'[^']*'|#[^\n]*|([+-]?\d[\w.:+-]*(?: \d[\w.:+-]*)?)(?=[ \t]*(?:[,\]}#\r\n]|$))|[\w+-]+|\.[ \t]*[\w-]*|[^]/gy;

/** Parses a file. The parsers don't tell how a value was written, so it is parsed once more with quotes around all values. */
export function parseKeepingText(text: string, parse: (text: string) => Table): Table {
  const content = parse(text);
  const quoted = parse(
    text.replace(token, (all, value?: string) => (value === undefined ? all : `"${all}"`)),
  );
  restore(content, quoted, '');
  return content;
}

function restore(values: Table, written: Table, parent: string): void {
  for (const [key, value] of Object.entries(values)) {
    const place = below(parent, key);
    if (place.length > maxPlaceLength || !Object.hasOwn(written, key)) continue;
    if (typeof value === 'object' && value !== null) restore(value as Table, written[key] as Table, place);
    else if (textPlace.test(place) && written[key] !== JSON.stringify(value)) values[key] = written[key];
  }
}
