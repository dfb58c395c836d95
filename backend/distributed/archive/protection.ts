import { byteString } from '../../../base/bytes/byte_string.ts';
import { shardLength } from '../stripes.ts';
import type { RepairPorts } from '../transfer/repair_ports.ts';
import { contentIdOfRow, repairRows } from '../transfer/repair_rows.ts';
import { surveyMembers } from './archive_ports.ts';
import { readFileRows, type FileRow } from './archive_rows.ts';

export interface Protection {
  /** Number of further disks that the weakest file can lose. Negative if it can't be read; undefined without files. */
  readonly spare: number | undefined;
  /** Whether every file has all its shards. */
  readonly isWhole: boolean;
  /** Names of the files that have too few shards on the nodes that answer. */
  readonly lost: readonly string[];
  /** Number of shards that each file lacks, by its name. */
  readonly lacking: ReadonlyMap<string, number>;
  /** Space of all files, with their parity. */
  readonly storedBytes: number;
}

/** Compares the files under a prefix with the nodes. A shard counts only if its node lists it, and it awaits no repair. */
export async function protectionOf(ports: RepairPorts, prefix: Uint8Array): Promise<Protection> {
  // Files that are written or deleted during the survey would seem to lack shards.
  const before = new Set(
    (await readFileRows(ports.state, prefix)).map(({ contentId }) => byteString(contentId)),
  );
  const survey = await surveyMembers(ports, prefix);
  const files = (await readFileRows(ports.state, prefix)).filter(({ contentId }) =>
    before.has(byteString(contentId)),
  );
  const queued = await queuedShards(ports, { prefix, files });
  const judged = files.map((file) => {
    const id = byteString(file.contentId);
    const good = (survey.files.get(id)?.shards ?? []).filter(
      ({ index, node }) => file.placement[index] === node.id && queued.get(id)?.includes(index) !== true,
    );
    return { ...file, spare: good.length - file.data };
  });
  return {
    spare:
      files.length === 0 ? undefined : judged.reduce((least, { spare }) => Math.min(least, spare), Infinity),
    isWhole: judged.every(({ spare, parity }) => spare === parity),
    lost: judged.filter(({ spare }) => spare < 0).map(({ name }) => name),
    lacking: new Map(judged.map(({ name, parity, spare }) => [name, parity - spare])),
    storedBytes: files.reduce((sum, file) => sum + shardLength(file) * file.placement.length, 0),
  };
}

/** Returns the shards in the repair queue by file. A node still lists a shard that its scrub has found damaged. */
async function queuedShards(
  { state }: RepairPorts,
  { prefix, files }: { readonly prefix: Uint8Array; readonly files: readonly FileRow[] },
): Promise<ReadonlyMap<string, readonly number[]>> {
  const queued = new Map<string, readonly number[]>();
  const levels = files.reduce((most, { parity }) => Math.max(most, parity), 1);
  for (let level = 0; level < levels; level++) {
    for await (const { key, row } of repairRows.at(Buffer.of(level), prefix).scan(state)) {
      const id = byteString(contentIdOfRow(key));
      queued.set(id, [...(queued.get(id) ?? []), ...row.missing]);
    }
  }
  return queued;
}
