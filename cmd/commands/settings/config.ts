import { parse, TomlError } from 'smol-toml';
import type { ConfigValues } from '../../../admin/settings/api.ts';
import { requireRuntimeKey } from '../../../server/config/settings.ts';
import type { Call } from '../../cli/call.ts';
import { AdminClient } from '../client/admin_client.ts';

export function get(call: Call): Promise<void> {
  return show(call, undefined);
}

export function set(call: Call): Promise<void> {
  const { args } = call;
  // `set KEY VALUE` is how many other programs take it.
  const pairs = args.length === 2 && !call.arg(0).includes('=') ? [args.join('=')] : args;
  const entries = pairs.map((pair): [string, unknown] => {
    const at = pair.indexOf('=');
    if (at === -1) throw call.mistake(`KEY=VALUE expected, got '${pair}'`);
    return [pair.slice(0, at).trim(), valueOf(pair.slice(at + 1).trim())];
  });
  return show(call, Object.fromEntries(entries));
}

export function unset(call: Call): Promise<void> {
  return show(call, Object.fromEntries(call.args.map((key) => [key, null])));
}

/** Makes the changes, and prints the settings that were named, or all. */
async function show(call: Call, changes: ConfigValues | undefined): Promise<void> {
  const keys = changes === undefined ? call.args : Object.keys(changes);
  keys.forEach(requireRuntimeKey);
  const client = await AdminClient.open(call);
  const { settings } = await (changes === undefined
    ? client.call('GET /config')
    : client.call('PUT /config', { body: changes }));
  const shown = Object.entries(settings).filter(([key]) => keys.length === 0 || keys.includes(key));
  call.output.listing(
    { settings: Object.fromEntries(shown) },
    shown.map(
      ([key, { value, source }]) =>
        `${key} = ${toml(value)}${source === 'runtime' ? '  # set at run time' : ''}`,
    ),
  );
}

/** Reads a TOML value. Anything else is text, so that `20MiB/s` needs no quotes. */
function valueOf(text: string): unknown {
  try {
    const { value } = parse(`value = ${text}`);
    // JSON would turn `inf` and `nan` into null, which unsets a key.
    return typeof value === 'number' && !Number.isFinite(value) ? text : value;
  } catch (error) {
    if (error instanceof TomlError) return text;
    throw error;
  }
}

/** Writes a value as TOML in one line. The library spreads tables over several. */
function toml(value: unknown): string {
  if (Array.isArray(value)) return `[${value.map(toml).join(', ')}]`;
  if (typeof value !== 'object' || value === null) return JSON.stringify(value);
  const fields = Object.entries(value).map(([key, field]) => `${key} = ${toml(field)}`);
  return `{ ${fields.join(', ')} }`;
}
