/**
 * Lets the host remember that a store has grown. The line may still name only the first disks, and neither an older copy of
 * them nor an empty replacement shows a sign of the others.
 */
import { z } from 'zod';
import { messageOf } from '../../base/text/error_causes.ts';
import { shellQuote } from '../../base/text/shell_quote.ts';
import { HostMemory } from '../../server/disks/mounts/host_memory.ts';
import { UsageError } from '../../server/errors.ts';
import type { Reporter } from '../reporter.ts';
import { surveyDisks, type Disk } from './survey.ts';

const recordSchema = z.object({
  version: z.literal(1),
  clusterId: z.string(),
  line: z.string(),
  /** Releases before 0.24 omit them. */
  paths: z.array(z.string()).default([]),
});

type GrowthRecord = z.output<typeof recordSchema> & { readonly file: string };

interface Grown {
  readonly clusterId: string;
  /** Absolute paths of this host's disks. */
  readonly paths: readonly string[];
}

/**
 * Call it once a disk records the growth.
 * @param grown.line all folders or URLs of the store, for the operator
 * @returns why the host can't remember it
 */
export function rememberGrowth({
  clusterId,
  paths,
  line,
}: Grown & { readonly line: string }): Promise<string | undefined> {
  const records = new Map(paths.map((path) => [path, { clusterId, line, paths }]));
  return new HostMemory(process.env, 'grown').write(records, paths);
}

/**
 * Takes the disks of a store that has never grown, as far as they show.
 * @throws UsageError if the host has seen it grow at one of these paths
 */
export async function refuseFromBeforeGrowth(
  { clusterId, paths }: Grown,
  say: Reporter['note'],
): Promise<void> {
  const found = (await recordsOf(paths, say)).filter((record) => record.clusterId === clusterId);
  if (found[0] === undefined) return;
  throw new UsageError(
    `${paths.join(', ')} ${paths.length === 1 ? 'is a copy' : 'are copies'} from before the store grew, and nothing was changed; mount all its disks, and name them on the line: ${found[0].line}. Only if you give all later changes up, run: ${removalOf(found)}`,
  );
}

/**
 * Takes the folders of a line that has no store.
 * @throws UsageError if one of them was a disk of a store that still lives on other disks of this host
 */
export async function refuseLostFirstDisks(paths: readonly string[], say: Reporter['note']): Promise<void> {
  const found = await recordsOf(paths, say);
  for (const { clusterId, paths: all } of found) {
    const others = await Promise.all(all.filter((path) => !paths.includes(path)).map(surveyFormerDisk));
    const living = others.flat().flatMap(({ path, member }) => (member?.clusterId === clusterId ? path : []));
    // The record of a removed disk stays, but those of the other disks no longer name it.
    const [current] = (await recordsOf(living, say)).filter(
      (record) => record.clusterId === clusterId && record.paths.some((path) => paths.includes(path)),
    );
    if (current === undefined) continue;
    throw new UsageError(
      `no new store is made in ${paths.join(', ')}, because the store that was there still has its data on ${living.join(', ')}; name all its disks on the line, also an empty one: ${current.line}. To make a separate store anyway, run: ${removalOf(found)}`,
    );
  }
}

/** A former disk may hold something else by now, which is no obstacle for a store in other folders. */
function surveyFormerDisk(path: string): Promise<Disk[]> {
  return surveyDisks([path]).catch((error: unknown) => {
    if (error instanceof UsageError) return [];
    throw error;
  });
}

async function recordsOf(paths: readonly string[], say: Reporter['note']): Promise<GrowthRecord[]> {
  const memory = new HostMemory(process.env, 'grown');
  const records = await Promise.all(paths.map((path) => memory.read(path))).catch((error: unknown) => {
    say(`warning: can't tell whether this store has had more disks: ${messageOf(error)}`);
    return [];
  });
  return records.flat().flatMap(({ file, fields }) => {
    const { data } = recordSchema.safeParse(fields);
    return data === undefined ? [] : { ...data, file };
  });
}

function removalOf(records: readonly GrowthRecord[]): string {
  return `rm ${records.map(({ file }) => shellQuote(file)).join(' ')}`;
}
