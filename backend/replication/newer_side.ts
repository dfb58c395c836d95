/** Tells which side has the newer state of a key, for stores that put every write on top. */
import { given } from '../../base/given.ts';
import { commit } from '../engine/commit.ts';
import type { EngineContext } from '../engine/context.ts';
import { entriesOfKey, queueEntries, type QueueEntry } from '../engine/rows/replication_rows.ts';
import { compareVersions } from '../engine/rows/row_keys.ts';
import { copyOn } from '../engine/versions/replication_queue.ts';
import { NULL_VERSION } from '../engine/versions/versioning.ts';
import type { RemoteVersion } from '../remotes/remote.ts';
import type { Route } from '../replication_configuration.ts';
import { historyThere, lookAt, type Subject } from './destination.ts';
import { historyHere, noChange } from './local_versions.ts';
import type { Result } from './attempt_result.ts';

const maxVersions = 1000;
const maxCovered = 4;

interface Top {
  /** ID of the key's newest version at the destination, or empty if it has none. */
  readonly topId: string;
  /** Whether this store doesn't know that version, and it is newer than the subject. */
  readonly isNewerThere: boolean;
  /** Versions there that may be copies of the subject which were never recorded, from the oldest to the newest. */
  readonly candidates: readonly RemoteVersion[];
}

/** Returns what a write of the version would hide at the destination. */
export async function topOf(subject: Subject, entry?: QueueEntry): Promise<Top> {
  const { remote, product, key, row, signal } = subject;
  const free = (topId: string): Top => ({ topId, isNewerThere: false, candidates: [] });
  const current = await lookAt(remote, { key, signal });
  // A listing costs some stores as much as reading the whole folder, so the usual cases do without one.
  if (current === undefined && product !== 'SeaweedFS' && row.deleteMarker !== true) return free('');
  const currentId = typeof current === 'object' ? (current.versionId ?? NULL_VERSION) : undefined;
  if (currentId !== undefined && entry?.mayCover?.includes(currentId) === true) return free(currentId);
  // These stores keep no history of a folder, so there is nothing to hide.
  if (product !== undefined && key.endsWith('/')) return free(currentId ?? '');

  const history: RemoteVersion[] = [];
  for await (const version of historyThere(remote, { key, signal })) {
    // Where listing and HEAD disagree about the newest version, HEAD says what clients get.
    if (version.versionId === currentId) history.unshift(version);
    else if (history.push(version) >= maxVersions) break;
  }
  const [top] = history;
  if (top === undefined) return free(currentId ?? '');
  const { unknown, isAboveSubject } = await unknownPart(subject, history);
  // Some stores list whole seconds.
  const sinceMs = row.mtimeMs - (row.mtimeMs % 1000);
  const lastWrite = unknown.findLastIndex((one) => !one.deleteMarker && one.mtimeMs > row.mtimeMs);
  const candidates = unknown
    .filter((one) => one.deleteMarker === (row.deleteMarker === true) && one.sizeBytes === row.sizeBytes)
    .filter((one) => one.mtimeMs >= sinceMs || (one === top && entry?.sentAbove !== undefined))
    // Markers look alike. One that lies on a later write is somebody else's, and that write must stay unknown.
    .filter((one) => !one.deleteMarker || unknown.indexOf(one) > lastWrite);
  // A deletion from here would have followed the subject's copy. This marker lies right on the version before it.
  const isExpiry =
    top.deleteMarker && !entry?.isRepeat && entry?.mayCover?.includes(history[1]?.versionId ?? '') === true;
  // Mending has no entry, and sends old versions. It must not guess the order within one second.
  const isLater = top.mtimeMs > row.mtimeMs || (entry === undefined && top.mtimeMs === sinceMs);
  return {
    topId: top.versionId,
    isNewerThere: unknown.length > 0 && (isAboveSubject || (isLater && !isExpiry)),
    candidates: candidates.toReversed(),
  };
}

/**
 * Returns the versions above all that this store knows. If they lie above the copy of the subject or of a later version,
 * they are newer whatever the clocks say.
 */
async function unknownPart(
  { context, route, key, row }: Subject,
  history: readonly RemoteVersion[],
): Promise<{ unknown: RemoteVersion[]; isAboveSubject: boolean }> {
  const depths = new Map(history.map(({ versionId }, at) => [versionId, at]));
  const depthOf = (id: string | undefined): number => depths.get(id ?? '') ?? Infinity;
  let count = history.length;
  const { items } = await context.state.scan({
    table: 'state',
    prefix: entriesOfKey(route, key),
    limit: maxVersions,
  });
  for (const { value } of items) {
    const { mayCover = [], sentAbove, lostAbove, lostBytes } = queueEntries.decode(value);
    const isTopOurs = lostAbove === (history[1]?.versionId ?? '') && lostBytes === history[0]?.sizeBytes;
    count = isTopOurs ? 0 : Math.min(count, ...[...mayCover, sentAbove].map(depthOf));
  }
  let isAboveSubject = false;
  for await (const ours of historyHere(context, route.bucket, key)) {
    if (count === 0) break;
    const original = depthOf(ours.versionId);
    // Each store can have its own `null` version of a key.
    const isOriginal = ours.versionId !== NULL_VERSION || history[original]?.etag === ours.etag;
    const depth = Math.min(depthOf(copyOn(route, ours)?.versionId), isOriginal ? original : Infinity);
    isAboveSubject ||= depth < Infinity && compareVersions(ours, row) >= 0;
    count = Math.min(count, depth);
  }
  return { unknown: history.slice(0, count), isAboveSubject };
}

/**
 * Tells the key's next entry what an entry that is about to end has written. Otherwise the late copy of a version that is
 * then deleted here would look like somebody's newer write.
 */
export async function handOver(
  context: EngineContext,
  route: Route,
  { stored, sent }: Result,
): Promise<void> {
  const entry = queueEntries.decode(stored.value);
  const ids = sent === undefined ? (entry.mayCover ?? []) : [sent.copyId];
  const lostAbove = sent === undefined ? (entry.sentAbove ?? entry.lostAbove) : undefined;
  if (ids.length === 0 && lostAbove === undefined) return;
  const lostBytes = entry.sentAbove === undefined ? entry.lostBytes : entry.sizeBytes;
  await commit(context, async () => {
    const prefix = entriesOfKey(route, entry.key);
    const [next] = (await context.state.scan({ table: 'state', prefix, startAfter: stored.key, limit: 1 }))
      .items;
    if (next === undefined) return noChange;
    const [place, before] = [queueEntries.withKey(next.key), queueEntries.decode(next.value)];
    // Deletions follow all versions of their key.
    if (before.deletion !== undefined) return noChange;
    const mayCover = [...new Set([...(before.mayCover ?? []), ...ids])].slice(-maxCovered);
    return {
      conditions: [place.unchanged({ bytes: next.value })],
      operations: [
        place.put({ ...before, mayCover, ...(lostAbove !== undefined && given({ lostAbove, lostBytes })) }),
      ],
      freesSpace: true,
      result: undefined,
    };
  });
}
