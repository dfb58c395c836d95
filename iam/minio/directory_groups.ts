import { limits } from '../store/checks.ts';
import { groupOfDn, isDn } from '../store/dn_groups.ts';
import type { MinioExport } from './archive.ts';

/** Returns the export with a group in place of each DN that has policies. */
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
