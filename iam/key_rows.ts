import { z } from 'zod';
import { CorruptRecordError, decodeRecord, encodeRecord } from '../base/cbor_record.ts';
import type { Operation } from '../s3db/database.ts';
import { accessKeyKey } from './user_rows.ts';

const version = 1;

const terms = z.strictObject({
  expiresMs: z.number().optional(),
  description: z.string().optional(),
  policy: z.array(z.strictObject({ bucket: z.string(), actions: z.array(z.string()) })).optional(),
});

/** What makes a key a service-account key: its expiry, its purpose, and a policy that narrows the user's rights. */
export type KeyTerms = z.output<typeof terms>;

/** Row that leads from an access key ID to its user. Only service-account keys have terms. See FORMAT.md. */
export interface KeyRow {
  readonly user: string;
  readonly terms?: KeyTerms | undefined;
}

export const serviceKeyPrefix = Buffer.from('service-key:');

/** Key of the row that exists once an ID was imported that s3d can't have made. */
export const foreignKeysKey = Buffer.from('foreign-keys');

export function serviceKeyKey(accessKeyId: string): Uint8Array {
  return Buffer.concat([serviceKeyPrefix, Buffer.from(accessKeyId, 'utf8')]);
}

/**
 * Decodes the row of a service-account key. A term that this version doesn't know is an error, never ignored.
 * @throws CorruptRecordError
 */
export function decodeServiceKey(bytes: Uint8Array): KeyRow {
  const record = decodeRecord(bytes, { kind: 'service key', newest: version });
  const parsed = terms.safeParse(JSON.parse(record.text('terms')));
  if (!parsed.success) throw new CorruptRecordError('service key row has an invalid format');
  return { user: record.text('user'), terms: parsed.data };
}

/**
 * Returns the operations that store a key's row. A service-account key must never have the row of a plain key: by that
 * row, earlier versions would accept it without its terms.
 */
export function putKey(accessKeyId: string, row: KeyRow): Operation[] {
  const plain = { table: 'users', key: accessKeyKey(accessKeyId) };
  const service = { table: 'users', key: serviceKeyKey(accessKeyId) };
  if (row.terms === undefined) {
    return [
      { type: 'put', ...plain, value: Buffer.from(row.user, 'utf8') },
      { type: 'delete', ...service },
    ];
  }
  const value = encodeRecord(version, { user: row.user, terms: JSON.stringify(row.terms) });
  return [
    { type: 'put', ...service, value },
    { type: 'delete', ...plain },
  ];
}

export function dropKey(accessKeyId: string): Operation[] {
  return [accessKeyKey, serviceKeyKey].map((keyOf) => ({
    type: 'delete',
    table: 'users',
    key: keyOf(accessKeyId),
  }));
}
