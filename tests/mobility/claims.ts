/** Holds what an s3d says against what the stores have. */
import type { Difference } from '../../backend/replication/control.ts';
import { isCopy, Violation, type BucketModel, type Version } from './model.ts';
import { isSite, type Party, type Scene } from './scene.ts';
import { inBucket, type Site } from './site.ts';
import { bucket, contentOf } from './store.ts';
import { hourMs } from './world.ts';

/** Returns the error if a listed version can't be read. Wrong bytes are never allowed. */
export async function tryRead({ store, model }: Party<Site>, version: Version): Promise<string | undefined> {
  if (version.write === undefined) return undefined;
  const read = await store.read(version).catch(String);
  if (typeof read === 'string') return read;
  return read.equals(contentOf(version.write))
    ? undefined
    : model.fail('a read has the right bytes', version);
}

export async function checkReads(party: Party<Site>, promise = 'what is listed can be read'): Promise<void> {
  for (const version of party.model.now.versions) {
    const error = await tryRead(party, version);
    if (error !== undefined)
      throw new Violation(promise, `write ${version.write} in ${party.model.name}: ${error}`);
  }
  for (const key of party.model.keys()) await checkServed(party, key);
}

export async function isServed({ store, model }: Party, key: string): Promise<boolean> {
  const write = model.history(key)[0]?.write;
  const expected = write === undefined ? undefined : contentOf(write);
  return (await store.current(key))?.toString() === expected?.toString();
}

async function checkServed(party: Party, key: string): Promise<void> {
  if (!(await isServed(party, key))) party.model.fail('clients find the current version', { key });
}

/** Returns for which keys `replication status` says that nothing waits and nothing has failed. */
export async function settledKeys(sender: Party): Promise<(key: string) => boolean> {
  const [route] = isSite(sender) ? await sender.store.replicator.status(bucket) : [];
  if (route === undefined) return () => true;
  const { isBackfilling, isUnconfirmed, backlog, failures } = route;
  const isIdle = !isBackfilling && !isUnconfirmed && backlog === failures.length;
  return (key) => isIdle && !failures.some((one) => one.key === key);
}

/** Returns the versions that have a retention for at least another hour, whichever site has set it. */
export async function retainedVersions({ world }: Scene, party: Party): Promise<Version[]> {
  const retained: Version[] = [];
  if (!isSite(party) || !world.setup.hasLock) return retained;
  for (const version of party.model.now.versions.filter(({ write }) => write !== undefined)) {
    const { key, versionId } = version;
    const { lock } = await world.withoutOutage(() =>
      party.store.engine.headObject({ ...inBucket, key, versionId }),
    );
    if ((lock?.retention?.untilMs ?? 0) > world.nowMs + hourMs) retained.push(version);
  }
  return retained;
}

/** Checks that whatever no longer waits has arrived, in the right order. */
export async function checkReplication(scene: Scene, sender: Party<Site>): Promise<void> {
  const { store, model } = sender;
  const receiver = scene.other(sender);
  if (model.now.owed === undefined) return;
  const isSettled = await settledKeys(sender);
  for (const [version, state] of model.now.deleted) {
    const isThere = receiver.model.now.versions.some((one) => isCopy(one, version));
    if (!isThere) model.now.deleted.set(version, 'allowed');
    if (!isSettled(version.key)) continue;
    if (isThere && state === 'owed') receiver.model.fail('an empty queue has sent all deletions', version);
    model.now.deleted.delete(version);
  }
  const hasArrived = ({ changes }: Version): boolean =>
    changes.some((one) => receiver.model.arrived.has(one));
  for (const version of model.now.versions) {
    const { key, versionId, write, changes } = version;
    if (!isSettled(key) || hasArrived(version)) continue;
    // Other stores may add no marker to a key that has no object.
    const hidesNothing =
      version !== model.history(key)[0] ||
      changes.every(({ rank }) => rank < (receiver.model.history(key)[0]?.write ?? Infinity));
    if (write === undefined && !isSite(receiver) && hidesNothing) continue;
    if (changes.some((change) => model.now.owed?.has(change)))
      model.fail('an empty queue has sent all', version);
    if (write === undefined) continue;
    const head = await scene.world.withoutOutage(() =>
      store.engine.headObject({ ...inBucket, key, versionId }),
    );
    if (head.replicationStatus === 'COMPLETED') model.fail('COMPLETED has arrived', version);
  }
  for (const key of receiver.model.keys().filter(isSettled)) {
    receiver.model.checkOrder(key, model);
    if (!isSite(receiver)) await checkServed(receiver, key);
  }
}

/** Checks the keys for which `compare` has found nothing. */
export function checkComparison(scene: Scene, party: Party, differences: readonly Difference[]): void {
  const [{ model }, receiver] = [party, scene.other(party)];
  // Only paired sites remember what their rules have removed.
  const without = (history: Version[], { now }: BucketModel): Version[] =>
    history.filter(
      ({ changes }) => !scene.world.setup.isPaired || !changes.some((one) => now.expired.has(one)),
    );
  for (const key of model.keys().filter((one) => !differences.some((difference) => difference.key === one))) {
    const [ours, theirs] = [
      without(model.history(key), receiver.model),
      without(receiver.model.history(key), model),
    ];
    const isThere = ({ write }: Version): boolean =>
      write === undefined || receiver.model.history(key).some((one) => one.write === write);
    // Each site runs its own lifecycle rules.
    const newest = (history: Version[]): number | undefined =>
      history.find(({ changes }) => changes[0]?.kind !== 'expiry')?.write;
    const hasExpired = ours[0]?.changes[0]?.kind === 'expiry';
    if (!ours.every(isThere) || (ours.length > 0 && !hasExpired && newest(ours) !== newest(theirs)))
      receiver.model.fail('a clean comparison is true', { key });
  }
}
