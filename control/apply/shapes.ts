import { z } from 'zod';
import { named, oneOf, text, type Json } from '../schema.ts';

const place = text.describe('Place in the declaration, such as users.ann.groups.');

const field = named('ChangedField', {
  field: text,
  from: text.optional().describe('The old value as JSON. Absent if there was none.'),
  to: text.optional().describe('The new value as JSON. Absent if it is removed. Secrets are never shown.'),
});
export type ChangedField = Json<typeof field>;

const change = named('DeclaredChange', {
  action: oneOf(['create', 'change', 'delete']),
  place,
  fields: z.array(field),
  done: z.boolean().describe('False in a dry run, and from the step that failed on.'),
});
export type Change = Json<typeof change>;

const leftover = named('Leftover', {
  place,
  kept: text.optional().describe('Why pruning leaves it too. Absent if pruning would remove it.'),
});
export type Leftover = Json<typeof leftover>;

export const applied = named('Applied', {
  account_id: text,
  dry_run: z.boolean(),
  changes: z.array(change),
  leftovers: z.array(leftover).describe('Things that stay although the declaration does not name them.'),
  warnings: z.array(text),
  failure: named('ApplyFailure', { place, message: text })
    .optional()
    .describe('The step that failed after all checks had passed. It may have had its effect.'),
});
export type Applied = Json<typeof applied>;
