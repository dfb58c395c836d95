/**
 * Draws copies, renames and undo together with the features that move or delete content. The judge knows only what clients
 * saw at each moment, and what the operator was told.
 */
import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import type { Engine } from '../../../backend/engine/engine.ts';
import { authorize, once, owner } from '../../../backend/engine/testing/encrypted_objects.ts';
import { BackendError } from '../../../backend/errors.ts';
import { encodeLifecycle } from '../../../backend/lifecycle/rules.ts';
import { Random } from '../../sim/random.ts';
import { collect, type Machine } from '../machine.ts';
import { bucket, contentOf } from '../store.ts';
import { dayMs, hourMs, injected } from '../world.ts';

/** One store, alone or in a pair. */
export interface Stage {
  readonly world: { nowMs: number };
  readonly site: { readonly engine: Engine; readonly machine: Machine; restart(): Promise<void> };
  /** Further steps of this kind of store. They change nothing that its clients see. */
  readonly chores: Readonly<Record<string, () => Promise<unknown>>>;
  /** Takes a backup, and returns the function that restores it. */
  readonly backUp?: () => Promise<() => Promise<void>>;
  readonly hasTier?: boolean;
  /** The stored bytes, if they aren't the machine's. */
  readonly contents?: { keys(): Iterable<string>; delete(name: string): boolean };
  /** Runs after each step. */
  readonly check?: () => Promise<void>;
}

interface Version {
  readonly key: string;
  readonly versionId: string;
  readonly mtimeMs: number;
  readonly isLatest: boolean;
  /** Bytes, ETag, metadata and tags; undefined for a delete marker. */
  readonly object: string | undefined;
}

interface Moment {
  readonly atMs: number;
  /** Undefined while the bucket doesn't exist. */
  readonly versions: readonly Version[] | undefined;
  /** Whether the operator's window covers it, and until when. */
  keptUntilMs: number;
}

const keys = ['a/1', 'a/2', 'a/1/x', 'b'];
const inBucket = { bucket, authorize };

export class Play {
  readonly log: string[] = [];
  readonly #stage: Stage;
  readonly #random: Random;
  #moments: Moment[] = [];
  #writes = 0;
  /** The operator's window of the present bucket. */
  #windowMs = 0;
  #restore: (() => Promise<void>) | undefined;
  /** After a restore, what was only kept at the backup's time may be gone. The store must then say so. */
  #isRestored = false;

  constructor(stage: Stage, seed: number) {
    this.#stage = stage;
    this.#random = new Random(seed);
  }

