import { arrayOf, integer, mapOf, optional, text } from '../../../backend/state/fields.ts';
import { defineRow } from '../../../backend/state/row.ts';
import type { Move, MoveRecord } from '../../../s3db/cluster/move_rules.ts';

/** A move with all that its process needs to go on after a restart. */
export interface PlannedMove extends Move {
  readonly host: string;
  readonly path: string;
  readonly port: number;
  readonly raftPort: number;
}

export interface MoveRow extends MoveRecord {
  /** ID of the database's cluster. */
  readonly cluster: string;
  /** Grows with each change, so that the row never returns to a value that a slow process has read. */
  readonly serial: number;
  readonly move?: PlannedMove | undefined;
  /** `sinceVersion` of the last step of growth that the replicas have followed. */
  readonly grownVersion?: number | undefined;
}

export const moveRow = defineRow<MoveRow>({
  key: 'replica-moves',
  kind: 'replica moves',
  version: 1,
  fields: {
    cluster: text,
    serial: integer,
    move: optional(
      mapOf<PlannedMove>({
        slot: integer,
        from: optional(integer),
        former: optional(text),
        node: integer,
        host: text,
        path: text,
        port: integer,
        raftPort: integer,
      }),
    ),
    retired: arrayOf(integer),
    leaving: arrayOf(text),
    grownVersion: optional(integer),
  },
});

/** Returns the row if it is about this cluster. A restore brings back that of another, whose slots mean nothing here. */
export function rowOfCluster(row: MoveRow | undefined, cluster: string): MoveRow {
  return row?.cluster === cluster ? row : { cluster, serial: 0, retired: [], leaving: [] };
}
