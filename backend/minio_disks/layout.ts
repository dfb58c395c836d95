/** Finds out how folders form MinIO's pools and erasure sets. */
import { z } from 'zod';
import { messageOf } from '../../base/text/error_causes.ts';
import { RemoteError } from '../remotes/remote.ts';
import { formatFile, LocalDisk, type Disk, type LocalDiskOptions } from './disk.ts';
import { MinioDisksError } from './errors.ts';
import { diskText, type DiskName, type SendToHost } from './host_calls.ts';
import { HostDisk } from './host_disk.ts';
import { maxSetDisks } from './xl_meta.ts';

const maxFormatBytes = 1024 ** 2;

const formatSchema = z.object({
  version: z.literal('1'),
  format: z.enum(['xl', 'xl-single']),
  id: z.guid(),
  xl: z.object({
    version: z.literal('3'),
    this: z.string(),
    sets: z.array(z.array(z.string()).min(1).max(maxSetDisks)).min(1),
    distributionAlgo: z.enum(['CRCMOD', 'SIPMOD', 'SIPMOD+PARITY']),
  }),
});

interface Formatted {
  readonly disk: Disk;
  readonly format: z.infer<typeof formatSchema>;
}

interface LayoutOptions extends LocalDiskOptions {
  /** Required for the disks of other hosts. */
  readonly send?: SendToHost | undefined;
}

/** A disk's place among MinIO's. */
export interface DiskPlace {
  /** Names its erasure set: the ID of the set's first disk. */
  readonly set: string;
  readonly position: number;
  /** Number of disks that the set was made with. */
  readonly disks: number;
}

export interface Layout {
  readonly deploymentId: string;
  readonly pools: readonly {
    readonly usesCrc: boolean;
    readonly sets: readonly { readonly id: string; readonly disks: readonly (Disk | undefined)[] }[];
  }[];
  /** Why each of the folders that aren't used is not. */
  readonly unused: readonly string[];
}

export const severalHostsAdvice =
  "If MinIO ran on several hosts, start 's3d server' with the same URLs on each of them";

/** @throws MinioDisksError */
export async function readLayout(names: readonly DiskName[], options: LayoutOptions): Promise<Layout> {
  const found = await Promise.all(names.map((name) => readFormat(name, options)));
  const unused = found.filter((one) => typeof one === 'string');
  const formatted = found.filter((one) => typeof one !== 'string');
  const [first] = formatted;
  if (first === undefined)
    throw new MinioDisksError('NotMinio', `found no disk of MinIO: ${unused.join('; ')}`);
  const byId = new Map<string, Disk>();
  for (const { disk, format } of formatted) {
    const twin = byId.get(format.xl.this);
    if (format.id !== first.format.id)
      throw mixed(`${first.disk.root} and ${disk.root} belong to different deployments of MinIO`);
    if (twin !== undefined) throw mixed(`${twin.root} and ${disk.root} are the same disk, or copies of one`);
    if (!format.xl.sets.flat().includes(format.xl.this))
      throw mixed(`${disk.root} is in none of its own erasure sets`);
    byId.set(format.xl.this, disk);
  }
  const formats = new Map(formatted.map(({ format: { xl } }) => [JSON.stringify(xl.sets), xl]));
  const ids = [...formats.values()].flatMap(({ sets }) => sets.flat());
  if (new Set(ids).size < ids.length) throw mixed('the disks disagree about their erasure sets');
  const pools = [...formats.values()].map(({ sets, distributionAlgo }) => ({
    usesCrc: distributionAlgo === 'CRCMOD',
    sets: sets.map((set) => ({ id: set[0] ?? '', disks: set.map((id) => byId.get(id)) })),
  }));
  for (const { disks: set } of pools.flatMap(({ sets }) => sets)) {
    const count = set.filter((disk) => disk?.isHealing === false).length;
    if (2 * count >= set.length) continue;
    const problem = `only ${count} of the ${set.length} disks of one of MinIO's erasure sets are here and complete`;
    throw new MinioDisksError('TooFewDisks', `${[problem, ...unused].join('; ')}. ${severalHostsAdvice}`);
  }
  return { deploymentId: first.format.id, pools, unused };
}

/** Returns the place of a disk of this host, or undefined if it counts as missing. */
export async function placeOf(path: string, options: LocalDiskOptions): Promise<DiskPlace | undefined> {
  const found = await readFormat(path, options);
  if (typeof found === 'string') return undefined;
  const { this: id, sets } = found.format.xl;
  const set = sets.find((ids) => ids.includes(id));
  return set && { set: set[0] ?? '', position: set.indexOf(id), disks: set.length };
}

async function openDisk(name: DiskName, options: LayoutOptions): Promise<Disk | undefined> {
  if (typeof name === 'string') return LocalDisk.open(name, options);
  const disk = options.send && new HostDisk(name, options.send);
  await disk?.check();
  return disk;
}

/** Returns a text if the folder counts as a missing disk. */
async function readFormat(name: DiskName, options: LayoutOptions): Promise<Formatted | string> {
  const path = diskText(name);
  let disk: Disk | undefined;
  let json: unknown;
  try {
    disk = await openDisk(name, options);
    if (disk === undefined) return `${path} does not exist or hangs`;
    if (disk.isGone) return `${path} has no ${formatFile}, or its host does not answer`;
    const bytes = await disk.read(formatFile, { offset: 0, lengthBytes: maxFormatBytes });
    if (bytes === undefined) return `${path} has no ${formatFile}`;
    json = JSON.parse(bytes.toString());
    disk.isHealing = (await disk.stat('.minio.sys/buckets/.healing.bin')) !== undefined;
  } catch (error) {
    if (error instanceof RemoteError && error.isTransient) throw error;
    return `${path} has no readable ${formatFile} (${messageOf(error)})`;
  }
  if (z.object({ format: z.literal('fs') }).safeParse(json).success) {
    const advice = "Keep that MinIO running, and move in with 's3d admin migrate'";
    throw new MinioDisksError(
      'FsMode',
      `${path} was written in MinIO's old FS mode, which s3d doesn't read. ${advice}`,
    );
  }
  const { data: format, error } = formatSchema.safeParse(json);
  if (format !== undefined) return { disk, format };
  const fields = error.issues.map((issue) => issue.path.join('.')).join(', ');
  throw new MinioDisksError(
    'Unsupported',
    `${path}/${formatFile} is in a format that s3d doesn't know (see ${fields})`,
  );
}

function mixed(message: string): MinioDisksError {
  return new MinioDisksError('MixedDisks', message);
}
