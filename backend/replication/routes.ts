import { routeOfKey } from '../engine/rows/replication_rows.ts';
import { settingKey } from '../engine/rows/row_keys.ts';
import { decodeBucket } from '../engine/rows/bucket_row.ts';
import type { GlobalState } from '../state/global_state.ts';
import { replicationOf, type Route } from '../replication_configuration.ts';
import { scanPages } from '../state/state_rows.ts';

/** Returns the routes that have rows under a prefix of table `state`. */
export async function routesUnder(state: GlobalState, prefix: Uint8Array): Promise<Route[]> {
  const routes: Route[] = [];
  const request = { table: 'state', prefix, delimiter: Buffer.from('/'), limit: 1000 } as const;
  for await (const { prefixes } of scanPages(state, request)) routes.push(...prefixes.map(routeOfKey));
  return routes;
}

/** Names the buckets whose rules need the remote, also if the rules are disabled. */
export async function replicationUses(state: GlobalState, remote: string): Promise<string[]> {
  const uses: string[] = [];
  for await (const { items } of scanPages(state, {
    table: 'buckets',
    prefix: new Uint8Array(0),
    limit: 1000,
  })) {
    for (const { id, name, settingPlaces } of items.map(({ value }) => decodeBucket(value))) {
      const place = settingPlaces.get('replication');
      const stored =
        place instanceof Uint8Array
          ? await state.get('settings', settingKey(id, { name: 'replication', digest: place }))
          : place;
      if (stored === undefined) continue;
      const settings = new Map([['replication', Buffer.from(stored).toString()] as const]);
      if (replicationOf({ settings })?.remote === remote) uses.push(`the replication of bucket ${name}`);
    }
  }
  return uses;
}
