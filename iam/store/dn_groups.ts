/** MinIO attaches policies to the DNs of an LDAP server. Here, a group holds the policies of each such DN. */
import { hash } from 'node:crypto';
import { normalDn } from '../../base/text/normal_dn.ts';
import { mapConcurrently } from '../../base/async/concurrently.ts';
import type { DirectoryView } from './directory.ts';
import type { ExternalIdentity, Group } from './entities.ts';

const lookupsAtOnce = 32;

/** Marks the context of a login whose DNs count. Earlier releases would refuse a new field of the identity. */
export const dnGroupsKey = 'ldap:minio';

/** Returns a DN as MinIO's policies see it: values keep their case, and bytes outside ASCII are escaped. */
export function minioDn(dn: string): string {
  const escaped = (text: string): string => Buffer.from(text).toString('hex').replace(/../g, '\\$&');
  return dn
    .replace(/\\([ "#+,;<=>\\])/g, (_, one: string) => escaped(one))
    .replace(/\P{ASCII}+/gu, escaped)
    .split(',')
    .map(
      (part) =>
        `${part.slice(0, part.indexOf('=')).trim().toLowerCase()}=${part.slice(part.indexOf('=') + 1).trim()}`,
    )
    .join(',')
    .replace(/\\([\da-f]{2})/gi, (all, hex: string) => {
      const one = String.fromCharCode(parseInt(hex, 16));
      if (one === '=') return one;
      return ' "#+,;<>\\'.includes(one) ? `\\${one}` : all.toLowerCase();
    });
}

export function isDn(name: string): boolean {
  return /^[a-z][\w-]* ?=./i.test(name);
}

/** Returns the name of the group for a person or a group of the directory. It is stored, so it must never change. */
export function groupOfDn(kind: 'user' | 'group', dn: string): string {
  const normal = normalDn(minioDn(dn));
  return `ldap-${kind}+${normal.slice(0, 80).replace(/[^\w.@=,-]/g, '-')}+${hash('sha256', normal).slice(0, 32)}`;
}

/** Returns the groups that the DNs of a login have now. */
export async function findDnGroups(
  view: Pick<DirectoryView, 'find'>,
  { accountId, context }: { readonly accountId: string } & Pick<ExternalIdentity, 'context'>,
): Promise<Group[]> {
  if (context[dnGroupsKey] === undefined) return [];
  const names = [
    ...(context['ldap:user'] ?? []).map((dn) => groupOfDn('user', dn)),
    ...(context['ldap:groups'] ?? []).map((dn) => groupOfDn('group', dn)),
  ];
  const found = await mapConcurrently(names, lookupsAtOnce, (name) =>
    view.find({ kind: 'group', accountId, name }),
  );
  return found.filter((group) => group !== undefined);
}
