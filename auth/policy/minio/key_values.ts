/** Condition keys that only translations in force have. No stored policy can rely on them. */
import { isRoot } from '../identity.ts';
import type { KeyFacts } from '../key_facts.ts';

/** In a read, MinIO gives `s3:RequestObjectTagKeys` the names of the object's tags. */
export const storedTagKeys = 'minio:existingobjecttagkeys';

/** MinIO's `aws:username` and `ldap:username`. They have the same value, but can mean different kinds of callers. */
export const userNameKey = 'minio:username';
export const ldapNameKey = 'minio:ldap:username';

/** Keys are compared in lower case, but MinIO minds the case of a tag's name. So capitals are escaped. */
export function exactTagKey(key: string): string {
  const at = key.indexOf('/');
  const name = key.slice(at).replace(/[%\p{Lu}]/gu, (letter) => `%${String(letter.codePointAt(0))};`);
  return `minio:${key.slice('s3:'.length, at)}${name}`.toLowerCase();
}

/** Returns the key under which a simulation gives the value of one of these. */
export function usualKey(key: string): string {
  if (key === ldapNameKey) return 'aws:username';
  if (/^minio:(?:username|groups|principaltype)$/.test(key)) return key.replace('minio:', 'aws:');
  if (!/^minio:\w+objecttag\//.test(key)) return key;
  const plain = key.replace(/%(\d{1,6});/g, (_, code: string) => String.fromCodePoint(Number(code)));
  return plain.replace('minio:', 's3:').toLowerCase();
}

export function minioValues(facts: KeyFacts, key: string): readonly string[] | undefined {
  const { credential } = facts;
  const { context = {}, principal } = credential ?? {};
  const isUser = credential !== undefined && (principal?.kind ?? 'user') === 'user';
  switch (key) {
    case userNameKey:
    case ldapNameKey:
      return isUser ? [credential.displayName] : context['ldap:username'];
    // MinIO's own groups are not among them.
    case 'minio:groups':
      return context['jwt:groups'] ?? context['ldap:groups'];
    case 'minio:principaltype':
      if (credential === undefined) return facts.isAnonymous === true ? ['Anonymous'] : undefined;
      if (isRoot(credential) || credential.serviceKeyOf === 'config') return ['Account'];
      return [
        isUser && (credential.temporary ?? credential.serviceKeyOf) === undefined ? 'User' : 'AssumedRole',
      ];
    case storedTagKeys:
      return [...new Map(facts.objectTags).keys()];
    default: {
      const kind = key.startsWith('minio:existing') ? 'Existing' : 'Request';
      const tags = [...((kind === 'Existing' ? facts.objectTags : facts.newObjectTags) ?? [])];
      return tags.find(([name]) => exactTagKey(`s3:${kind}ObjectTag/${name}`) === key)?.slice(1);
    }
  }
}
