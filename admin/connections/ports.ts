import type { Connection, ConnectionName } from './api.ts';

/** Changes the connections that all gateways share. Throws `ControlRefusedError` and the errors of `s3db/errors.ts`. */
export interface ConnectionControl {
  list(): Promise<readonly Connection[]>;
  set(which: ConnectionName, table: Connection['table']): Promise<void>;
  remove(which: ConnectionName): Promise<void>;
}
