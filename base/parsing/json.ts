import { maxValues, TooManyValuesError } from './limits.ts';

const [quote, backslash, comma, brace, bracket] = Buffer.from('"\\,{[');

/**
 * Parses JSON that a client or another server has sent. The caller has limited its length.
 * @throws SyntaxError, which may quote the text, or TooManyValuesError
 */
export function parseJson(text: string, limit = maxValues): unknown {
  if (text.length > limit && hasMoreValues(text, limit)) throw new TooManyValuesError(limit);
  return JSON.parse(text);
}

/** Each value but the outermost follows a comma or is the first in its list or object. An empty one of these counts twice. */
function hasMoreValues(text: string, limit: number): boolean {
  let values = 1;
  let isInString = false;
  for (let at = 0; at < text.length && values <= limit; at++) {
    const code = text.charCodeAt(at);
    if (code === quote) isInString = !isInString;
    else if (isInString) at += code === backslash ? 1 : 0;
    else if (code === comma || code === brace || code === bracket) values++;
  }
  return values > limit;
}
