/**
 * Lets the host remember that a store has grown. The line may still name only the first disks, and neither an older copy of
 * them nor an empty replacement shows a sign of the others.
 */
import { stat } from 'node:fs/promises';
import { join } from 'node:path';
import { z } from 'zod';
import { hasCode } from '../../base/system_errors.ts';
import { messageOf } from '../../base/text/error_causes.ts';
import { shellQuote } from '../../base/text/shell_quote.ts';
import { HostMemory } from '../../server/disks/mounts/host_memory.ts';
import { UsageError } from '../../server/errors.ts';
import { ownFolder } from '../plan/store_plan.ts';
import type { Reporter } from '../reporter.ts';
import { surveyDisks } from './survey.ts';

const recordSchema = z.object({
  version: z.literal(1),
  clusterId: z.string(),
  line: z.string(),
  /** Releases before 0.24 omit them. */
  paths: z.array(z.string()).default([]),
});

type GrowthRecord = z.output<typeof recordSchema> & { readonly file: string };

/** A store that had a disk in a folder that is empty now. */
export interface FormerStore {
  /** Its other disks on this host. */
  readonly living: readonly string[];
  /** Those that may still have its data. */
  readonly unreadable?: readonly string[];
  /** All its folders, for the operator. */
  readonly line: string;
  /** How to make a separate store all the same. */
  readonly wayOut: string;
}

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

/** Returns the store that had one of these folders as a disk, unless its other disks are known to be gone. */
export async function findRememberedStore(
  paths: readonly string[],
  say: Reporter['note'],
): Promise<FormerStore | undefined> {
  const found = await recordsOf(paths, say);
  for (const { clusterId, paths: all } of found) {
    const others = all.filter((path) => !paths.includes(path));
    const states = await Promise.all(others.map((path) => stateOfFormerDisk(path, clusterId)));
    const living = others.filter((_, at) => states[at] === 'living');
    const unreadable = others.filter((_, at) => states[at] === 'unreadable');
    // The record of a removed disk stays, but those of the other disks no longer name it.
    const [current] = (await recordsOf([...living, ...unreadable], say)).filter(
      (record) => record.clusterId === clusterId && record.paths.some((path) => paths.includes(path)),
    );
    if (current !== undefined)
      return { living, unreadable, line: current.line, wayOut: `run: ${removalOf(found)}` };
  }
  return undefined;
}

async function stateOfFormerDisk(path: string, clusterId: string): Promise<'living' | 'unreadable' | 'gone'> {
  try {
    const [disk] = await surveyDisks([path]);
    if (disk?.member !== undefined) return disk.member.clusterId === clusterId ? 'living' : 'gone';
    return disk?.state === 'empty' ? 'gone' : 'unreadable';
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    // Either this user may not open the disk, or it holds a store of another kind by now.
    const isReused = await stat(join(path, ownFolder)).then(
      () => false,
      (cause: unknown) => hasCode(cause, 'ENOENT', 'ENOTDIR'),
    );
    return isReused ? 'gone' : 'unreadable';
  }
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
