/** The settings that only the store sets. */
import type { LocalSetting } from './setting.ts';

export const migration = internal('migration', 'for as long as the bucket moves in from another store');
export const site = internal('site', 'for as long as the store is paired with another site');
export const watch = internal('watch', 'for as long as a client watches the changes of the bucket');

function internal(name: LocalSetting['name'], when: string): LocalSetting {
  const decision = { skipped: `Only the store sets it, ${when}.` };
  return { name, apply: decision, migration: decision, export: decision, pair: decision };
}
