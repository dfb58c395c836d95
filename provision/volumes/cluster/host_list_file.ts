/** A host's copy of the host list on its disks. ../FORMAT.md describes it. */
import { z } from 'zod';
import type { Config } from '../../../server/config/config.ts';
import { saveStateCopy } from '../../../server/disks/state_copies.ts';
import { UsageError } from '../../../server/errors.ts';
import { newestOn } from '../state_files.ts';
import type { Disk } from '../survey.ts';
import { hostListSchema } from './host_list.ts';

const fileName = 'hosts.json';

const fileSchema = z.object({
  version: z.literal(1),
  /** The line with which this host ran when it wrote the file. */
  line: z.string(),
  hostList: hostListSchema,
});
export type HostListFile = Omit<z.output<typeof fileSchema>, 'version'>;

/** @throws UsageError if it is of a later version */
export async function readHostListFile(disks: readonly Disk[]): Promise<HostListFile | undefined> {
  const copy = await newestOn(disks, fileName);
  if (copy === undefined) return undefined;
  const { data } = fileSchema.safeParse(JSON.parse(copy.text));
  if (data === undefined)
    throw new UsageError(`${fileName}.copy is from a later version of s3d; start that version`);
  return { line: data.line, hostList: data.hostList };
}

export function saveHostListFile(config: Config, file: HostListFile): Promise<void> {
  return saveStateCopy(config, { name: fileName, text: JSON.stringify({ version: 1, ...file }) });
}
