import { dumpFolder, reindexFolder, verifyFolder } from '../../../provision/shard_folder.ts';
import type { Call } from '../../cli/call.ts';
import { jsonValue } from '../../cli/output.ts';
import { inText, s3dCommand } from '../../../server/config/command_line.ts';
import { exitCodes } from '../../../server/errors.ts';

export async function verify(call: Call): Promise<number> {
  const directory = call.arg(0);
  const report = await verifyFolder(directory);
  const { sound, segments, records, bytes, shards, damaged } = report;
  const damagedShards = report.damagedShards.map(({ shard, reason }) => ({ shard: printed(shard), reason }));
  const indexDifferences = report.indexDifferences.map(printed);
  const { cut } = report.recovery.log;
  const faults = { cut, damaged, damaged_shards: damagedShards, index_differences: indexDifferences };
  call.output.result({ sound, segments, records, bytes, shards, ...faults }, [
    `${segments} segments, ${records} records, ${bytes} bytes, ${shards} shards`,
    ...cut.map((range) => `cut: ${json(range)}`),
    ...damaged.map((range) => `damaged: ${json(range)}`),
    ...damagedShards.map(({ shard, reason }) => `damaged shard ${json(shard)}: ${reason}`),
    ...indexDifferences.map((shard) => `the index differs from the segments: ${json(shard)}`),
    sound
      ? 'sound'
      : `not sound: the cluster repairs damaged shards; ${inText(s3dCommand('wal', 'reindex', directory))} mends the index`,
  ]);
  return sound ? exitCodes.ok : exitCodes.failure;
}

export async function reindex(call: Call): Promise<void> {
  const directory = call.arg(0);
  const { replay } = await reindexFolder(directory);
  call.output.result({ replay }, `the index of ${directory} was made from its segments: ${json(replay)}`);
}

export async function dump(call: Call): Promise<void> {
  for await (const found of dumpFolder(call.arg(0))) {
    const item = found.shard === undefined ? found : { ...found, shard: printed(found.shard) };
    call.output.result(item, json(item));
  }
}

/** Returns a shard as the output shows it. Scripts know the content ID by the name `objectHash`. */
function printed({ contentId, ...rest }: { readonly contentId: Uint8Array }): object {
  return { objectHash: contentId, ...rest };
}

function json(value: unknown): string {
  return JSON.stringify(value, jsonValue);
}
