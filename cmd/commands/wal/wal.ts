import { dumpStore, reindexStore, verifyStore } from '../../../shards/store/inspect.ts';
import { DirectoryLockedError } from '../../../base/level/lock_holder.ts';
import { StampMissingError } from '../../../shards/errors.ts';
import type { ShardKey } from '../../../shards/shard_storage.ts';
import type { Call } from '../../cli/call.ts';
import { jsonValue } from '../../cli/output.ts';
import { inText, s3dCommand } from '../../../server/config/command_line.ts';
import { exitCodes, UsageError } from '../../../server/errors.ts';

export async function verify(call: Call): Promise<number> {
  const directory = call.arg(0);
  const report = await verifyStore({ directory }).catch(explain);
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
  const { replay } = await reindexStore({ directory }).catch(explain);
  call.output.result({ replay }, `the index of ${directory} was made from its segments: ${json(replay)}`);
}

export async function dump(call: Call): Promise<void> {
  try {
    for await (const found of dumpStore({ directory: call.arg(0) })) {
      const item = found.shard === undefined ? found : { ...found, shard: printed(found.shard) };
      call.output.result(item, json(item));
    }
  } catch (error) {
    explain(error);
  }
}

/** Returns a shard as the output shows it. Scripts know the content ID by the name `objectHash`. */
function printed({ contentId, ...rest }: ShardKey): object {
  return { objectHash: contentId, ...rest };
}

function explain(error: unknown): never {
  const isRefused = error instanceof StampMissingError || error instanceof DirectoryLockedError;
  throw isRefused ? new UsageError(error.message, { kind: 'refused' }) : error;
}

function json(value: unknown): string {
  return JSON.stringify(value, jsonValue);
}
