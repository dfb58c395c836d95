import type { GlobalState } from '../../backend/state/global_state.ts';
import { ownText } from '../../base/files/text_file.ts';
import { SealedSecretError, type SecretSealer } from '../../iam/store/sealed_secret.ts';
import { UsageError } from '../errors.ts';
import type { Config } from './config.ts';
import { connectionOfKey, withConnection } from './connections.ts';
import { withValue } from './settings.ts';
import { stateKey } from '../../backend/state/keys.ts';

/** Row with the values that were set at run time: a JSON object, by `table.key` or by `connectionKey`. */
export const valuesRow = { table: 'state', key: stateKey('runtime-config') } as const;

export function decodeValues(row: Uint8Array | undefined): Readonly<Record<string, unknown>> {
  return row === undefined ? {} : (JSON.parse(ownText(row)) as Record<string, unknown>);
}

/** Encrypts the table of a connection, because it may have secrets. */
export function sealTable(sealer: SecretSealer, key: string, table: object): string {
  return Buffer.from(sealer.seal(JSON.stringify(table), key)).toString('base64');
}

/** @throws SealedSecretError */
export function openTable(sealer: SecretSealer, key: string, value: unknown): Record<string, unknown> {
  return JSON.parse(sealer.open(Buffer.from(String(value), 'base64'), key)) as Record<string, unknown>;
}

/** Returns the config with the stored values, and the reason for each key that this process can't use. */
export function withValues(
  fromFile: Config,
  values: Readonly<Record<string, unknown>>,
  sealer?: SecretSealer,
): { readonly config: Config; readonly ignored: ReadonlyMap<string, string> } {
  let config = fromFile;
  const ignored = new Map<string, string>();
  for (const [key, value] of Object.entries(values)) {
    try {
      const which = connectionOfKey(key);
      config =
        which === undefined || sealer === undefined
          ? withValue(config, [key, value])
          : withConnection(config, which, openTable(sealer, key, value));
    } catch (error) {
      if (!(error instanceof UsageError || error instanceof SealedSecretError)) throw error;
      ignored.set(key, error.message);
    }
  }
  return { config, ignored };
}

/** Returns the `[gc] delay` that is in effect with this value of `valuesRow`. */
export function gcDelayWith(fromFile: Config, row: Uint8Array | undefined): number {
  const { 'gc.delay': delay } = decodeValues(row);
  return withValues(fromFile, delay === undefined ? {} : { 'gc.delay': delay }).config.gc.delay;
}

/**
 * Reads the `[gc] delay` that is in effect. What deletes by it must not use `Settings.current`: that has the file's value,
 * which may be shorter, until the stored values have been read for the first time.
 */
export async function readGcDelayMs(fromFile: Config, state: Pick<GlobalState, 'get'>): Promise<number> {
  return gcDelayWith(fromFile, await state.get(valuesRow.table, valuesRow.key));
}
