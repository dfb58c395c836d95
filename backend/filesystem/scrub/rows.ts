/** The rows of the scrubber and of the file check. ../FORMAT.md describes them. */
import { bytes, integer, mapOf, oneOf, optional, text } from '../../state/fields.ts';
import { defineRow, type ValueOf } from '../../state/row.ts';
import type { Position } from './used_files.ts';

const position = mapOf<Position>({ table: oneOf(['multipart', 'versions']), key: bytes, part: integer });

export const progressRow = defineRow({
  key: 'file-scrub',
  kind: 'progress of the scrub',
  version: 1,
  fields: {
    startedMs: integer,
    finishedMs: optional(integer),
    request: optional(text),
    at: optional(position),
    checkedBytes: integer,
    totalBytes: integer,
    totalFiles: integer,
    damaged: integer,
    unchecked: integer,
    uncheckedBefore: integer,
    unlistedFrom: optional(position),
    unlistedTo: optional(position),
  },
});

export type Progress = ValueOf<typeof progressRow>;

export const doubtRow = defineRow({ key: 'files-in-doubt', kind: 'switch', version: 1, fields: {} });
