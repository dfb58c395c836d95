import { text } from 'node:stream/consumers';
import { given } from '../../../base/given.ts';
import type { Credential } from '../../../auth/credentials.ts';
import { createHarness, alice, aliceOwner, bob, region, type Harness } from '../../../s3/testing/harness.ts';
import { TestRemotes } from '../../../s3/testing/remotes.ts';
import type {
  BucketSetting,
  CreateUploadRequest,
  ObjectHead,
  PutObjectRequest,
  VersionSummary,
} from '../../backend.ts';
import { settingsOfPair, type Pair } from '../../engine/paired_buckets.ts';
import type { Engine, EngineOptions } from '../../engine/engine.ts';
import type { EngineContext } from '../../engine/context.ts';
import { authorize, once } from '../../engine/testing/encrypted_objects.ts';
import { openFixture, type Fixture } from '../../engine/testing/fixture.ts';
import { siteAccountId, type ReplicationRule } from '../../replication_configuration.ts';
import type { Table } from '../../state/global_state.ts';
import type { Row } from '../../state/state_rows.ts';
import type { Difference } from '../control.ts';
import { PROBE_HEADER } from '../protocol.ts';
import { removalObserver } from '../removals.ts';
import { Replicator } from '../replicator.ts';

const metadata = { system: { contentType: 'image/png' }, user: {} };
export const inBucket = { bucket: 'photos', authorize };
export const writing = { ...inBucket, owner: aliceOwner, metadata };
export const dayMs = 86_400_000;

export const siteKey: Credential = {
  ...alice,
  accessKeyId: 'SITEKEY',
  accountId: siteAccountId,
  admin: false,
  policy: [],
  isSite: true,
};

export function pairWith(here: Pair['order']['here']): Pair {
  const order = { atMs: 0, id: '', here, there: 'open' } as const;
  const options = { deleteVersions: true, readThrough: false, comparison: undefined };
  return { ...options, remote: 'far', pairedMs: 0, order, isEnding: undefined };
}

type Version = VersionSummary &
  Pick<ObjectHead, 'tags' | 'lock' | 'parts' | 'encryption'> & { readonly body?: string };

/** A store whose remote `far` is another site. Its clocks and its sender move only when a test says so. */
export class Site implements AsyncDisposable {
  nowMs = Date.UTC(2026, 0, 1);
  readonly remotes = new TestRemotes();
  /** Runs around each call to the other site. */
  network: TestRemotes['intercept'];
  fixture!: Fixture;
  context!: EngineContext;
  replicator!: Replicator;

