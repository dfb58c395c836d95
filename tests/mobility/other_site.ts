/** Holds reads from the other site, and scheduled comparisons, against what the two stores have. */
import { inspect } from 'node:util';
import { BackendError } from '../../backend/errors.ts';
import type { Difference } from '../../backend/replication/control.ts';
import { replicationOf } from '../../backend/replication_configuration.ts';
import { given } from '../../base/given.ts';
import { collect } from './machine.ts';
import { isSame, Violation, type Version } from './model.ts';
import { isSite, type Party, type Scene } from './scene.ts';
import { inBucket, type Site } from './site.ts';
import { bucket, contentOf } from './store.ts';
import { dayMs } from './world.ts';

/** Adds to the bucket's rules what only pairing can set. */
export async function addPairSettings(store: Site): Promise<void> {
  const configuration = replicationOf(await store.engine.headBucket(inBucket));
  const comparison = { intervalMs: dayMs, sampleShare: 0.5 };
  await store.set({ replication: JSON.stringify({ ...configuration, readThrough: true, comparison }) });
}

/** Reads each key and version that only the other site has. */
export async function checkReadThrough(scene: Scene, party: Party<Site>): Promise<void> {
  const { model } = party;
  const other = scene.other(party);
  if (!isSite(other) || model.now.owed === undefined || (await scene.isMigrating())) return;
  // An earlier outage is forgotten by then.
  scene.world.nowMs += 10_000;
  for (const version of other.model.now.versions) {
    const { key, versionId, write, changes } = version;
    if (write === undefined || model.history(key).some((one) => one.versionId === versionId)) continue;
    const isNew = !changes.some((change) => model.arrived.has(change));
    const isCurrent = version === other.model.history(key)[0];
    for (const isNamed of model.history(key).length === 0 && isCurrent ? [true, false] : [true]) {
      const bytes = await readOrMiss(party.store, {
        key,
        ...given({ versionId: isNamed ? versionId : undefined }),
      });
      if (bytes === undefined) {
        const isOvertaken = !isCurrent && other.model.now.expired.size > 0;
        if (scene.isCalm && isNew && !isOvertaken && scene.world.unreachable === undefined)
          model.fail("what hasn't arrived is read from the other site", version);
        continue;
      }
      if (!bytes.equals(contentOf(write))) model.fail('a read has the right bytes', version);
      if (scene.isCalm && !isNew) model.fail('a read brings back nothing that was deleted', version);
      if (!(await mayBeOwed(scene, other, version))) model.fail('only what waits is read', version);
    }
  }
}

async function readOrMiss(
  store: Site,
  name: { key: string; versionId?: string },
): Promise<Buffer | undefined> {
  try {
    return await collect((await store.engine.getObject({ ...inBucket, ...name, readsThrough: true })).body);
  } catch (error) {
    const misses = ['NoSuchKey', 'NoSuchVersion', 'InvalidArgument'];
    if (error instanceof BackendError && misses.includes(error.code)) return undefined;
    throw error;
  }
}

async function mayBeOwed(
  { world }: Scene,
  { store }: Party<Site>,
  { key, versionId }: Version,
): Promise<boolean> {
  const head = await world.withoutOutage(() => store.engine.headObject({ ...inBucket, key, versionId }));
  const [route] = await store.replicator.status(bucket);
  if (route === undefined) return false;
  const hasWalk = route.isBackfilling || route.isUnconfirmed;
  return hasWalk || (route.backlog > 0 && head.replicationStatus !== 'COMPLETED');
}

/** Checks what the job has just stored against the differences that a manual comparison lists next. */
export async function checkScheduled(
  scene: Scene,
  party: Party<Site>,
  { sinceMs, list }: { readonly sinceMs: number; readonly list: () => Promise<readonly Difference[]> },
): Promise<void> {
  const [route] = await party.store.replicator.status(bucket);
  const last = route?.comparison?.last;
  if (last === undefined || last.endedMs < sinceMs) {
    const isHindered = route?.isBackfilling !== false || route.comparison?.lastError !== undefined;
    if (scene.isCalm && !isHindered) throw new Violation('a comparison ends', inspect(route));
    return;
  }
  // A resumed comparison has seen some versions as they were before.
  if (last.beganMs < sinceMs) return;
  const differences = await list();
  const harmless = ['pending', 'failed', 'incoming', 'deleted'];
  const real = differences.filter(({ kind }) => !harmless.includes(kind));
  const isUnlike = last.differences !== real.length || route?.comparison?.verdict === 'unknown';
  if (isUnlike) throw new Violation('the job finds what an operator finds', inspect([last, differences]));
  // A lock may stop a deletion, which then also leaves another version on top.
  const isLocked = ({ key }: Difference): boolean =>
    scene.parties.some(({ model }) =>
      model.history(key).some(({ changes }) => changes.some((one) => one.wasLocked)),
    );
  const alarm = real.find((difference) => !isLocked(difference));
  if (scene.isCalm && alarm !== undefined) throw new Violation('no false alarm', inspect(alarm));
  for (const { key, versionId, kind } of differences) {
    const [version, twin] = scene.parties.flatMap(({ model }) =>
      model.history(key).filter((one) => one.versionId === versionId),
    );
    if (kind !== 'deleted' || version === undefined || versionId === 'null') continue;
    if ((twin !== undefined && isSame(version, twin)) || !version.changes.some((one) => one.isRevoked))
      party.model.fail("a lost version doesn't pass as deleted", version);
  }
}
