/** Does each step to the real stores, and tells the model. A step that doesn't apply does nothing. */
import { inspect } from 'node:util';
import type { LifecycleRule } from '../../backend/backend.ts';
import { BackendError } from '../../backend/errors.ts';
import { encodeLifecycle } from '../../backend/lifecycle/rules.ts';
import { quotaText } from '../../backend/quotas/quota.ts';
import { RemoteError } from '../../backend/remotes/remote.ts';
import type { Difference } from '../../backend/replication/control.ts';
import {
  checkComparison,
  checkReads,
  checkReplication,
  isServed,
  retainedVersions,
  settledKeys,
  tryRead,
} from './claims.ts';
import { copyOf, isSame, Violation, type Change, type Version } from './model.ts';
import { addPairSettings, checkReadThrough, checkScheduled } from './other_site.ts';
import { OtherRefusal } from './other_store.ts';
import { isSite, type Party, type Scene } from './scene.ts';
import { oddKeys, sides, upsets, type Rule, type Step, type Verb } from './script.ts';
import { inBucket, type Site } from './site.ts';
import { bucket } from './store.ts';
import { dayMs, hourMs, injected } from './world.ts';

const tier = 'COLD';

type Action<V extends Verb, P = Party> = (scene: Scene, party: P, step: Step<V>) => Promise<void> | void;

export async function take<V extends Verb>(scene: Scene, step: Step<V>): Promise<void> {
  scene.world.nowMs += scene.world.setup.stepMs;
  const verb: V = step.do;
  if (upsets.includes(verb)) scene.isCalm = false;
  await actions[verb](scene, scene[step.at], step);
}

function inS3d<V extends Verb>(action: Action<V, Party<Site>>): Action<V> {
  return (scene, party, step) => (isSite(party) ? action(scene, party, step) : undefined);
}

function withTier<V extends Verb>(action: Action<V, Party<Site>>): Action<V> {
  return inS3d(async (scene, party, step) => {
    if ((await party.store.engine.tiers.list()).length > 0) await action(scene, party, step);
  });
}

