import type { Operation } from '../../s3db/database.ts';
import { commit } from '../engine/commit.ts';
import { maxKeyBytes } from '../engine/object_keys.ts';
import { bucketUnchanged, readBucket } from '../engine/read_bucket.ts';
import { BackendError } from '../errors.ts';
import { RemoteError } from '../remotes/remote.ts';
import { copyVersion } from './copy_version.ts';
import { replaceByLink } from './links.ts';
import { needOf, type Candidate } from './needs.ts';
import { ROWS, type Problem } from './rows.ts';
import type { History, SourceVersion } from './source.ts';
import { foreignOf, hasArrived, isOvertaken, type Transfer } from './transfer.ts';

const maxAttempts = 4;
const retryMs = 100;

export interface KeyOutcome {
  /** Versions that are here now, or that a client has deleted. */
  readonly settled: SourceVersion[];
  /** Those of them that had to be copied. */
  readonly copied: SourceVersion[];
  readonly problems: Problem[];
}

interface Task extends Candidate {
  /** More operations for the batch that writes the version. */
  readonly operations: readonly Operation[];
}

/**
 * Compares a key with its history at the source, and copies what is missing. The newest version comes first, so that an
 * older one is never current in between.
 * @throws if either store has an outage; a failure of one version is returned as a problem
 */
export async function copyKey(transfer: Transfer, history: History): Promise<KeyOutcome> {
  const { key, versions } = history;
  const outcome: KeyOutcome = { settled: [], copied: [], problems: [] };
  if (Buffer.byteLength(key) > maxKeyBytes) {
    const message = `The key is longer than ${maxKeyBytes} bytes.`;
    return {
      ...outcome,
      problems: versions.map(({ versionId }) => ({ key: key.slice(0, maxKeyBytes), versionId, message })),
    };
  }
  const isLate = await hasArrived(transfer, key);
  for (const version of versions) {
    if (version !== versions[0]) await transfer.turn?.();
    transfer.source.signal?.throwIfAborted();
    const completesKey = !isLate && version === versions.at(-1) && outcome.problems.length === 0;
    const operations = completesKey ? [ROWS.arrived(transfer.migration, key).put({})] : [];
    const result = await settleWithRetries(transfer, { history, version, isLate, operations });
    if (typeof result === 'object') {
      outcome.problems.push(result);
      continue;
    }
    outcome.settled.push(version);
    if (result === 'copied') outcome.copied.push(version);
    else if (completesKey) await markArrived(transfer, key);
  }
  return outcome;
}

export async function markArrived({ context, migration, request }: Transfer, key: string): Promise<void> {
  await commit(context, async () => ({
    conditions: [bucketUnchanged(await readBucket(context, request))],
    operations: [ROWS.arrived(migration, key).put({})],
    result: undefined,
  }));
}

async function settleWithRetries(transfer: Transfer, task: Task): Promise<'copied' | 'unchanged' | Problem> {
  const { bucket, signal } = transfer.source;
  for (let attempt = 1; ; attempt++) {
    try {
      return await settle(transfer, task);
    } catch (error) {
      signal?.throwIfAborted();
      const isRemote = error instanceof RemoteError;
      if (!isRemote && (!(error instanceof BackendError) || error.code === 'ServiceUnavailable')) throw error;
      const mayPass = isRemote ? error.isTransient : ['BadDigest', 'NoSuchUpload'].includes(error.code);
      if (attempt < maxAttempts && (mayPass || isOvertaken(error))) {
        if (mayPass) await transfer.context.sleep(retryMs * attempt ** 2, signal);
        continue;
      }
      if (error.code === 'SlowDown') throw error;
      // One damaged object must not hold up the others, and an outage must not fill the report. A listing tells which it is.
      if (isRemote) await bucket.listObjects({ maxKeys: 1, signal });
      const message =
        error.code === 'BadDigest'
          ? 'The bytes that the source sends do not match their ETag.'
          : error.message;
      return { key: task.version.key, versionId: task.version.versionId, message };
    }
  }
}

async function settle(transfer: Transfer, task: Task): Promise<'copied' | 'unchanged'> {
  const { version } = task;
  const need = await needOf(transfer, task);
  if (need === 'nothing') return 'unchanged';
  if (need === 'replacement') await replaceByLink(transfer, version);
  const kind = need === 'import' ? need : 'content';
  const operations = [...task.operations];
  if (kind === 'content') operations.push(ROWS.link(transfer.migration, version).delete());
  using _room = await transfer.room?.take({ versions: 1, bytes: version.sizeBytes });
  await copyVersion(transfer, version, foreignOf(transfer, version, { kind, operations }));
  return 'copied';
}
