/** MinIO attaches policies to the DNs of an LDAP server. Here, a group holds the policies of each such DN. */
import { hash } from 'node:crypto';
import { normalDn } from '../../base/text/normal_dn.ts';
import { limits } from '../store/checks.ts';
import type { MinioExport } from './archive.ts';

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

/** Returns the export with such a group in place of each DN that has policies. */
export function withDirectoryGroups(source: MinioExport): MinioExport {
  const groups = new Map(source['groups.json']);
  const mappings = {
    user: new Map(source['stsuser_mappings.json']),
    group: new Map(source['group_mappings.json']),
  };
  const denies = (policy: string): boolean =>
    JSON.stringify(source['policies.json'].get(policy) ?? '').includes('"Deny"');
  for (const kind of ['group', 'user'] as const) {
    for (const [dn, policies] of [...mappings[kind]].filter(([name]) => isDn(name))) {
      if (kind === 'user' || !groups.has(dn)) mappings[kind].delete(dn);
      const name = groupOfDn(kind, dn);
      const all = [...(mappings.group.get(name) ?? []), ...policies];
      // A group that is left out would lift its Denies. One that is disabled denies everything.
      const fits =
        groups.get(name)?.status !== 'disabled' && all.filter(denies).length <= limits.attachedPolicies;
      groups.set(name, { status: fits ? 'enabled' : 'disabled' });
      mappings.group.set(name, fits ? all : []);
    }
  }
  return {
    ...source,
    'groups.json': groups,
    'group_mappings.json': mappings.group,
    'stsuser_mappings.json': mappings.user,
  };
}
