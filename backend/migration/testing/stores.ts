import { text } from 'node:stream/consumers';
import { expect, onTestFinished } from 'vitest';
import { given } from '../../../base/given.ts';
import { aliceOwner, createHarness, region } from '../../../s3/testing/harness.ts';
import { TestRemotes } from '../../../s3/testing/remotes.ts';
import type {
  BucketSetting,
  ObjectWritten,
  PutObjectRequest,
  VersionPage,
  VersionSummary,
} from '../../backend.ts';
import type { EngineContext } from '../../engine/context.ts';
import type { Engine, EngineOptions } from '../../engine/engine.ts';
import { once } from '../../engine/testing/encrypted_objects.ts';
import { openFixture, type Fixture } from '../../engine/testing/fixture.ts';
import { QuotaObserver } from '../../quotas/quota_observer.ts';
import type { MigrationStatus } from '../control.ts';
import type { DiskParts } from '../disks/schedule.ts';
import { recordChange } from '../tombstones.ts';
import { MigrationWorker } from '../worker.ts';

export const bucket = 'photos';
export const inBucket = { bucket, authorize: (): void => undefined };
export const write = { ...inBucket, owner: aliceOwner, metadata: { system: {}, user: {} } };

export interface Stores {
  readonly source: Engine;
  readonly here: Engine;
  readonly context: EngineContext;
  readonly fixture: Fixture;
  readonly remotes: TestRemotes;
  readonly worker: MigrationWorker;
  /** Opens a second gateway. */
  readonly another: () => Promise<MigrationWorker>;
  readonly start: (
    more?: Partial<Parameters<MigrationWorker['control']['start']>[0]>,
  ) => Promise<MigrationStatus>;
  /** Runs the worker until it has nothing to do. */
  readonly run: () => Promise<MigrationStatus | undefined>;
  readonly verify: () => Promise<MigrationStatus | undefined>;
}

/** Opens a source with an empty bucket, and a store whose worker runs only on request. Both end with the test. */
export async function openStores(
  named: Partial<Record<BucketSetting, string>> = {},
  {
    disks,
    ...ports
  }: Pick<EngineOptions, 'monotonicClock' | 'dialect' | 'compression' | 'clock'> & {
    readonly disks?: (context: EngineContext) => DiskParts;
  } = {},
): Promise<Stores> {
  const settings = new Map(Object.entries(named) as [BucketSetting, string][]);
  const options = {
    region,
    runsBackgroundJobs: false,
    encryption: { atRest: false, clusterSecret: Buffer.alloc(32, 1) },
  };
  const old = await openFixture(options);
  await old.engine.createBucket({ ...write, region, settings });
  const remotes = new TestRemotes({ old: createHarness({ backend: old.engine }) });
  let context!: EngineContext;
  let newest!: MigrationWorker;
  const fixture = await openFixture({
    ...options,
    ...ports,
    remotes: () => remotes,
    observers: [
      ({ state }) =>
        (change) =>
          recordChange(change, state.timeMs()),
      (ports) => new QuotaObserver(ports).observe,
    ],
    workers: [(opened) => (newest = new MigrationWorker((context = opened), disks?.(opened)))],
  });
  onTestFinished(async () => {
    await fixture.close();
    await old.close();
    expect(remotes.calls.filter(({ method }) => method !== 'GET' && method !== 'HEAD')).toEqual([]);
  });
  const worker = newest;
  const run: Stores['run'] = async () => {
    for (;;) {
      await worker.runNow();
      const status = await worker.control.status(bucket);
      if (status === undefined || status.isPaused || !['copying', 'verifying'].includes(status.state))
        return status;
    }
  };
  return {
    source: old.engine,
    here: fixture.engine,
    context,
    fixture,
    remotes,
    worker,
    run,
    another: () => fixture.another().then(() => newest),
    start: (more) => worker.control.start({ ...write, remote: 'old', settings, ...more }),
    verify: () => worker.control.verify(bucket).then(run),
  };
}

export function put(
  engine: Engine,
  key: string,
  { content = key, ...more }: Partial<PutObjectRequest> & { readonly content?: string } = {},
): Promise<ObjectWritten> {
  return engine.putObject({ ...write, key, body: { stream: once(Buffer.from(content)) }, ...more });
}

export async function read(engine: Engine, key: string, versionId?: string): Promise<string> {
  return text((await engine.getObject({ ...inBucket, key, ...given({ versionId }) })).body);
}

interface Paging {
  readonly prefix?: string;
  readonly delimiter?: string;
  readonly maxKeys?: number;
}

/** Returns all pages of a listing of versions, with whole seconds and no checksums, as a migration sees them. */
export async function listVersions(
  engine: Engine,
  paging: Paging = {},
): Promise<{ versions: VersionSummary[]; prefixes: string[] }> {
  const pages: VersionPage[] = [];
  do {
    const markers = given({
      keyMarker: pages.at(-1)?.nextKeyMarker,
      versionIdMarker: pages.at(-1)?.nextVersionIdMarker,
    });
    pages.push(
      await engine.listObjectVersions({ ...inBucket, prefix: '', maxKeys: 1000, ...paging, ...markers }),
    );
  } while (pages.at(-1)?.nextKeyMarker !== undefined);
  return {
    versions: pages
      .flatMap(({ versions }) => versions)
      .map(({ checksum: _, isImported: _isImported, ...version }) => ({
        ...version,
        lastModifiedMs: Math.floor(version.lastModifiedMs / 1000) * 1000,
      })),
    prefixes: pages.flatMap(({ prefixes }) => prefixes),
  };
}

export async function listKeys(
  engine: Engine,
  paging: Paging = {},
): Promise<{ keys: string[]; prefixes: string[] }> {
  const all = { keys: [] as string[], prefixes: [] as string[] };
  let startAfter: string | undefined;
  do {
    const page = await engine.listObjects({
      ...inBucket,
      prefix: '',
      maxKeys: 1000,
      ...paging,
      ...given({ startAfter }),
    });
    all.keys.push(...page.objects.map(({ key }) => key));
    all.prefixes.push(...page.prefixes);
    startAfter = page.next;
  } while (startAfter !== undefined);
  return all;
}