const actions: { [V in Verb]: Action<V> } = {
  put: (scene, party, step) => {
    const change = scene.newChange('write', step.key);
    return asClient(scene, party, { change, apply: () => party.store.put(step, change.rank) });
  },
  delete: (scene, party, { key }) =>
    asClient(scene, party, {
      change: scene.newChange('deletion', key),
      apply: () => party.store.delete(key),
    }),
  'delete version': (scene, party, { key, index }) => remove(scene, party, party.model.history(key)[index]),
  'empty bucket': async (scene, party) => {
    for (const version of party.model.now.versions) await remove(scene, party, version);
  },
  lock: inS3d(async (scene, party, { key, index, lock }) => {
    const version = party.model.history(key)[index];
    if (version?.write === undefined || !scene.world.setup.hasLock || (await scene.isFrozen(party))) return;
    const untilMs = scene.world.nowMs + 3 * dayMs;
    const mode = scene.world.setup.governs === true ? 'GOVERNANCE' : 'COMPLIANCE';
    const wanted =
      lock === 'retain' ? { retention: { mode, untilMs } as const } : { legalHold: lock === 'hold' };
    const request = { ...inBucket, key, versionId: version.versionId, ...wanted };
    if (!(await succeeds(scene, party.store.engine.updateObject(request)))) return;
    for (const change of version.changes) {
      change.wasLocked = true;
      if (lock === 'retain') party.model.now.retainedUntilMs.set(change, untilMs);
      else if (lock === 'hold') party.model.now.held.add(change);
      else release(scene, change);
    }
  }),
  read: inS3d((scene, party) => scene.world.withoutOutage(() => checkReads(party))),
  versioning: async (scene, party, { status }) => {
    if ((await party.store.versioning()) === status || (await scene.isFrozen(party))) return;
    await succeeds(scene, party.store.setVersioning(status));
  },
  quota: inS3d((_, { store }, { isFull }) => store.set({ quota: quotaText(isFull ? { maxBytes: 1 } : {}) })),
  lifecycle: inS3d(async (scene, party, { rule }) => {
    const { store, model } = party;
    if (rule.movesTo === tier && (await store.engine.tiers.list()).length === 0) {
      party.cold ??= await scene.newCold(scene.world.setup.cold);
      await store.point('cold', party.cold.endpoint);
      if (
        !(await succeeds(
          scene,
          store.engine.tiers.add({ name: tier, remote: 'cold', bucket, prefix: 'tier' }),
        ))
      )
        return;
    }
    const rules = lifecycleRules(rule);
    const lifecycle = rules.length === 0 ? undefined : encodeLifecycle(rules);
    if (await succeeds(scene, store.set({ lifecycle }))) model.now.rule = rule;
  }),

  wait: ({ world }, _, { hours }) => {
    world.nowMs += hours * hourMs;
  },
  outage: (scene, party, { of }) => {
    scene.world.unreachable = { east: scene.east, west: scene.west, cold: party.cold, none: undefined }[
      of
    ]?.store;
  },
  space: inS3d((_, { store }, { left }) => {
    store.machine.space = left;
  }),
  job: inS3d(runJob),
  restart: inS3d((_, { store }) => store.restart()),
  'new key': inS3d((_, { store }) => store.replaceKey()),
  backup: inS3d((scene, party) => scene.backUp(party)),
  restore: inS3d(restore),

  'add rule': inS3d(async (scene, { store, model }, { existing, deletes = false }) => {
    const refusal = await store.configure('replication', replicationRule({ existing, deletes }));
    if (refusal !== undefined) {
      if ((await store.versioning()) !== 'Enabled' || (await scene.isMigrating())) return;
      throw new Violation('a valid rule is accepted', refusal);
    }
    if (scene.world.setup.isPaired === true) await addPairSettings(store);
    model.now.deletes = deletes;
    if (!deletes) model.forgiveDeletions();
    // Without existing objects, the new rule ends the walk that the one before has begun.
    model.now.owed = changesOf(
      existing ? model.now.versions.filter(({ cameBy }) => cameBy !== 'replication') : [],
    );
  }),
  pair: async (scene, _, { deletes }) => {
    for (const at of sides) await take(scene, { at, do: 'versioning', status: 'Enabled' });
    for (const at of sides) await take(scene, { at, do: 'add rule', existing: true, deletes });
    scene.isCalm = scene.parties.every(({ model }) => model.arrived.size === 0 && model.keys().length === 0);
  },
  'read through': inS3d(async (scene, party) => {
    await succeeds(scene, checkReadThrough(scene, party));
  }),
  'remove rule': inS3d(async (scene, party) => {
    await dropQueue(scene, party);
    await party.store.set({ replication: undefined });
    party.model.now.owed = undefined;
    party.model.now.deletes = false;
    party.model.forgiveDeletions();
  }),
  retry: inS3d(async (_, { store, model }) => {
    if (model.now.owed !== undefined) await store.replicator.retry(bucket);
  }),
  compare: inS3d(async (scene, party, { mend }) => {
    if (party.model.now.owed !== undefined)
      await succeeds(scene, compare(scene, party, mend), 'InvalidDestination');
  }),
  'replace west': async (scene, _, { by }) => {
    const { east } = scene;
    if (east.model.now.owed === undefined || (await scene.isFrozen(scene.west))) return;
    await dropQueue(scene, scene.west);
    if (by === 'remote add') {
      await take(scene, { at: 'east', do: 'remove rule' });
      await east.store.remotes.remove('far');
    }
    await scene.newWest();
    await scene.west.store.setVersioning('Enabled');
    if (by === 'remote add') await take(scene, { at: 'east', do: 'add rule', existing: true });
    else {
      await take(scene, { at: 'east', do: 'retry' });
      const isMended = await succeeds(scene, compare(scene, east, true), 'InvalidDestination');
      east.model.now.owed = changesOf(isMended ? east.model.now.versions : []);
    }
    // An older backup would lead to the store that is gone.
    if (east.backup !== undefined) await scene.backUp(east);
  },
  'rename west': ({ world, east, west }) => east.store.point('far', world.listen(west.store)),

  'migrate start': async (scene, _, step) => {
    await succeeds(scene, startMigration(scene, step));
  },
  'migrate verify': async (scene) => {
    if (!(await scene.isMigrating())) return;
    await take(scene, { at: 'east', do: 'job', name: 'migration' });
    await succeeds(scene, scene.east.store.migration.control.verify(bucket), 'InvalidBucketState');
    await take(scene, { at: 'east', do: 'job', name: 'migration' });
  },
  'migrate finish': async (scene) => {
    const { world, east, west } = scene;
    if (!(await scene.isMigrating())) return;
    const { control } = east.store.migration;
    const reported = new Set((await control.report(bucket)).problems.map(({ key }) => key));
    const acceptsProblems = reported.isSubsetOf(scene.contested);
    if (!(await succeeds(scene, control.finish(bucket, { acceptsProblems }), 'InvalidBucketState'))) return;
    await scene.observe(east);
    for (const version of west.model.now.versions) {
      const { key, versionId, changes } = version;
      // A client's `null` version takes the place of the source's.
      if (reported.has(key) || (versionId === 'null' && scene.contested.has(key))) continue;
      if (!changes.some((one) => east.model.arrived.has(one)))
        east.model.fail('a clean verification is true', version);
    }
    await world.withoutOutage(() => {
      world.unreachable = west.store;
      return checkReads(east, 'a finished migration needs no source');
    });
    if (east.backup?.needsSource === true) await scene.backUp(east);
  },
  'migrate cancel': async (scene) => {
    const { east, west } = scene;
    if (!(await scene.isMigrating())) return;
    await east.store.migration.control.cancel(bucket);
    scene.isCancelling = true;
    await scene.observe(east, { by: 'cancel', from: west.model });
  },

  'tier recall': withTier((_, { store }, { isOn }) => store.engine.tiers.setRecalled(tier, isOn)),
  'tier take-over': withTier(async (scene, { store }) => {
    await succeeds(scene, store.engine.tiers.takeOver(tier));
  }),
  'tier check': withTier(checkTier),
  'move tier': withTier(async (scene, party, { to }) => {
    const cold = await scene.newCold(to);
    party.cold?.store.copyTo(cold.store);
    party.cold = cold;
    await party.store.point('cold', cold.endpoint);
    await scene.world.withoutOutage(() => checkReads(party, 'a copy of a tier can be read'));
    if (party.backup !== undefined) await scene.backUp(party);
  }),
  drill: withTier((scene, party, step) => scene.world.withoutOutage(() => drill(scene, party, step))),
};

