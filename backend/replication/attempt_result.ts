import type { Failure } from '../engine/rows/replication_rows.ts';
import type { VersionRow } from '../engine/rows/version_row.ts';
import type { Row } from '../state/state_rows.ts';

/** How an attempt ended. It has only `stored` if there was nothing to send. */
export interface Result {
  /** Row of the queue entry. */
  readonly stored: Row;
  readonly sent?: { readonly row: VersionRow; readonly copyId: string };
  /** Whether the destination has confirmed a deletion. */
  readonly isDeleted?: boolean;
  /** The row that was offered to a paired site, if that site has removed the version. */
  readonly unwanted?: VersionRow;
  /** Whether the destination doesn't know the notice. A comparison finds the difference once it does. */
  readonly isUnknown?: boolean;
  /** `Admission.restoreMs` of a probe, if the other site hasn't deleted the version. */
  readonly checkedRestoreMs?: number;
  readonly failure?: Failure;
  /** `Identity.generation` of the bucket that the version was sent to. */
  readonly generation?: string | undefined;
}
