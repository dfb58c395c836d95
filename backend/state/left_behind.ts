import { arrayOf, integer, text } from './fields.ts';
import { defineRow } from './row.ts';

/** The shard nodes that were missing at a recovery. With most replicas among them, they can go on as a second store. */
export interface LeftBehind {
  /** A node leaves the list when it returns. */
  readonly nodes: readonly number[];
  /** Time of the recovery. A later mark of the old metadata proves that the nodes went on with it. */
  readonly atMs: number;
  /** ID of the database that the recovery has replaced. */
  readonly database: string;
}

export const leftBehindRow = defineRow<LeftBehind>({
  key: 'cluster:given-up:recovery',
  kind: 'nodes left behind',
  version: 1,
  fields: { nodes: arrayOf(integer), atMs: integer, database: text },
});

/** Returns the reason for the verdict on a store with two histories. */
export function describeSecondHistory(
  { atMs, database }: LeftBehind,
  { name, untilMs }: { readonly name: string; readonly untilMs: number },
): string {
  const [from, until] = [atMs, untilMs].map((ms) => new Date(ms).toISOString());
  return `${name} went on with database ${database} after the recovery of ${from}, up to ${until}`;
}

/** Returns the ID of the other database if the reason has a text of `describeSecondHistory`. */
export function secondHistoryIn(reason: string): string | undefined {
  return / went on with database (\w+) /.exec(reason)?.[1];
}
