import { createHmac } from 'node:crypto';
import { join } from 'node:path';
import { z } from 'zod';
import { jsonFields } from '../../base/parsing/json_fields.ts';
import type { ClusterIdentity } from '../certificates/cluster_identity.ts';
import type { Config } from '../config/config.ts';
import { makeRecoveryKey } from './recovery_key.ts';
import { hexBytes, makeRecipient, recipientSchema, type Recipient } from './slots.ts';

export type StoreSecret = Pick<ClusterIdentity, 'clusterId' | 'secret'>;
type AccessKey = Config['auth'][number];

const recipientsSchema = z.object({
  version: z.literal(1),
  /** Time at which the recovery key was made, but always later than that of the key before it. */
  madeMs: z.int(),
  key: recipientSchema,
  admins: z.array(recipientSchema.extend({ accessKeyId: z.string(), secretDigest: hexBytes(32) })),
});

/** The public halves of the secrets that open a store's recovery files. */
export type Recipients = z.output<typeof recipientsSchema>;

/** Returns the path of a host's copy of the recipients. */
export function recipientsFile(config: Pick<Config, 'base_path'>): string {
  return join(config.base_path, 'recovery.json');
}

/** The text has a digest, because nobody could open the files that were sealed for a damaged public key. */
export function recipientsText(recipients: Recipients, store: StoreSecret): string {
  const fields = recipientsSchema.parse(recipients);
  return `${JSON.stringify({ ...fields, digest: keyedDigest(store, fields) })}\n`;
}

/** Returns undefined if the text is damaged, or belongs to another store. */
export function parseRecipients(text: string, store: StoreSecret): Recipients | undefined {
  const { digest, ...fields } = jsonFields(Buffer.from(text)) ?? {};
  return digest === keyedDigest(store, fields) ? recipientsSchema.safeParse(fields).data : undefined;
}

/** Makes a recovery key, which is stored nowhere. `admins` must be empty without `hasArgon2`. */
export async function makeRecipients(
  store: StoreSecret,
  { admins, madeMs }: { readonly admins: readonly AccessKey[]; readonly madeMs: number },
): Promise<{ readonly recoveryKey: string; readonly recipients: Recipients }> {
  const recoveryKey = makeRecoveryKey();
  const key = await makeRecipient('key', recoveryKey);
  const recipients: Recipients = { version: 1, madeMs, key, admins: [] };
  for (const admin of admins) {
    recipients.admins.push({
      ...(await makeRecipient('admin', admin.secret_access_key)),
      accessKeyId: admin.access_key_id,
      secretDigest: secretDigest(store, admin),
    });
  }
  return { recoveryKey, recipients };
}

/**
 * Returns the recipients that are still administrators with the same secret. A new secret doesn't inherit the slot,
 * because it may be one that can be guessed.
 */
export function currentAdmins(
  { admins }: Recipients,
  { config, identity }: { readonly config: Pick<Config, 'auth'>; readonly identity: StoreSecret },
): (Recipient & { readonly accessKeyId: string })[] {
  const digests = config.auth.filter(({ admin }) => admin).map((admin) => secretDigest(identity, admin));
  return admins.filter((admin) => digests.includes(admin.secretDigest));
}

/** Returns a digest that tells nothing about the value to somebody without the cluster secret. */
export function keyedDigest({ secret }: StoreSecret, value: unknown): string {
  return createHmac('sha256', secret)
    .update(`s3d recovery digest\n${JSON.stringify(value)}`)
    .digest('hex');
}

function secretDigest(store: StoreSecret, admin: AccessKey): string {
  return keyedDigest(store, [admin.access_key_id, admin.secret_access_key]);
}
