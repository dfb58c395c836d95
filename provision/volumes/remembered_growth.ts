/** Lets the host remember that a store has grown. A copy of its first disks from before that shows no sign of the others. */
import { z } from 'zod';
import { messageOf } from '../../base/text/error_causes.ts';
import { shellQuote } from '../../base/text/shell_quote.ts';
import { HostMemory } from '../../server/disks/mounts/host_memory.ts';
import { UsageError } from '../../server/errors.ts';
import type { Reporter } from '../reporter.ts';

const recordSchema = z.object({ version: z.literal(1), clusterId: z.string(), line: z.string() });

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
  const records = new Map(paths.map((path) => [path, { clusterId, line }]));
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
  const memory = new HostMemory(process.env, 'grown');
  const records = await Promise.all(paths.map((path) => memory.read(path))).catch((error: unknown) => {
    say(`warning: can't tell whether this store has had more disks: ${messageOf(error)}`);
    return [];
  });
  const found = records.flat().flatMap(({ file, fields }) => {
    const { data } = recordSchema.safeParse(fields);
    return data?.clusterId === clusterId ? { file, line: data.line } : [];
  });
  if (found[0] === undefined) return;
  throw new UsageError(
    `${paths.join(', ')} ${paths.length === 1 ? 'is a copy' : 'are copies'} from before the store grew, and nothing was changed; mount all its disks, and name them on the line: ${found[0].line}. Only if you give all later changes up, run: rm ${found.map(({ file }) => shellQuote(file)).join(' ')}`,
  );
}
