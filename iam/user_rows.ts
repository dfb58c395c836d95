import { z } from 'zod';
import { CorruptRecordError, decodeRecord, encodeRecord } from '../base/cbor_record.ts';

const version = 1;

const row = z.strictObject({
  name: z.string(),
  accountId: z.string(),
  email: z.string().optional(),
  admin: z.boolean(),
  policy: z.array(z.strictObject({ bucket: z.string(), actions: z.array(z.string()) })),
  keys: z.array(
    z.strictObject({
      accessKeyId: z.string(),
      sealedSecret: z.string(),
      disabled: z.boolean(),
      createdMs: z.number(),
    }),
  ),
});

/** A user with its keys: one row of the table `users`. Secrets are encrypted and in base64. */
export type UserRow = z.output<typeof row>;

/** Prefix of the row keys of all users. These rows are sorted by user name. */
export const userPrefix = Buffer.from('user:');

export function userKey(name: string): Uint8Array {
  return Buffer.concat([userPrefix, Buffer.from(name, 'utf8')]);
}

/** Returns the key of the row that maps an access key id to the name of its user. */
export function accessKeyKey(accessKeyId: string): Uint8Array {
  return Buffer.from(`key:${accessKeyId}`, 'utf8');
}

export function encodeUser(user: UserRow): Uint8Array {
  return encodeRecord(version, { user: JSON.stringify(user) });
}

/**
 * Decodes a user row.
 * @throws CorruptRecordError
 */
export function decodeUser(bytes: Uint8Array): UserRow {
  const text = decodeRecord(bytes, { kind: 'user', newest: version }).text('user');
  const parsed = row.safeParse(JSON.parse(text));
  if (!parsed.success) throw new CorruptRecordError('user row has an invalid format');
  return parsed.data;
}
