import { z } from 'zod';
import { named, text, type Json, type Routes } from '../http/route.ts';

const status = named('EncryptionStatus', {
  active: text.describe('ID of the master key for new objects on this gateway.'),
  keys: z.array(
    named('MasterKey', {
      id: text,
      use: z.enum(['rest', 'kms']).describe('rest: encryption at rest and SSE-S3. kms: SSE-KMS.'),
      fingerprint: text,
      vault_key: text.nullable().describe('Name of the key in Vault, if it is there.'),
      vault_version: z.int().nullable(),
      state: z
        .enum(['current', 'old', 'unknown'])
        .describe('An old key is needed until it leaves this list.'),
    }),
  ),
  problems: z.array(text).describe('What keeps this gateway from encrypting or decrypting.'),
  settled: z
    .boolean()
    .describe('Whether all keys are current and there is no problem: no rotation is left to do.'),
});
export type DescribedEncryption = Json<typeof status>;

/** The master keys that encrypt content. */
export const encryption = {
  'GET /encryption': {
    id: 'getEncryption',
    summary: 'Lists the master keys that stored content needs, and says whether a rotation is left to do.',
    answer: status,
  },
} satisfies Routes;
