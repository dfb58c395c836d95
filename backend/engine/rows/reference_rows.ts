/** Rows of content that copies share. docs/internals/undo.md has the rules. */
import type { GlobalState } from '../../state/global_state.ts';
import { bytes, integer, mapOf, optional, text } from '../../state/fields.ts';
import { defineRow, type StateRow } from '../../state/row.ts';

export interface ObjectName {
  readonly bucket: string;
  readonly key: string;
}

/** The names are only for messages. Without them, the row says that the content's first owner is gone. */
export interface ReferenceRow {
  /** Object that has the reference. */
  readonly holder?: ObjectName | undefined;
  /** Object from which the content first came. */
  readonly origin?: ObjectName | undefined;
}

const name = optional(mapOf<ObjectName>({ bucket: text, key: text }));

/** By the ID of the shared content, and then by that of the content row whose `sharedFrom` names it. */
export const references = defineRow<ReferenceRow>({
  key: 'engine:reference:',
  kind: 'reference',
  version: 1,
  fields: { holder: name, origin: name },
});

/** Returns the row which says that only references keep the content. It sorts before them. */
export function ownerGone(contentId: Uint8Array): StateRow<ReferenceRow> {
  return references.at(contentId);
}

export interface References {
  readonly isOwnerGone: boolean;
  readonly holders: readonly (ReferenceRow & { readonly contentId: Uint8Array })[];
}

/** Returns up to about `limit` references to the content, as of one moment. */
export async function readReferences(
  state: Pick<GlobalState, 'scan'>,
  contentId: Uint8Array,
  limit = 1,
): Promise<References> {
  const prefix = references.at(contentId).key;
  const { items } = await state.scan({ table: 'state', prefix, limit: limit + 1 });
  const holders = items
    .filter(({ key }) => key.length > prefix.length)
    .map(({ key, value }) => ({ ...references.decode(value), contentId: key.subarray(prefix.length) }));
  return { isOwnerGone: holders.length < items.length, holders };
}

export async function isReferenced(
  state: Pick<GlobalState, 'scan'>,
  contentId: Uint8Array,
): Promise<boolean> {
  return (await readReferences(state, contentId)).holders.length > 0;
}

/** Progress and result of the audit of references. */
export const referenceAudit = defineRow({
  key: 'engine:reference-audit',
  kind: 'audit of references',
  version: 1,
  fields: {
    finishedMs: optional(integer),
    /** Copies whose content was missing in the last pass. */
    broken: integer,
    /** The running pass: the last content row that it has read, and the broken copies so far. */
    pass: optional(mapOf({ after: bytes, broken: integer })),
  },
});