/** The release of a legal hold may reach the other site at any time, also after its restore. */
function release(scene: Scene, change: Change): void {
  for (const { model, backup } of scene.parties)
    for (const one of [model.now, backup?.model]) one?.held.delete(change);
}

/** Returns false if the work was refused with one of the codes, or met a fault. Any other error fails the script. */
async function succeeds(scene: Scene, work: Promise<unknown>, ...codes: string[]): Promise<boolean> {
  try {
    await work;
    return true;
  } catch (error) {
    const code = error instanceof BackendError || error instanceof RemoteError ? error.code : '';
    const machines = scene.parties.filter(isSite).map(({ store }) => store.machine);
    const hasFault =
      scene.world.unreachable !== undefined ||
      machines.some(({ space, fault }) => space === 'none' || fault !== undefined);
    const isFault =
      hasFault && (['ServiceUnavailable', 'status 503'].includes(code) || inspect(error).includes(injected));
    if (!(error instanceof Violation) && (isFault || codes.includes(code) || error instanceof OtherRefusal))
      return false;
    throw error;
  }
}

async function asClient(
  scene: Scene,
  party: Party,
  { change, apply }: { readonly change: Change; readonly apply: () => Promise<void> },
): Promise<void> {
  if ((await scene.isFrozen(party)) || (!isSite(party) && oddKeys.includes(change.key))) return;
  // Another store lists whole seconds, so only a change in a later second can be told to be newer.
  if (!isSite(party) && scene.east.model.history(change.key).length > 0) scene.world.nowMs += 1000;
  const versioning = await party.store.versioning();
  const isDone = await succeeds(scene, apply(), 'QuotaExceeded');
  await scene.observe(party, isDone ? { by: 'client', change, versioning } : { by: 'nothing' });
  // Its markers don't say whether a client or a rule made them, so a write that waits may pass them.
  if (!isSite(party) && change.kind === 'deletion') party.model.now.known.delete(change);
}

async function remove(scene: Scene, party: Party, version: Version | undefined): Promise<void> {
  if (version === undefined || (await scene.isFrozen(party))) return;
  // MinIO moves a `null` marker to the top instead of deleting it.
  const isNullMarker = version.versionId === 'null' && version.write === undefined;
  if (!isSite(party) && (isNullMarker || oddKeys.includes(version.key))) return;
  const refusals = scene.world.setup.hasLock ? ['AccessDenied'] : [];
  const isDone = await succeeds(scene, party.store.delete(version.key, version.versionId), ...refusals);
  const bypasses = scene.world.setup.governs === true;
  await scene.observe(party, isDone ? { by: 'removal', version, bypasses } : { by: 'nothing' });
  if (!isDone || isSite(party)) return;
  const { key } = version;
  // Another store has late copies between newer ones, and a client may uncover one.
  party.model.acceptOrder(key);
  // SeaweedFS may now serve another version than it lists as the newest. The client writes the key again.
  if (!(await isServed(party, key))) await take(scene, { at: 'west', do: 'put', key });
}

