import { zipSync } from 'fflate';

const names = [
  'policies',
  'users',
  'groups',
  'svcaccts',
  'user_mappings',
  'group_mappings',
  'stsuser_mappings',
] as const;

export type ExportFiles = Partial<Record<(typeof names)[number], object>>;

/** Returns a zip like that of `mc admin cluster iam export`. Files that aren't given are empty. */
export function exportZip(files: ExportFiles, level: 0 | 6 = 6): Buffer {
  const entries = names.map(
    (name) => [`iam-assets/${name}.json`, Buffer.from(JSON.stringify(files[name] ?? {}))] as const,
  );
  return Buffer.from(zipSync(Object.fromEntries(entries), { level }));
}
