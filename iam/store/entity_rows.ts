/** Keys and values of the rows that hold entities. See ../FORMAT.md. */
import { createHash } from 'node:crypto';
import { z } from 'zod';
import { CorruptRecordError, decodeRecord, encodeRecord } from '../../base/bytes/cbor_record.ts';
import { given } from '../../base/given.ts';
import { arnOf } from './arns.ts';
import type { Holding } from './directory.ts';
import {
  accessKey,
  entitySchemas,
  grants,
  keyTerms,
  type AccessKey,
  type Entities,
  type EntityName,
  type KeyTerms,
  type Kind,
  type User,
} from './entities.ts';
import { base32 } from './key_pair.ts';

const version = 1;

const counts = 'iam-count:';

/** Encodes a part of a key, because the ID of an account may have any character. */
const part = encodeURIComponent;

export const rowKeys = {
  user: (slot: string) => `user:${slot}`,
  userId: (name: string) => `user-id:${name}`,
  namesakes: (name: string) => `user-name:${name}:`,
  plainKey: (accessKeyId: string) => `key:${accessKeyId}`,
  serviceKey: (accessKeyId: string) => `service-key:${accessKeyId}`,
  extendedKey: (accessKeyId: string) => `user-key:${accessKeyId}`,
  keyUse: (accessKeyId: string) => `key-use:${accessKeyId}`,
  entities: (kind: Kind) => `iam-${kind}:`,
  /** Older users may differ only in case, so the names of users keep it. */
  entity: ({ kind, accountId, name }: EntityName) =>
    `iam-${kind}:${part(accountId)}:${kind === 'user' ? name : name.toLowerCase()}`,
  counts,
  count: (kind: Kind, accountId: string) => `${counts}${part(accountId)}:${kind}`,
  holders: (accountId: string, of: Holding) =>
    `iam-holder:${part(accountId)}:${Object.entries(of).flat().map(foldedPart).join(':')}:`,
  /** Has both names of a group while its members move from one to the other. */
  rename: (groupId: string) => `iam-rename:${groupId}`,
  /** Exists once an ID was imported that s3d can't have made. */
  foreignKeys: 'foreign-keys',
  /** Replaced by every transaction. It has its name from earlier versions, whose imports replace it too. */
  lastChange: 'last-import',
} as const;

function foldedPart(text: string): string {
  return part(text.toLowerCase());
}

/** Returns the keys of the rows that can lead from an access key to its user. At most one of them is in use. */
export function keyRowKeys(accessKeyId: string): string[] {
  return [rowKeys.plainKey, rowKeys.serviceKey, rowKeys.extendedKey].map((keyOf) => keyOf(accessKeyId));
}

const userRow = z.strictObject({
  name: z.string(),
  accountId: z.string(),
  email: z.string().optional(),
  admin: z.boolean(),
  policy: grants,
  keys: z.array(accessKey.omit({ terms: true })),
});

/** The row `user:`, which all versions read. */
export type UserRow = z.output<typeof userRow> & {
  /** Present if the row is only the placeholder of the extended user with this ID. */
  readonly placeholderOf?: string | undefined;
};

export function encodeUser({ placeholderOf, ...user }: UserRow): Uint8Array {
  return encodeRecord(version, { user: JSON.stringify(user), placeholderOf });
}

/** @throws CorruptRecordError */
export function decodeUser(bytes: Uint8Array): UserRow {
  const record = decodeRecord(bytes, { kind: 'user', newest: version });
  const placeholderOf = record.optionalText('placeholderOf');
  return { ...parsed(userRow, record.text('user'), 'user'), ...given({ placeholderOf }) };
}

/** @throws CorruptRecordError */
export function decodeServiceKey(bytes: Uint8Array): { readonly user: string; readonly terms: KeyTerms } {
  const record = decodeRecord(bytes, { kind: 'service key', newest: version });
  return { user: record.text('user'), terms: parsed(keyTerms, record.text('terms'), 'service key') };
}

/** Decodes the value of a row that points to an entity. */
export function decodeName(bytes: Uint8Array): EntityName {
  const record = decodeRecord(bytes, { kind: 'index', newest: version });
  const kind = z.enum(['user', 'group', 'role', 'instance-profile']).parse(record.text('kind'));
  return { kind, accountId: record.text('accountId'), name: record.text('name') };
}

/** Returns the ID and the age of a plain user. An earlier version stores neither, so they may have to be derived. */
export function originOf(row: UserRow, bytes: Uint8Array | undefined): Pick<User, 'id' | 'createdMs'> {
  const record = bytes && decodeRecord(bytes, { kind: 'user ID', newest: version });
  if (record?.text('accountId') === row.accountId)
    return { id: record.text('id'), createdMs: record.number('createdMs') };
  const digest = createHash('sha256').update(`${row.accountId}:${row.name}`).digest();
  return { id: idOf('user', digest), createdMs: row.keys[0]?.createdMs ?? 0 };
}

const idPrefixes = {
  user: 'AIDA',
  group: 'AGPA',
  role: 'AROA',
  policy: 'ANPA',
  provider: 'AOPA',
  'instance-profile': 'AIPA',
};