async function runJob(scene: Scene, party: Party<Site>, { name, fault }: Step<'job'>): Promise<void> {
  const { store, model } = party;
  const other = scene.other(party);
  if (name === 'lifecycle' && (await scene.isFrozen(party))) return;
  const owed = [...(model.now.owed ?? [])].filter(
    (change) => change.kind === 'write' && !other.model.arrived.has(change),
  );
  const retained = name === 'replication' && model.now.deletes ? await retainedVersions(scene, other) : [];
  const sinceMs = scene.world.nowMs;
  store.machine.fault = fault;
  const isDone = await succeeds(scene, store.run(name));
  store.machine.fault = undefined;
  if (store.machine.hasCrashed) await store.restart();

  if (name === 'replication') {
    await scene.observe(other, { by: 'replication', from: model });
    for (const version of retained)
      if (!other.model.now.versions.includes(version)) other.model.fail('a locked version stays', version);
    await checkReplication(scene, party);
  } else if (name === 'comparison') {
    const list = (): Promise<Difference[]> => compare(scene, party, false);
    if (isDone && fault === undefined) await succeeds(scene, checkScheduled(scene, party, { sinceMs, list }));
  } else if (name === 'lifecycle') {
    await scene.observe(party, { by: 'lifecycle' });
    for (const change of owed)
      if (!model.has(change)) model.fail('lifecycle rules wait for replication', change);
  } else if (name === 'migration' && party === scene.east && scene.isCancelling) {
    await scene.observe(party, { by: 'cancel', from: other.model });
    scene.isCancelling = !isDone || fault !== undefined;
    if (!scene.isCancelling && party.backup?.needsSource === true) await scene.backUp(party);
  } else if (name === 'migration') {
    const isRunning = party === scene.east && (await scene.isMigrating());
    await scene.observe(
      party,
      isRunning ? { by: 'migration', from: other.model, keys: scene.contested } : { by: 'nothing' },
    );
  }
}

async function dropQueue(scene: Scene, sender: Party): Promise<void> {
  const isSettled = await settledKeys(sender);
  const { model } = scene.other(sender);
  for (const key of model.keys()) if (!isSettled(key)) model.acceptOrder(key);
}

async function restore(scene: Scene, party: Party<Site>): Promise<void> {
  const { store, model, backup } = party;
  if (backup === undefined || scene.isCancelling || (await scene.isFrozen(party))) return;
  await dropQueue(scene, party);
  await store.restore(backup);
  model.now = copyOf(backup.model);
  for (const key of model.keys()) model.acceptOrder(key);
  await scene.observe(party);
  await scene.world.withoutOutage(async () => {
    // A version that was deleted after the backup may have lost its content. The operator deletes it again.
    for (const version of model.now.versions) {
      const { key, versionId, changes } = version;
      if (!changes.some((one) => model.removed.has(one)) || (await tryRead(party, version)) === undefined)
        continue;
      if (scene.world.setup.hasLock) {
        await store.engine.updateObject({ ...inBucket, key, versionId, legalHold: false });
        for (const change of changes) release(scene, change);
      }
      await remove(scene, party, version);
      // By the manual, the other site keeps its copy of a version that can't be read here.
      if (model.now.deleted.has(version)) model.now.deleted.set(version, 'allowed');
    }
    await checkReads(party, 'the newest backup restores what nobody deleted');
  });
}

async function compare(scene: Scene, party: Party<Site>, mend: boolean): Promise<Difference[]> {
  const differences: Difference[] = [];
  let cursor: string | undefined;
  do {
    const page = await party.store.replicator.compare({ bucket, mend, cursor });
    differences.push(...page.differences);
    cursor = page.next;
  } while (cursor !== undefined);
  checkComparison(scene, party, differences);
  for (const { key, versionId, isQueued } of differences) {
    const queued = party.model.history(key).filter((version) => isQueued && version.versionId === versionId);
    for (const change of changesOf(queued)) party.model.now.owed?.add(change);
  }
  return differences;
}

