/** Turns a plan into the tables of a config. */
import type { Tables } from '../../server/config/tables.ts';
import type { StorePlan } from './store_plan.ts';

export { mergeTables, type Tables } from '../../server/config/tables.ts';

/**
 * ID of the account that owns the access key in a new config. It is constant, so that a config that is created again
 * has access to the old data.
 */
export const accountId = '123456789012';

export type AccessKey = Readonly<Record<'access_key_id' | 'secret_access_key', string>>;

/** The tables of every new store, whatever its backend. */
export const commonTables = { objects: { inline: '4KiB' } } as const;

/** Returns the tables of a store with the distributed backend. */
export function storeTables({ rs, nodes, db }: StorePlan, databaseKey: AccessKey): Tables {
  return {
    rs,
    archive: { disks: true },
    ...commonTables,
    metadata: { move_replicas: true },
    db: db.map((replica) => ({ ...databaseKey, ...replica })),
    nodes,
  };
}

/** Returns the `[[auth]]` of the first administrator. */
export function adminTable(key: AccessKey): Tables {
  return { ...key, account_id: accountId, name: 'main', admin: true };
}
