/** MinIO's variables for uploads that nobody finishes. */
import { isTable } from '../../../base/text/declaration_problems.ts';
import type { Tables } from '../../../provision/plan/config_tables.ts';
import type { Given } from '../../../provision/volumes/given.ts';
import { UsageError } from '../../../server/errors.ts';
import type { Variables } from './variables.ts';

/** Each key of `[lifecycle]`, its variable, and the default for which 0 stands. */
const keys = [
  ['stale_upload_expiry', 'API_STALE_UPLOADS_EXPIRY', '24h'],
  ['stale_upload_interval', 'API_STALE_UPLOADS_CLEANUP_INTERVAL', '6h'],
] as const;
const unitSeconds: Readonly<Record<string, number>> = { h: 3600, m: 60, s: 1, ms: 1e-3, us: 1e-6, ns: 1e-9 };

/** Adds the keys that the tables don't set themselves. */
export function withUploadExpiry(tables: Tables, variables: Variables): Tables {
  const entries = keys.flatMap(([key, name, byDefault]) => {
    const given = variables.get(name);
    if (given === undefined) return [];
    const seconds = secondsOf(given);
    return [[key, seconds === 0 ? byDefault : `${seconds}s`] as const];
  });
  const { lifecycle = {} } = tables;
  if (entries.length === 0 || !isTable(lifecycle)) return tables;
  return { ...tables, lifecycle: { ...Object.fromEntries(entries), ...lifecycle } };
}

/** Reads a duration as Go writes it, and rounds it up. */
export function secondsOf({ name, value }: Given): number {
  const terms = [...value.matchAll(/(\d{1,12}(?:\.\d{1,9})?)([mun]s|[hms])/gy)];
  if (value !== '0' && terms.map(([term]) => term).join('') !== value)
    throw new UsageError(`${name}: '${value}' is no duration such as 24h or 1h30m`);
  return Math.ceil(
    terms.reduce((sum, [, count, unit = '']) => sum + Number(count) * (unitSeconds[unit] ?? 0), 0),
  );
}
