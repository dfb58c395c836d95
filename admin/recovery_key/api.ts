import { z } from 'zod';
import { named, text, type Json, type Routes } from '../http/route.ts';

const recoveryStatus = named('RecoveryStatus', {
  created: text.nullable().describe('When the recovery key was made. Null if the store has none.'),
  administrators: z
    .array(text)
    .describe("Access keys whose secrets also open the files of this gateway's host."),
  lacking: z
    .array(
      named('LackingRecoveryFile', { role: z.enum(['node', 'db']), id: z.int(), host: text, reason: text }),
    )
    .describe('Disks that are not known to have a current recovery file.'),
});
export type RecoveryStatus = Json<typeof recoveryStatus>;

const newKeyRequest = z.strictObject({
  replace: z.boolean().optional().describe('Needed if the store has a key, which then stops working.'),
  administrators: z
    .array(text)
    .max(8)
    .optional()
    .describe('Access keys in `[[auth]]` whose secrets shall open the files too. Default: none.'),
});
export type NewKeyRequest = Json<typeof newKeyRequest>;

/** The key that opens the recovery files on the disks. */
export const recoveryKey = {
  'GET /recovery-key': {
    id: 'getRecoveryStatus',
    summary: 'Says what opens the recovery files, and which disks lack one.',
    answer: recoveryStatus,
  },
  'POST /recovery-key': {
    id: 'createRecoveryKey',
    summary: 'Makes a recovery key, for which all hosts then seal their recovery files.',
    body: newKeyRequest,
    answer: named('NewRecoveryKey', { recovery_key: text.describe('It is stored nowhere.') }),
  },
} satisfies Routes;