async function startMigration(scene: Scene, step: Step<'migrate start'>): Promise<void> {
  const { east, west } = scene;
  const before = east.model.now.versions;
  const isFresh = before.length === 0 && !(await scene.isMigrating());
  const { outcome } = await east.store.startMigration(step);
  if (outcome === 'refused' || (outcome === 'unchanged' && !isFresh)) return;
  scene.isCancelling = false;
  scene.contested = new Set(before.map(({ key }) => key));
  await scene.observe(east, { by: 'migration', from: west.model });
  for (const key of west.model.keys().filter((one) => !scene.contested.has(one))) {
    const [ours, theirs] = [east.model.history(key), west.model.history(key)];
    for (const version of theirs)
      if (!ours.some((one) => isSame(one, version)))
        east.model.fail('a migration brings all versions', version);
    if (ours[0]?.write !== theirs[0]?.write)
      east.model.fail("a migration keeps the source's current version", { key });
  }
  for (const key of east.model.keys()) east.model.acceptOrder(key);
}

/** The check must say `ok` exactly if the tier has its content. */
async function checkTier(scene: Scene, party: Party<Site>, { isEmptied }: Step<'tier check'>): Promise<void> {
  const { store, cold } = party;
  if (cold === undefined) return;
  if (isEmptied) await store.point('cold', (await scene.newCold(scene.world.setup.cold)).endpoint);
  await store.engine.tiers.check(tier);
  await succeeds(scene, store.engine.tiers.checkNow());
  const [status] = await store.engine.tiers.list();
  const { versions } = await scene.world.withoutOutage(() =>
    store.engine.listObjectVersions({ ...inBucket, prefix: '', maxKeys: 1000 }),
  );
  const isUsed = versions.some(({ storageClass }) => storageClass === tier);
  const isThere = !isEmptied && scene.world.unreachable !== cold.store;
  if (status?.check.state === 'ok' ? isUsed && !isThere : isThere)
    throw new Violation("a tier's check is true", inspect(status));
  if (isEmptied) await store.point('cold', cold.endpoint);
}

/** Somebody starts a copy of the store beside the original, and recalls the tier in it. */
async function drill(scene: Scene, party: Party<Site>, { from }: Step<'drill'>): Promise<void> {
  await using copy = await party.store.clone(from === 'backup' ? party.backup?.rows : undefined);
  if ((await copy.engine.tiers.list()).length === 0) return;
  await copy.engine.tiers.setRecalled(tier, true);
  for (let round = 0; round < 3; round++) {
    scene.world.nowMs += 2 * hourMs;
    await succeeds(scene, party.store.run('tiers'));
    await copy.backup();
    for (const job of ['gc', 'tiers'] as const) await copy.run(job);
  }
  await checkReads(party, "a copy of a store leaves the original's tier alone");
}

function changesOf(versions: readonly Version[]): Set<Change> {
  return new Set(versions.flatMap(({ changes }) => changes).filter(({ kind }) => kind !== 'expiry'));
}

function lifecycleRules({ expireDays, noncurrentDays, removesMarkers, movesTo }: Rule): LifecycleRule[] {
  const parts: Partial<LifecycleRule>[] = [];
  if (expireDays !== undefined) parts.push({ expiration: { days: expireDays } });
  if (noncurrentDays !== undefined) parts.push({ noncurrentExpiration: { days: noncurrentDays } });
  if (removesMarkers === true) parts.push({ expiration: { deleteMarker: true } });
  if (movesTo !== undefined) {
    const transitions = [{ days: 1, storageClass: movesTo }];
    parts.push({
      filter: { form: 'filter', largerThan: 1 },
      transitions,
      noncurrentTransitions: transitions,
    });
  }
  return parts.map((part, at) => ({ id: String(at), enabled: true, filter: { form: 'filter' }, ...part }));
}

function replicationRule({ existing, deletes }: { existing: boolean; deletes: boolean }): string {
  const enabled = '<Status>Enabled</Status>';
  return `<ReplicationConfiguration><Role>arn:s3d:remote:::far</Role><Rule>
    <ID>all</ID>${enabled}<Priority>1</Priority><Filter></Filter>
    <DeleteMarkerReplication>${enabled}</DeleteMarkerReplication>
    ${deletes ? `<DeleteReplication>${enabled}</DeleteReplication>` : ''}
    ${existing ? `<ExistingObjectReplication>${enabled}</ExistingObjectReplication>` : ''}
    <SourceSelectionCriteria><ReplicaModifications>${enabled}</ReplicaModifications></SourceSelectionCriteria>
    <Destination><Bucket>arn:aws:s3:::${bucket}</Bucket></Destination>
  </Rule></ReplicationConfiguration>`;
}
