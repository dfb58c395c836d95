import { isoTime } from '../../base/time/iso_time.ts';
import type { AccessKey, Entities } from '../../iam/store/entities.ts';
import { defaultDocument } from '../../iam/store/policy_versions.ts';
import type { Table } from '../../base/text/declaration_problems.ts';

type Entity = Entities['user' | 'group' | 'role' | 'policy'];

/**
 * Returns an entity in the terms of a declaration, without secrets and without empty fields.
 * @param old the entity before a change, to tell which secrets are new
 */
export function identityFields(entity: Entity, old?: Entity): Table {
  const fields: Table = { path: entity.path === '/' ? undefined : entity.path };
  if ('description' in entity) fields['description'] = entity.description;
  if ('boundary' in entity) fields['boundary'] = entity.boundary;
  if ('tags' in entity) fields['tags'] = tableOf(entity.tags.map(({ key, value }) => [key, value]));
  if ('versions' in entity) fields['document'] = parsed(defaultDocument(entity));
  else {
    fields['policies'] = listOf(entity.attachedPolicies);
    fields['inline_policies'] = tableOf(
      entity.inlinePolicies.map(({ name, document }) => [name, parsed(document)]),
    );
  }
  if ('trustPolicy' in entity)
    return { ...fields, trust_policy: parsed(entity.trustPolicy), max_session_seconds: entity.maxSessionS };
  if (!('keys' in entity)) return fields;
  const oldKeys = old !== undefined && 'keys' in old ? old.keys : [];
  return {
    ...fields,
    admin: entity.admin || undefined,
    email: entity.email,
    grants: listOf(entity.grants),
    groups: listOf(entity.groups),
    keys: tableOf(entity.keys.map((key) => [key.accessKeyId, keyFields(key, oldKeys)])),
  };
}

function keyFields(
  { accessKeyId, sealedSecret, disabled, terms = {} }: AccessKey,
  oldKeys: readonly AccessKey[],
): Table {
  const isReplaced = oldKeys.some(
    (old) => old.accessKeyId === accessKeyId && old.sealedSecret !== sealedSecret,
  );
  return {
    secret_access_key: isReplaced ? '(another secret)' : '(secret)',
    disabled: disabled || undefined,
    expires: isoTime(terms.expiresMs),
    description: terms.description,
    policy: parsed(terms.policy),
  };
}

const parsed = (value: unknown): unknown => (typeof value === 'string' ? JSON.parse(value) : value);
const listOf = (items: readonly unknown[]): unknown => (items.length === 0 ? undefined : items);
const tableOf = (entries: readonly (readonly [string, unknown])[]): unknown =>
  entries.length === 0 ? undefined : Object.fromEntries(entries);
