/** Tells the operator of a store that ran in the mount points before the disks came, and now lies hidden below them. */
import { join, relative } from 'node:path';
import { z } from 'zod';
import type { Suggestion } from '../../../admin/cluster/api.ts';
import { isBelow, mountOf, readMounts, type Mount } from '../../../base/files/mount_table.ts';
import { messageOf } from '../../../base/text/error_causes.ts';
import { shellQuote } from '../../../base/text/shell_quote.ts';
import type { Logger } from '../../../base/logger.ts';
import type { Environment } from '../../config/environment.ts';
import { realPathOf } from '../links.ts';
import { HostMemory } from './host_memory.ts';

const placeSchema = z.object({ clusterId: z.string(), point: z.string(), root: z.string() });
const recordSchema = placeSchema.extend({ version: z.literal(1), hidden: placeSchema.optional() });
type Place = z.output<typeof placeSchema>;

interface Running {
  readonly clusterId: string;
  readonly logger: Logger;
  readonly env?: Environment;
}

/**
 * Records which store runs at these absolute paths, and warns if another one ran there below the present mounts.
 * @returns the function that gives `health` this warning, until the operator removes the records
 */
export async function noteHiddenStores(
  paths: readonly string[],
  { clusterId, logger, env = process.env }: Running,
): Promise<() => Promise<readonly Suggestion[]>> {
  const memory = new HostMemory(env, 'stores');
  let covered: readonly string[] = [];
  const suggestions = (): Promise<readonly Suggestion[]> => describe(memory, covered);
  try {
    const mounts = (await readMounts()) ?? [];
    const records = new Map<string, Place & { readonly hidden?: Place | undefined }>();
    for (const path of paths) {
      const mount = mountOf(await realPathOf(path), mounts);
      if (mount === undefined) continue;
      const [before] = await recordsOf(memory, path);
      const isHidden = before !== undefined && before.clusterId !== clusterId && covers(mount, before);
      records.set(path, {
        clusterId,
        ...mount,
        hidden: isHidden ? placeSchema.parse(before) : before?.hidden,
      });
    }
    covered = [...records].flatMap(([path, { hidden }]) => (hidden === undefined ? [] : path));
    const points = [...records.values()].map(({ point }) => point).filter((point) => point !== '/');
    const problem = records.size === 0 ? undefined : await memory.write(records, [...paths, ...points]);
    if (problem !== undefined) logger.debug({ problem }, "can't remember which store runs here");
    for (const { problem: text, remedy } of await suggestions()) logger.warn({}, `${text}; ${remedy}`);
  } catch (error) {
    logger.warn({}, `can't tell whether another store lies below the mounts: ${messageOf(error)}`);
  }
  return suggestions;
}

/** In a container, the point stays, and its root changes from the host's bare mount point to the disk's own. */
function covers(now: Mount, before: Mount): boolean {
  if (now.point !== before.point) return isBelow(now.point, before.point);
  return now.root !== before.root && (now.root === '/' || before.root.endsWith(now.root));
}

async function describe(memory: HostMemory, paths: readonly string[]): Promise<Suggestion[]> {
  const found = [];
  for (const path of paths) {
    for (const { hidden, file } of await recordsOf(memory, path)) {
      if (hidden !== undefined)
        found.push({ file, folder: join(hidden.root, relative(hidden.point, await realPathOf(path))) });
    }
  }
  if (found.length === 0) return [];
  const folders = [...new Set(found.map(({ folder }) => folder))].join(', ');
  return [
    {
      problem: `another store ran here before the disks were mounted, and its objects are not served; they lie below the mounts, in ${folders} of the file system that has the mount points`,
      remedy: `to copy them out, bind that file system to an empty folder on the host (mount --bind / FOLDER), and serve them from there on another port. Then, or if you don't need them, end this note by: rm ${found.map(({ file }) => shellQuote(file)).join(' ')}`,
    },
  ];
}

async function recordsOf(
  memory: HostMemory,
  path: string,
): Promise<(z.output<typeof recordSchema> & { readonly file: string })[]> {
  return (await memory.read(path)).flatMap(({ file, fields }) => {
    const { data } = recordSchema.safeParse(fields);
    return data === undefined ? [] : { ...data, file };
  });
}