  get #engine(): Engine {
    return this.#stage.site.engine;
  }

  async run(steps: number): Promise<void> {
    const random = this.#random;
    await this.#engine.undo.enable();
    if (random.chance(0.6)) await this.#setWindow(3 * dayMs);
    const table = Object.entries(this.#steps()).flatMap(([name, [weight, step]]) =>
      Array.from({ length: weight }, () => ({ name, step })),
    );
    await this.#look();
    for (let count = 0; count < steps; count++) {
      const { name, step } = random.pick(table);
      this.log.push(name);
      await step();
      await this.#stage.check?.();
      await this.#look();
    }
    await this.#deleteAll();
  }

  #steps(): Record<string, readonly [number, () => Promise<unknown>]> {
    const random = this.#random;
    const { site, world, chores, backUp, hasTier } = this.#stage;
    const key = (): string => this.#note(random.pick(keys));
    const client = (weight: number, work: () => Promise<unknown>) =>
      [weight, () => this.#mayFail(work)] as const;
    return {
      put: client(14, () => this.#put(key())),
      copy: client(7, () => this.#copy(key(), key())),
      rename: client(6, () => this.#rename(key(), key())),
      delete: client(8, () => this.#engine.deleteObject({ ...inBucket, key: key() })),
      'delete version': client(4, async () => {
        const versions = this.#now?.versions ?? [];
        if (versions.length > 0) await this.#deleteVersion(bucket, random.pick(versions));
      }),
      tag: client(3, () =>
        this.#engine.updateObject({ ...inBucket, key: key(), tags: new Map([['n', `${++this.#writes}`]]) }),
      ),
      'delete bucket': client(1, async () => {
        for (const version of this.#now?.versions ?? []) await this.#deleteVersion(bucket, version);
        await this.#engine.deleteBucket(inBucket);
      }),
      'create bucket': client(1, async () => {
        if (this.#now?.versions !== undefined) return;
        this.#windowMs = 0;
        await this.#engine.createBucket({ bucket, owner, region: 'us-east-1' });
      }),
      versioning: client(random.below(2), async () => {
        const { settings } = await this.#engine.headBucket(inBucket);
        if (!settings.has('object-lock') && !settings.has('site'))
          await this.#set({ versioning: this.#note(random.pick(['Enabled', 'Suspended'])) });
      }),
      rules: client(2, () => {
        const transitions = [
          { days: 0, storageClass: random.pick(hasTier ? ['COLD', 'STANDARD_IA'] : ['STANDARD_IA']) },
        ];
        const rule = random.pick([
          { transitions, noncurrentTransitions: transitions },
          { transitions, noncurrentTransitions: transitions },
          { expiration: { days: 1 }, noncurrentExpiration: { days: 1 } },
        ]);
        const filter = { form: 'filter', largerThan: 1 } as const;
        return this.#set({ lifecycle: encodeLifecycle([{ id: 'r', enabled: true, filter, ...rule }]) });
      }),
      lifecycle: client(4, () => this.#engine.runLifecycle()),
      gc: client(8, () => this.#engine.collectGarbage()),
      audit: client(1, () => this.#engine.auditReferences()),
      wait: [6, async () => (world.nowMs += this.#note(random.pick([60_000, 2 * hourMs, dayMs, dayMs])))],
      'scarce space': [
        1,
        async () => {
          // That frees what the backup needs.
          this.#restore = undefined;
          site.machine.space = 'little';
          world.nowMs += 60_000;
          await this.#engine.collectGarbage();
          site.machine.space = 'plenty';
        },
      ],
      erase: [1, () => this.#erase(key())],
      undo: [9, () => this.#undo()],
      into: [2, () => this.#into()],
      restart: [1, () => site.restart()],
      ...Object.fromEntries(Object.entries(chores).map(([name, chore]) => [name, client(2, chore)])),
      backup: [
        backUp ? 1 : 0,
        async () => {
          const [restore, moments, windowMs] = [
            await backUp?.(),
            structuredClone(this.#moments),
            this.#windowMs,
          ];
          this.#restore = async () => {
            await restore?.();
            [this.#moments, this.#windowMs, this.#isRestored] = [structuredClone(moments), windowMs, true];
            this.#sweepOrphans();
          };
        },
      ],
      restore: [backUp ? 1 : 0, async () => this.#restore?.()],
    };
  }

  get #now(): Moment | undefined {
    return this.#moments.at(-1);
  }

  #note<T>(value: T): T {
    this.log.push(`  ${JSON.stringify(value)}`);
    return value;
  }

  /** Runs a request or a job, which may be refused or killed. */
  async #mayFail(work: () => Promise<unknown>): Promise<void> {
    const { site } = this.#stage;
    const isKilled = this.#random.chance(0.1);
    if (isKilled) site.machine.fault = this.#note({ kind: 'crash', after: this.#random.below(8) });
    await work().catch((error: unknown) => {
      this.#note(String(error));
      const isRefusal =
        error instanceof BackendError && !/InternalError|Unavailable|SlowDown/.test(error.code);
      if (!isRefusal && !site.machine.hasCrashed && !String(error).includes(injected)) throw error;
    });
    if (!isKilled) return;
    await site.restart();
    this.#sweepOrphans();
  }

  /** Does what the audit of a real store does after a crash or a restore. */
  #sweepOrphans(): void {
    const { site, contents = site.machine.contents } = this.#stage;
    const rows = [...site.machine.state.rows.keys()];
    for (const name of contents.keys()) {
      const id = name.split(' ')[1]!;
      if (!rows.some((row) => row.startsWith('objects') && row.endsWith(id) && row.length < 80))
        contents.delete(name);
    }
  }

  #set(settings: object): Promise<void> {
    return this.#engine.updateBucketSettings({ ...inBucket, change: () => settings });
  }

  async #setWindow(windowMs: number): Promise<void> {
    await this.#engine.undo.setWindow(bucket, windowMs);
    this.#windowMs = windowMs;
  }

  async #newObject(key: string) {
    const random = this.#random;
    const { settings } = await this.#engine.headBucket(inBucket);
    const retention = { mode: 'GOVERNANCE', untilMs: this.#stage.world.nowMs + dayMs } as const;
    return {
      ...{ ...inBucket, key, owner, metadata: { system: {}, user: { n: `${++this.#writes}` } } },
      ...(this.#stage.hasTier && random.chance(0.2) && { encryption: { type: 'AES256' } as const }),
      ...(settings.has('object-lock') && random.chance(0.3) && { lock: { retention } }),
    };
  }

  async #inOnePart(
    request: Parameters<Engine['createMultipartUpload']>[0],
    write: (part: never) => Promise<{ etag: string }>,
  ) {
    const upload = { ...inBucket, key: request.key, ...(await this.#engine.createMultipartUpload(request)) };
    const part = { ...inBucket, key: request.key, uploadId: upload.uploadId };
    // The first attempt at the part is replaced, and some uploads are given up.
    let { etag } = await write({ ...part, partNumber: 1 } as never);
    if (this.#random.chance(0.2)) ({ etag } = await write({ ...part, partNumber: 1 } as never));
    if (this.#random.chance(0.2)) await this.#engine.abortMultipartUpload(part);
    else await this.#engine.completeMultipartUpload({ ...part, parts: [{ partNumber: 1, etag }] });
  }

  async #put(key: string): Promise<void> {
    const request = await this.#newObject(key);
    const body = () => ({ stream: once(contentOf(this.#writes)) });
    if (this.#random.chance(0.6)) await this.#engine.putObject({ ...request, body: body() });
    else
      await this.#inOnePart(request, (part: object) =>
        this.#engine.uploadPart({ ...part, body: body() } as never),
      );
  }

  async #copy(from: string, key: string): Promise<void> {
    const [request, source] = [await this.#newObject(key), { ...inBucket, key: from }];
    const bytes = await this.#bytes(source);
    if (this.#random.chance(0.6)) {
      await this.#engine.copyObject({ ...request, source });
      assert.deepEqual(await this.#bytes({ ...inBucket, key }), bytes);
    } else
      await this.#inOnePart(request, (part: object) =>
        this.#engine.uploadPartCopy({ ...part, source } as never),
      );
  }

  async #rename(from: string, key: string): Promise<void> {
    const before = this.#now?.versions ?? [];
    await this.#engine.renameObject({ ...inBucket, key, source: { key: from }, authorizeBucket: authorize });
    const others = before.filter((one) => one.key !== key || key === from);
    const expected = others.map((one) => (one.key === from ? { ...one, key } : one));
    assert.deepEqual(new Set(await this.#versionsOf(bucket)), new Set(expected));
  }

  #deleteVersion(name: string, { key, versionId }: Version): Promise<unknown> {
    return this.#engine.deleteObject({
      bucket: name,
      authorize,
      key,
      versionId,
      bypassGovernance: authorize,
    });
  }

  async #bytes(name: Parameters<Engine['getObject']>[0]): Promise<Buffer> {
    return collect((await this.#engine.getObject(name)).body);
  }

  /** Reads every version, so none may have lost a byte. */
  async #versionsOf(name: string): Promise<Version[] | undefined> {
    const { buckets } = await this.#engine.listBuckets({ owner, ofAllOwners: true, maxBuckets: 1000 });
    if (!buckets.some((one) => one.name === name)) return undefined;
    const place = { bucket: name, authorize };
    const { versions } = await this.#engine.listObjectVersions({ ...place, prefix: '', maxKeys: 1000 });
    const seen: Version[] = [];
    for (const { key, versionId, lastModifiedMs: mtimeMs, isLatest, deleteMarker } of versions) {
      let object: string | undefined;
      if (!deleteMarker) {
        const {
          body,
          etag,
          metadata,
          tags = [],
          checksum,
        } = await this.#engine.getObject({ ...place, key, versionId });
        const bytes = await collect(body);
        assert.deepEqual(bytes, contentOf(bytes.length - 100));
        object = JSON.stringify([hash('md5', bytes), etag, checksum, metadata, [...tags]]);
      }
      seen.push({ key, versionId, mtimeMs, isLatest, object });
    }
    return seen;
  }

  /** Records the present moment. */
  async #look(): Promise<void> {
    const { world } = this.#stage;
    const versions = await this.#versionsOf(bucket);
    // Each change of a key takes at least a millisecond.
    world.nowMs += 50;
    this.#moments.push({ atMs: world.nowMs, versions, keptUntilMs: world.nowMs + this.#windowMs });
    world.nowMs += 50;
  }

  async #erase(key: string): Promise<void> {
    const isErased = await this.#engine.undo.erase({ bucket, key }).then(
      () => true,
      (error: unknown) => {
        assert.match(String(error), /object lock|There is no bucket/);
        return false;
      },
    );
    if (!isErased) return;
    this.#moments = this.#moments.map((moment) => ({
      ...moment,
      versions: moment.versions?.filter((one) => one.key !== key),
    }));
    assert.deepEqual((await this.#versionsOf(bucket))?.filter((one) => one.key === key) ?? [], []);
  }

  /** Returns false if the store has refused, or has said that something didn't come back. */
  async #goBack(
    moment: Moment,
    request: { readonly prefix?: string; readonly into?: string; readonly takesBack?: boolean },
  ): Promise<boolean> {
    const { site, world } = this.#stage;
    const order = this.#note({ bucket, toMs: moment.atMs, ...request });
    let preview;
    try {
      preview = await this.#engine.undo.preview(order);
      await this.#engine.undo.start(order);
    } catch (error) {
      assert.match(this.#note(String(error)), /can go back only to|There is no bucket|was created only at/);
      assert(world.nowMs >= moment.keptUntilMs, 'a window that the operator has set holds');
      return false;
    }
    const hasTrouble = this.#random.chance(0.3);
    if (hasTrouble) {
      // The job must keep what it needs beyond the window.
      world.nowMs += this.#note(this.#random.pick([0, 4 * dayMs]));
      await this.#engine.collectGarbage();
      site.machine.fault = { kind: 'crash', after: this.#random.below(4) };
      await this.#engine.undo
        .runNow()
        .catch((error: unknown) => assert(site.machine.hasCrashed, String(error)));
      await site.restart();
    }
    await this.#engine.undo.runNow();
    const job = await this.#engine.undo.lastJob(bucket);
    assert.equal(job?.state, 'finished', job?.waiting);
    if (job.counts.failed > 0) {
      assert(this.#isRestored, job.problems.join());
      return false;
    }
    const { versions: _, ...counts } = preview.counts;
    if (!hasTrouble) assert.partialDeepStrictEqual(job.counts, counts, 'the preview is true');
    return true;
  }

  #pickMoment(): Moment | undefined {
    const moments = this.#moments
      .slice(this.#random.chance(0.7) ? -12 : 0)
      .filter(({ versions }) => versions);
    return moments.length === 0 ? undefined : this.#random.pick(moments);
  }

  async #undo(): Promise<void> {
    const [moment, before] = [this.#pickMoment(), this.#now];
    if (moment === undefined || before === undefined) return;
    const prefix = this.#random.pick(['', '', 'a/']);
    const isDone = await this.#goBack(moment, { prefix });
    const [window] = await this.#engine.undo.status(bucket).then(
      ({ buckets }) => buckets.slice(-1),
      () => [],
    );
    this.#windowMs = window?.isDefault === false ? window.windowMs : 0;
    if (!isDone) return;
    const now = (await this.#versionsOf(bucket))!;
    const { settings } = await this.#engine.headBucket(inBucket);
    const versioning = settings.get('versioning');
    for (const key of keys) {
      const then = currentOf(moment.versions, key);
      const last = currentOf(before.versions, key);
      const present = currentOf(now, key);
      const hidden: readonly Version[] = (moment.versions ?? []).filter(
        (one) => one.key === key && one.object !== undefined,
      );
      if (!key.startsWith(prefix)) assert.deepEqual(present, last, 'other keys stay');
      else if (
        then === undefined &&
        versioning === 'Enabled' &&
        hidden.some((one) => one.versionId === last?.versionId)
      )
        assert.equal(present?.object, hidden[0]?.object, 'a delete marker that was removed since stays away');
      else if (then === undefined) assert.equal(present?.object, last?.object, 'what was added since stays');
      else assert.equal(present?.object, then.object, `${key} is back`);
      if (then !== undefined && key.startsWith(prefix) && versioning === undefined)
        assert.equal(present?.mtimeMs, then.mtimeMs);
    }
    const has = (old: Version): boolean =>
      now.some((one) => one.key === old.key && one.mtimeMs === old.mtimeMs && one.object === old.object);
    if (versioning === 'Enabled') {
      for (const old of moment.versions ?? [])
        if (old.object !== undefined && old.key.startsWith(prefix))
          assert(has(old), `version ${old.mtimeMs} of ${old.key} is back`);
      for (const old of before.versions ?? [])
        if (old.object !== undefined)
          assert(
            now.some((one) => one.versionId === old.versionId),
            'an undo deletes no version',
          );
    }
    if (before.versions === undefined || !this.#random.chance(0.4)) return;
    await this.#look();
    this.log.push('undo in turn');
    if (!(await this.#goBack(before, { prefix, takesBack: true }))) return;
    const again = await this.#versionsOf(bucket);
    for (const key of keys)
      assert.equal(
        currentOf(again, key)?.object,
        currentOf(before.versions, key)?.object,
        `${key} is as before`,
      );
  }

  async #into(): Promise<void> {
    const moment = this.#pickMoment();
    const into = `copy-${++this.#writes}`;
    if (moment === undefined || !(await this.#goBack(moment, { into }))) return;
    const [copy, original] = [await this.#versionsOf(into), await this.#versionsOf(bucket)];
    assert.deepEqual(original, this.#now?.versions, 'the original stays');
    for (const key of keys) {
      const made = currentOf(copy, key);
      const then = currentOf(moment.versions, key);
      assert.deepEqual([made?.object, made?.mtimeMs], [then?.object, then?.mtimeMs], `the copy has ${key}`);
    }
  }

  async #deleteAll(): Promise<void> {
    const { site, world, chores, backUp } = this.#stage;
    this.log.push('delete all');
    const settle = async (): Promise<void> => {
      for (const chore of Object.values(chores)) await chore();
    };
    await settle();
    const { buckets } = await this.#engine.listBuckets({ owner, ofAllOwners: true, maxBuckets: 1000 });
    for (const { name } of buckets) {
      const versions = await this.#versionsOf(name);
      if (versions === undefined) continue;
      for (const version of versions) await this.#deleteVersion(name, version);
      await settle();
      await this.#engine.deleteBucket({ bucket: name, authorize });
    }
    // Each round frees one level: entries, copies, the content that they shared, and its shared parts.
    for (let round = 0; round < 6; round++) {
      world.nowMs += 4 * dayMs;
      await backUp?.();
      await this.#engine.collectGarbage();
      await this.#engine.tiers.runNow();
    }
    assert.deepEqual([...(this.#stage.contents ?? site.machine.contents).keys()], [], 'all space returns');
    for (const [table, prefix] of [
      ['objects', ''],
      ['parts', ''],
      ...['reference:', 'undo:entry:', 'undo:bucket:', 'undo:log:', 'undo:job:'].map(
        (name) => ['state', `engine:${name}`] as const,
      ),
      ['state', 'tier:version:'],
    ] as const) {
      const { items } = await site.machine.state.scan({ table, prefix: Buffer.from(prefix), limit: 5 });
      assert.deepEqual(
        items.map(({ key }) => Buffer.from(key).toString('hex')),
        [],
        `no row is left in ${table} ${prefix}`,
      );
    }
  }
}

function currentOf(versions: readonly Version[] | undefined, key: string): Version | undefined {
  return versions?.find((one) => one.key === key && one.isLatest && one.object !== undefined);
}
