/** The file that the first host of a new cluster seals with the secrets. */
import { z } from 'zod';
import { isOnSystemDisk } from '../../../server/disks/marks.ts';
import { inTime } from '../../../server/disks/state_copies.ts';
import { clusterFileName, makeSecretFiles } from '../secrets.ts';
import type { SecretFiles } from '../store_file.ts';
import type { Disk } from '../survey.ts';
import type { HostList } from './host_list.ts';
import { foundedHostList } from './layout.ts';
import { lineText, parseLineText, type Host } from './line.ts';
import type { Start } from './seat.ts';

const foundingSchema = z.object({
  line: z.string(),
  /** Whether none of the first host's folders was on its system disk. */
  hadMounts: z.boolean(),
});

export function foundingOf(files: SecretFiles): z.output<typeof foundingSchema> | undefined {
  const text = files[clusterFileName];
  return text === undefined ? undefined : foundingSchema.parse(JSON.parse(text));
}

/** Returns the hosts with which the store was made, or undefined if it was made on one machine. */
export function sealedHostList(files: SecretFiles, { hosts, settings }: Start): HostList | undefined {
  const founding = foundingOf(files);
  if (founding === undefined) return undefined;
  const first = founding.line === lineText(hosts) ? hosts : parseLineText(founding.line);
  return foundedHostList(first, { settings, hadMounts: founding.hadMounts });
}

export async function foundingFiles(hosts: readonly Host[], disks: readonly Disk[]): Promise<SecretFiles> {
  const founding = { line: lineText(hosts), hadMounts: (await onSystemDisk(disks)) === undefined };
  return { ...(await makeSecretFiles()), [clusterFileName]: JSON.stringify(founding) };
}

export async function onSystemDisk(disks: readonly Disk[]): Promise<Disk | undefined> {
  for (const disk of disks) if (await inTime(disk.path, isOnSystemDisk(disk.folder))) return disk;
  return undefined;
}
