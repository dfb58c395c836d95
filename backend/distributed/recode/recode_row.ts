import { boolean, bytes, integer, mapOf, oneOf, optional, text } from '../../state/fields.ts';
import { defineRow } from '../../state/row.ts';

/** The request to recode old objects, with its progress. */
export interface RecodeRow {
  /** `StoreCodes.sinceVersion` of the wanted code. The row means nothing once another code is set. */
  readonly sinceVersion: number;
  readonly isDone: boolean;
  /** Versions that were recoded so far, and their size. */
  readonly versions: number;
  readonly bytes: number;
  /** Absent between two passes. */
  readonly pass?: RecodePass | undefined;
  /** Versions and uploads that the last pass could not recode. Absent until one has ended. */
  readonly left?: number | undefined;
  /** Why one of them was left. */
  readonly problem?: string | undefined;
  /** Why the job doesn't advance. */
  readonly waiting?: string | undefined;
}

export interface RecodePass {
  /** Whether nothing could write with a former code any more when the pass began. */
  readonly isFenced: boolean;
  /** `kept` stands for the entries of the undo windows. */
  readonly table: 'multipart' | 'versions' | 'kept';
  /** The token of `movedRow` when the pass began. */
  readonly moved?: Uint8Array | undefined;
  /** Key of the last row that was handled. */
  readonly after?: Uint8Array | undefined;
  readonly checked: number;
  /** Whether a row had content with another code. */
  readonly hasFound: boolean;
  readonly left: number;
}

/** A rename or an undo can put old content behind a running pass. It then changes this row. */
export const movedRow = defineRow({
  key: 'recode-moved',
  kind: 'recode',
  version: 1,
  fields: { token: bytes },
});

export const recodeRow = defineRow<RecodeRow>({
  key: 'recode-progress',
  kind: 'recode',
  version: 1,
  fields: {
    sinceVersion: integer,
    isDone: boolean,
    versions: integer,
    bytes: integer,
    pass: optional(
      mapOf<RecodePass>({
        isFenced: boolean,
        table: oneOf(['multipart', 'versions', 'kept']),
        moved: optional(bytes),
        after: optional(bytes),
        checked: integer,
        hasFound: boolean,
        left: integer,
      }),
    ),
    left: optional(integer),
    problem: optional(text),
    waiting: optional(text),
  },
});
