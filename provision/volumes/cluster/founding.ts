/** The file that the first host of a new cluster seals with the secrets. */
import { dirname } from 'node:path';
import { z } from 'zod';
import { isThere } from '../../../base/files/is_there.ts';
import { isOnSystemDisk } from '../../../server/disks/marks.ts';
import { inTime } from '../../../server/disks/state_copies.ts';
import { minioFiles } from '../minio_parity.ts';
import { clusterFileName, makeSecretFiles } from '../secrets.ts';
import type { SecretFiles } from '../store_file.ts';
import type { Disk } from '../survey.ts';
import type { HostList } from './host_list.ts';
import { foundedHostList } from './layout.ts';
import { lineText, parseLineText, type Host } from './line.ts';
import type { BesideMinio } from './minio_founding.ts';
import type { Start } from './seat.ts';

const foundingSchema = z.object({
  line: z.string(),
  /** Whether none of the first host's folders was on its system disk. */
  hadMounts: z.boolean(),
  /** Only if the cluster was made beside MinIO: its code, and the hosts that had none of MinIO's disks. */
  besideMinio: z
    .object({ code: z.object({ data: z.int(), parity: z.int() }), lostHosts: z.array(z.string()).readonly() })
    .optional(),
  /** The value of `[transport] driver`. Absent before release 0.21. */
  driver: z.string().optional(),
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
  const { hadMounts, besideMinio } = founding;
  const hostList = foundedHostList(first, { settings, hadMounts, code: besideMinio?.code });
  return withMinioDisks(hostList, files);
}

/** Adds the disks of a cluster that was made beside MinIO. An earlier release drops them when it writes the host list. */
export function withMinioDisks(hostList: HostList, files: SecretFiles): HostList {
  const founding = foundingOf(files);
  if (founding?.besideMinio === undefined) return hostList;
  const hosts = parseLineText(founding.line);
  return {
    ...hostList,
    minioDisks: hosts.flatMap(({ host, disks }) => disks.map((path) => ({ host, path }))),
  };
}

export async function foundingFiles(
  hosts: readonly Host[],
  { disks, minio }: { readonly disks: readonly Disk[]; readonly minio: BesideMinio | undefined },
): Promise<SecretFiles> {
  const founding: z.output<typeof foundingSchema> = {
    line: lineText(hosts),
    hadMounts: (await onSystemDisk(disks)) === undefined,
    besideMinio: minio && { code: minio.code, lostHosts: minio.lostHosts },
    // MinIO needs no UDP, so the firewalls of its users let none through.
    driver: 'tls',
  };
  return {
    ...(await makeSecretFiles()),
    ...minioFiles(minio?.variables ?? {}),
    [clusterFileName]: JSON.stringify(founding),
  };
}

export async function onSystemDisk(disks: readonly Disk[]): Promise<Disk | undefined> {
  for (const disk of disks)
    if (await inTime(disk.path, nearestFolder(disk.folder).then(isOnSystemDisk))) return disk;
  return undefined;
}

/** Returns the folder, or the one in which it would be made. */
export async function nearestFolder(path: string): Promise<string> {
  return (await isThere(path)) ? path : nearestFolder(dirname(path));
}
