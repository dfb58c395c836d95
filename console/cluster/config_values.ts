/** Converts run-time settings to and from the text of fields and files. The gateway checks the values. */
import type { ConfigValues, ShownConfig } from '../../admin/settings/api.ts';

/** The limit of a request's body. */
const maxFileBytes = 64 * 1024;

export function textOf(value: unknown): string {
  return typeof value === 'string' ? value : JSON.stringify(value);
}

/** Returns the value that was typed for a key whose values are like `example`. */
export function valueOf(text: string, example: unknown): unknown {
  if (typeof example === 'string') return text.trim();
  try {
    // Null would reset the key.
    return JSON.parse(text) ?? text;
  } catch {
    // The gateway refuses the text, and says what it expects.
    return text;
  }
}

/** Returns a body for `PUT /config` that restores these settings. Null stands for the value of the config file. */
export function exported(settings: ShownConfig): string {
  const values = Object.entries(settings).map(([key, { value, source }]) => [
    key,
    source === 'runtime' ? value : null,
  ]);
  return `${JSON.stringify(Object.fromEntries(values), undefined, 2)}\n`;
}

export async function parseFile(file: Blob): Promise<ConfigValues> {
  const values = file.size > maxFileBytes ? undefined : valueOf(await textOfFile(file), {});
  if (typeof values === 'object' && values !== null && !Array.isArray(values)) return values as ConfigValues;
  throw new Error('This is not a file of settings. Choose one that Export has made.');
}

/** Does what `decodeText` does in the server. `Blob.text` would turn what isn't UTF-8 into U+FFFD. */
async function textOfFile(file: Blob): Promise<string> {
  const bytes = new Uint8Array(await file.arrayBuffer());
  const encoding = { '255,254': 'utf-16le', '254,255': 'utf-16be' }[bytes.subarray(0, 2).join()];
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(bytes);
  } catch {
    throw new Error('This is not a file of settings in UTF-8. Choose one that Export has made.');
  }
}

/** Describes each value that differs from the present setting. */
export function changesOf(values: ConfigValues, settings: ShownConfig): [key: string, change: string][] {
  return Object.entries(values).flatMap(([key, value]): [string, string][] => {
    const now = Object.hasOwn(settings, key) ? settings[key] : undefined;
    if (now === undefined) return [[key, "This store doesn't know this setting"]];
    if (textOf(value) === textOf(now.source === 'runtime' ? now.value : null)) return [];
    return [[key, `${textOf(now.value)} → ${value === null ? 'as in the config file' : textOf(value)}`]];
  });
}
