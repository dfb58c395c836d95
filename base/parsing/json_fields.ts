import { parseJson } from './json.ts';

/**
 * Parses a small file or message as a JSON object. Returns undefined if it is not one, for example because it is
 * damaged.
 */
export function jsonFields(bytes: Buffer): Readonly<Record<string, unknown>> | undefined {
  let parsed: unknown;
  try {
    parsed = parseJson(bytes.toString());
  } catch (error) {
    if (error instanceof SyntaxError) return undefined;
    throw error;
  }
  return typeof parsed === 'object' && parsed !== null ? (parsed as Record<string, unknown>) : undefined;
}