  static async open(options: Partial<EngineOptions> = {}): Promise<Site> {
    const site = new Site();
    site.fixture = await openFixture({
      region,
      clock: () => site.nowMs,
      monotonicClock: () => site.nowMs,
      remotes: () => site.remotes,
      runsBackgroundJobs: false,
      observers: [removalObserver],
      workers: [(context) => site.#newReplicator(context)],
      ...options,
    });
    await site.addBucket(inBucket.bucket);
    return site;
  }

  get engine(): Engine {
    return this.fixture.engine;
  }

  /** @param kind `other` hides that the far site is an s3d, which then acts like any S3 */
  connect(far: Site, kind: 's3d' | 'other' = 's3d'): void {
    this.remotes.stores.set('far', createHarness({ backend: far.engine }));
    this.remotes.intercept = async (call, apply) => {
      const response = await (this.network?.(call, apply) ?? apply());
      if (kind === 'other') response.headers.delete(PROBE_HEADER);
      return response;
    };
  }

  /** Makes this site one half of a pair. */
  async pair(far: Site, pair = pairWith('open')): Promise<void> {
    this.connect(far);
    this.remotes.stores.set('far', { app: far.s3().app, as: siteKey });
    await this.set(Object.fromEntries(settingsOfPair(pair, inBucket.bucket)));
  }

  /** Returns the site's S3 API, which knows alice, bob and the other site. */
  s3(): Harness<Engine> {
    const find = async (id: string): Promise<Credential | undefined> =>
      [alice, bob, siteKey].find(({ accessKeyId }) => accessKeyId === id);
    return createHarness({ backend: this.engine, credentials: { find } });
  }

  async addBucket(bucket: string): Promise<void> {
    const settings = new Map<BucketSetting, string>([
      ['versioning', 'Enabled'],
      ['object-lock', '{}'],
    ]);
    await this.engine.createBucket({ bucket, owner: aliceOwner, region, settings });
  }

  set(settings: Partial<Record<BucketSetting, string | undefined>>): Promise<void> {
    return this.engine.updateBucketSettings({ ...inBucket, change: () => settings });
  }

  setRules(...changes: Partial<ReplicationRule>[]): Promise<void> {
    const rule = { isEnabled: true, prefix: '', tags: [], destination: inBucket.bucket, deleteMarkers: true };
    const rules = changes.map((change, at) => ({ id: String(at), ...rule, ...change }));
    return this.set({ replication: JSON.stringify({ remote: 'far', rules }) });
  }

  /** Returns the ID of the new version. */
  async put(key: string, content: string, more: Partial<PutObjectRequest> = {}): Promise<string> {
    const body = { stream: once(Buffer.from(content)) };
    return (await this.engine.putObject({ ...writing, key, body, ...more })).versionId ?? 'null';
  }

  /** Uploads the parts with the numbers 1, 3, 5 and so on. */
  async putParts(
    key: string,
    contents: readonly string[],
    more: Partial<CreateUploadRequest> = {},
  ): Promise<void> {
    const { uploadId } = await this.engine.createMultipartUpload({ ...writing, key, ...more });
    const parts = [];
    for (const [at, content] of contents.entries()) {
      const [partNumber, body] = [2 * at + 1, { stream: once(Buffer.from(content)) }];
      const { etag } = await this.engine.uploadPart({ ...inBucket, key, uploadId, partNumber, body });
      parts.push({ partNumber, etag });
    }
    await this.engine.completeMultipartUpload({ ...inBucket, key, uploadId, parts });
  }

  /** Lets every backoff end, and sweeps the queues once. */
  async send(): Promise<void> {
    this.nowMs += 900_000;
    await this.replicator.runNow();
  }

  /** Aborts the transfers and forgets all that isn't stored. */
  async restart(): Promise<void> {
    await this.replicator.close();
    this.#newReplicator(this.context);
  }

  /** Returns a function that restores the metadata as it is now. */
  async backUp(): Promise<() => Promise<void>> {
    const { state } = this.context;
    const read = async (): Promise<(Row & { table: Table })[]> => {
      const rows = [];
      for (const table of ['objects', 'versions', 'state'] as const) {
        const { items } = await state.scan({ table, prefix: new Uint8Array(0), limit: 1000 });
        rows.push(...items.map((row) => ({ ...row, table })));
      }
      // A restored lease would make the test wait for its end.
      return rows.filter(({ key }) => !Buffer.from(key).includes(':lease'));
    };
    const saved = await read();
    return async () => {
      await this.restart();
      for (const { table, key } of await read()) await state.delete(table, key);
      for (const { table, key, value } of saved) await state.set(table, key, value);
    };
  }

  /** Adds a marker, or deletes the version with the ID. */
  async delete(key: string, versionId?: string): Promise<void> {
    await this.engine.deleteObject({ ...inBucket, key, ...given({ versionId }) });
  }

  async backlog(): Promise<number> {
    return (await this.replicator.status()).reduce((sum, { backlog }) => sum + backlog, 0);
  }

  async statusOf(key: string): Promise<ObjectHead['replicationStatus']> {
    return (await this.engine.headObject({ ...inBucket, key })).replicationStatus;
  }

  /** Returns all that clients see of each version, except the replication status. */
  async history(bucket = inBucket.bucket): Promise<Version[]> {
    const { versions } = await this.engine.listObjectVersions({
      bucket,
      authorize,
      prefix: '',
      maxKeys: 1000,
    });
    return Promise.all(
      versions.map(async (version) => {
        if (version.deleteMarker) return version;
        const request = {
          bucket,
          authorize,
          key: version.key,
          versionId: version.versionId,
          parts: { after: 0, max: 10 },
        };
        const { body, replicationStatus: _, ...head } = await this.engine.getObject(request);
        return { ...version, ...head, lock: head.lock ?? {}, body: await text(body) };
      }),
    );
  }

  /** Returns each version as `key=content`, newest first within a key. */
  async contents(bucket?: string): Promise<string[]> {
    return (await this.history(bucket)).map(({ key, body = '(marker)' }) => `${key}=${body}`);
  }

  /** Returns each difference as `key: kind`. */
  async compare({ mend = false, force = false } = {}): Promise<string[]> {
    const differences: Difference[] = [];
    let cursor: string | undefined;
    do {
      const page = await this.replicator.compare({ bucket: inBucket.bucket, mend, force, cursor });
      differences.push(...page.differences);
      cursor = page.next;
    } while (cursor !== undefined);
    return differences.map(({ key, kind }) => `${key}: ${kind}`);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.replicator.close();
    await this.fixture.close();
  }

  #newReplicator(context: EngineContext): Replicator {
    this.context = context;
    this.replicator = new Replicator(context);
    return this.replicator;
  }
}

export function unreachable(): Promise<never> {
  return Promise.reject(new Error('the network is down'));
}
