import { SourceMap, type SourceMapPayload } from 'node:module';

const digits = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/';

/**
 * Reduces a source map to one entry for each line. Node.js keeps every map in memory, and decodes all its entries for the
 * first stack trace, so a map with columns would cost more memory than the bundle saves.
 */
export function lineMap(text: string): string {
  const payload = JSON.parse(text) as SourceMapPayload;
  const full = new SourceMap(payload);
  const numbers = new Map(payload.sources.map((name, at) => [name, at]));
  let last = { source: 0, line: 0 };
  const lines = payload.mappings.split(';').map((segments, at) => {
    if (segments === '') return '';
    const entry = full.findEntry(at, Infinity);
    if (!('originalSource' in entry)) return '';
    const next = { source: numbers.get(entry.originalSource) ?? 0, line: entry.originalLine };
    const segment = [0, next.source - last.source, next.line - last.line, 0].map(base64Vlq).join('');
    last = next;
    return segment;
  });
  return JSON.stringify({ version: 3, sources: payload.sources, names: [], mappings: lines.join(';') });
}

/** Encodes a number as source maps do (ECMA-426): the sign in the lowest bit, then five bits in each digit. */
function base64Vlq(value: number): string {
  let text = '';
  for (let rest = value < 0 ? -value * 2 + 1 : value * 2; text === '' || rest > 0; rest >>>= 5)
    text += digits.charAt((rest & 31) | (rest > 31 ? 32 : 0));
  return text;
}