/** Makes an ID like those of AWS from 17 bytes. */
export function idOf(kind: Kind, bytes: Uint8Array): string {
  return idPrefixes[kind] + base32(bytes.subarray(0, 17));
}

/** An entity and where it is stored. */
export interface Stored<K extends Kind = Kind> {
  readonly entity: Entities[K];
  /** Name in the placeholder of an extended user. Undefined for a plain user, and for the other kinds. */
  readonly slot?: string | undefined;
}

/** @throws CorruptRecordError */
export function decodeEntity<K extends Kind>(kind: K, bytes: Uint8Array): Stored<K> {
  const record = decodeRecord(bytes, { kind, newest: version });
  const entity = parsed<unknown>(entitySchemas[kind], record.text('entity'), kind) as Entities[K];
  return { entity, slot: record.optionalText('slot') };
}

function parsed<T>(schema: z.ZodType<T>, json: string, kind: string): T {
  const result = schema.safeParse(JSON.parse(json));
  if (!result.success) throw new CorruptRecordError(`${kind} row has an invalid format`);
  return result.data;
}

/** The fields that earlier versions don't know, as a plain user has them. */
export const plainFields = {
  path: '/',
  disabled: false,
  hasAwsId: false,
  inlinePolicies: [],
  attachedPolicies: [],
  groups: [],
  tags: [],
} as const;

const fieldsOfPlainRows = new Set([
  'accountId',
  'name',
  'id',
  'createdMs',
  'email',
  'admin',
  'grants',
  'keys',
]);

/** Returns whether earlier versions understand all of a user. A field that isn't known here makes it extended. */
export function isPlain(user: { readonly keys: readonly Pick<AccessKey, 'terms'>[] }): boolean {
  const plain: Readonly<Record<string, unknown>> = plainFields;
  return (
    Object.entries(user).every(
      ([field, value]) =>
        fieldsOfPlainRows.has(field) || JSON.stringify(value) === JSON.stringify(plain[field]),
    ) && user.keys.every(({ terms }) => typeof terms?.policy !== 'string')
  );
}

/** Returns the references that keep an entity from being deleted. An instance profile doesn't keep its role here. */
export function usesOf(kind: Kind, entity: Entities[Kind]): Holding[] {
  if (kind === 'group') return [{ group: entity.name }];
  const arn = arnOf(kind, entity);
  return kind === 'policy' ? [{ attached: arn }, { boundary: arn }] : [];
}

/** Returns what an entity refers to. */
export function holdingsOf(entity: Entities[Kind]): Holding[] {
  return [
    ...('groups' in entity ? entity.groups.map((group) => ({ group })) : []),
    ...('attachedPolicies' in entity ? entity.attachedPolicies.map((attached) => ({ attached })) : []),
    ...('boundary' in entity && entity.boundary !== undefined ? [{ boundary: entity.boundary }] : []),
    ...('role' in entity && entity.role !== undefined ? [{ role: entity.role.id }] : []),
  ];
}

/** Returns all rows that an entity has. */
export function rowsOf(kind: Kind, { entity, slot }: Stored): Map<string, Uint8Array> {
  if ('keys' in entity && slot === undefined) return plainRows(entity);
  const { accountId, name } = entity;
  const pointer = encodeRecord(version, { kind, accountId, name });
  const rows = new Map<string, Uint8Array>();
  rows.set(
    rowKeys.entity({ kind, accountId, name }),
    encodeRecord(version, { entity: JSON.stringify(entity), slot }),
  );
  for (const holding of holdingsOf(entity))
    rows.set(`${rowKeys.holders(accountId, holding)}${kind}:${name}`, pointer);
  if ('keys' in entity && slot !== undefined) {
    const shown = { name: slot, accountId, ...given({ email: entity.email }) };
    rows.set(
      rowKeys.user(slot),
      encodeUser({ ...shown, admin: false, policy: [], keys: [], placeholderOf: entity.id }),
    );
    if (slot !== name) rows.set(rowKeys.namesakes(name) + part(accountId), pointer);
    for (const { accessKeyId } of entity.keys) rows.set(rowKeys.extendedKey(accessKeyId), pointer);
  }
  return rows;
}

function plainRows(user: User): Map<string, Uint8Array> {
  const { name, accountId, id, createdMs, email, admin } = user;
  const rows = new Map<string, Uint8Array>();
  const keys = user.keys.map(({ terms, ...key }) => {
    // A service-account key must never have the row of a plain key: by that row, the earliest versions would accept it
    // without its terms.
    if (terms === undefined) rows.set(rowKeys.plainKey(key.accessKeyId), Buffer.from(name));
    else {
      const value = encodeRecord(version, { user: name, terms: JSON.stringify(terms) });
      rows.set(rowKeys.serviceKey(key.accessKeyId), value);
    }
    return key;
  });
  const row = { name, accountId, ...given({ email }), admin, policy: user.grants, keys };
  rows.set(rowKeys.user(name), encodeUser(row));
  rows.set(rowKeys.userId(name), encodeRecord(version, { accountId, id, createdMs }));
  return rows;
}
