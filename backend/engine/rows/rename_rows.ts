import { bytes, integer } from '../../state/fields.ts';
import { defineRow } from '../../state/row.ts';

/** A finished rename, for a client that repeats it. By the bucket's ID and the client's token. */
export const renameTokens = defineRow({
  key: 'engine:renamed:',
  kind: 'token of a rename',
  version: 1,
  fields: { digest: bytes, atMs: integer },
});
