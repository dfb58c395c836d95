/**
 * Checks what has arrived by asking the source for single versions, as a client would. The copying relies on listings
 * and on `readOf`. Nothing here may take a fact from them, or it would repeat their mistakes.
 */
import { mapConcurrently } from '../../base/async/concurrently.ts';
import { given } from '../../base/given.ts';
import type { EngineContext } from '../engine/context.ts';
import { orderedPrefix } from '../engine/rows/row_keys.ts';
import type { VersionRow } from '../engine/rows/version_row.ts';
import { NULL_VERSION } from '../engine/versions/versioning.ts';
import { RemoteError, type RemoteHead, type RemoteName, type RemotePage } from '../remotes/remote.ts';
import { versionsIn } from '../replication/local_versions.ts';
import { newestHere } from './needs.ts';
import type { Problem } from './rows.ts';
import { isAboutObject, type History, type Source } from './source.ts';
import { readLocal, type Transfer } from './transfer.ts';

const rowsPerPage = 250;
const headsAtOnce = 16;

interface Difference extends Problem {
  /** `unknown`: the source doesn't return the version. */
  readonly kind: 'different' | 'unknown';
}

export interface ComparedPage {
  readonly compared: number;
  readonly differences: Difference[];
  readonly next?: string;
}

/** Checks the two things that can be mixed up in a history: which version is current, and which is `null`. */
export async function crossCheckKey(transfer: Transfer, { key, versions }: History): Promise<Problem[]> {
  const [newest, ...older] = versions;
  if (newest === undefined || (older.length === 0 && newest.isLatest)) return [];
  const top = await readLocal(transfer, newest);
  if (
    typeof top === 'object' &&
    top.isImported === true &&
    !isCurrent(top, await ask(transfer.source, { key }))
  ) {
    const message = 'The source lists this version as the newest one, but does not return it for the key.';
    return [{ key, versionId: top.versionId, message }];
  }
  const unnamed = older.find(({ versionId }) => versionId === NULL_VERSION);
  const row = unnamed && (await readLocal(transfer, unnamed));
  return typeof row === 'object' && isImportedObject(row) ? differencesOf(transfer.source, key, row) : [];
}

/** Returns the folders above a page's keys that may hide an object, without their last slash. */
export function doubtfulFolders({ versions, hasRealFolders }: RemotePage): string[] {
  if (hasRealFolders !== true) return [];
  const folders = versions.flatMap(({ key }) =>
    [...key.matchAll(/\//g)].map(({ index }) => key.slice(0, index)),
  );
  return [...new Set(folders)];
}

/**
 * Finds the object `a` that SeaweedFS has turned into a folder for `a/b`. It isn't copied, because SeaweedFS also returns
 * it after a client has deleted it.
 */
export async function crossCheckFolder(transfer: Transfer, key: string): Promise<Problem[]> {
  const answer = await ask(transfer.source, { key: `${key}/` });
  if (answer instanceof RemoteError ? answer.status === 404 : answer.sizeBytes === 0) return [];
  const name = { key, versionId: NULL_VERSION };
  if (answer instanceof RemoteError)
    return [
      {
        ...name,
        message: `The source does not tell whether this folder hides an object (${answer.code}). Verify again.`,
      },
    ];
  const [local, newest] = [await readLocal(transfer, name), await newestHere(transfer, key)];
  const isRewritten = local === 'deleted' || (newest !== undefined && newest.isImported !== true);
  if (isRewritten || local?.etag === answer.etag) return [];
  const message = `A folder of the same name hides this object of ${answer.sizeBytes} bytes at the source, so it was not copied. Unless it was deleted, download it with 'aws s3api get-object', and write the key here with the content that it should have.`;
  return [{ ...name, message }];
}

/** Compares a page of a bucket's imported versions with the source. It changes nothing, and works after the finish too. */
export async function comparePage(
  { state }: EngineContext,
  source: Source,
  { bucket, marker = '' }: { readonly bucket: string; readonly marker: string | undefined },
): Promise<ComparedPage> {
  const prefix = orderedPrefix(bucket, '');
  const startAfter = Buffer.concat([prefix, Buffer.from(marker, 'base64url')]);
  const { items, next } = await state.scan({ table: 'versions', prefix, startAfter, limit: rowsPerPage });
  const imported = versionsIn(bucket, items).filter(({ row }) => isImportedObject(row));
  const found = await mapConcurrently(imported, headsAtOnce, ({ key, row }) =>
    differencesOf(source, key, row),
  );
  return {
    compared: imported.length,
    differences: found.flat(),
    ...given({ next: next && Buffer.from(next.subarray(prefix.length)).toString('base64url') }),
  };
}

function isImportedObject(row: VersionRow): boolean {
  return row.isImported === true && row.deleteMarker !== true;
}

function isCurrent(row: VersionRow, answer: RemoteHead | RemoteError): boolean {
  if (answer instanceof RemoteError) return row.deleteMarker === true && answer.status === 404;
  // Some stores answer for a directory as for an empty object.
  return answer.sizeBytes === row.sizeBytes && (row.deleteMarker === true || answer.etag === row.etag);
}

async function differencesOf(source: Source, key: string, row: VersionRow): Promise<Difference[]> {
  const { versionId } = row;
  let answer = await ask(source, { key, versionId });
  if (
    versionId === NULL_VERSION &&
    answer instanceof RemoteError &&
    [400, 501].includes(answer.status ?? 0)
  ) {
    // Stores without versions may refuse any version ID.
    const current = await ask(source, { key });
    if (current instanceof RemoteError || (current.versionId ?? versionId) === versionId) answer = current;
  }
  if (answer instanceof RemoteError) {
    const message = `The source does not return this version (${answer.code}), so it was not compared.`;
    return [{ key, versionId, kind: 'unknown', message }];
  }
  if (answer.etag === row.etag && answer.sizeBytes === row.sizeBytes) return [];
  const message = `The source returns ${answer.sizeBytes} bytes with ETag ${answer.etag}, but here are ${row.sizeBytes} bytes with ETag ${row.etag}.`;
  return [{ key, versionId, kind: 'different', message }];
}

/** Returns the error if it is about this version, and throws it if the source has an outage. */
async function ask({ bucket, signal }: Source, name: RemoteName): Promise<RemoteHead | RemoteError> {
  try {
    return await bucket.head({ ...name, signal });
  } catch (error) {
    if (isAboutObject(error)) return error;
    throw error;
  }
}
