import type { Connection, ConnectionName } from './api.ts';

/** Changes the connections that all gateways share. Throws `ControlRefusedError` and the errors of `s3db/errors.ts`. */
export interface ConnectionControl {
  list(): Promise<readonly Connection[]>;
  /** Tries a provider, stores the table, and returns the warnings. With `isStrict`, a warning refuses it. */
  set(
    which: ConnectionName,
    table: Connection['table'],
    options?: { readonly isStrict?: boolean },
  ): Promise<string[]>;
  remove(which: ConnectionName): Promise<void>;
}
