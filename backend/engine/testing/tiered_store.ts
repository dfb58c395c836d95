import { randomBytes } from 'node:crypto';
import { onTestFinished } from 'vitest';
import { openHarness } from '../../../s3/testing/harness.ts';
import { TestRemotes } from '../../../s3/testing/remotes.ts';
import { encodeLifecycle } from '../../lifecycle/rules.ts';
import type { RemoteBucket, RemoteVersion } from '../../remotes/remote.ts';
import type { EngineOptions } from '../engine.ts';
import { authorize, bucket, owner, put } from './encrypted_objects.ts';
import { openFixture, type Fixture } from './fixture.ts';

export const hourMs = 3_600_000;

/** A store with the tier COLD at the remote `far`, and copies of that store. They share a clock, and end with the test. */
export class TieredStores {
  nowMs = Date.UTC(2030, 0, 1, 12);
  readonly content = randomBytes(1000);
  readonly remotes = new TestRemotes();

  /** Opens the original, with these keys in its tier. */
  async original(keys: readonly string[], options: Partial<EngineOptions> = {}): Promise<Fixture> {
    await this.addRemote('far');
    const store = await this.#open(options);
    const { engine } = store;
    await engine.createBucket({ bucket, owner, region: 'eu-test-1' });
    await engine.tiers.add({ name: 'COLD', remote: 'far', bucket: 'cold', prefix: '' });
    for (const key of keys) await put(engine, key, this.content);
    const filter = { form: 'filter', smallerThan: 1024 ** 3 } as const;
    const transitions = [{ days: 0, storageClass: 'COLD' }];
    const lifecycle = encodeLifecycle([{ id: 'rule', enabled: true, filter, transitions }]);
    await engine.updateBucketSettings({ bucket, authorize, change: () => ({ lifecycle }) });
    this.nowMs += 48 * hourMs;
    await engine.runLifecycle();
    await this.collect(store);
    return store;
  }

  /** Opens a store with the same metadata, whose leases have ended. */
  async copy({ state }: Fixture, options: Partial<EngineOptions> = {}): Promise<Fixture> {
    const copy = await this.#open(options);
    for (const table of ['buckets', 'settings', 'versions', 'objects', 'state'] as const) {
      for (const { key, value } of (await state.scan({ table, prefix: Buffer.of(), limit: 1000 })).items)
        if (!Buffer.from(key).includes(':lease')) await copy.state.set(table, key, value);
    }
    return copy;
  }

  /** Adds a remote with the versioned bucket `cold`. */
  async addRemote(remote: string): Promise<RemoteBucket> {
    this.remotes.stores.set(remote, await openHarness());
    const cold = await this.remotes.bucket({ remote, bucket: 'cold' });
    await cold.send({ method: 'PUT' });
    const body = Buffer.from('<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>');
    await cold.send({ method: 'PUT', query: { versioning: '' }, body });
    return cold;
  }

  far(): Promise<RemoteBucket> {
    return this.remotes.bucket({ remote: 'far', bucket: 'cold' });
  }

  async atRemote(kind: 'content' | 'marks'): Promise<RemoteVersion[]> {
    const { versions } = await (await this.far()).listVersions({ maxKeys: 1000 });
    return versions.filter(({ key }) => key.startsWith('s3d-owner') === (kind === 'marks'));
  }

  async collect({ engine }: Fixture): Promise<void> {
    this.nowMs += 2 * hourMs;
    await engine.collectGarbage();
    await engine.tiers.runNow();
  }

  async #open(options: Partial<EngineOptions>): Promise<Fixture> {
    const store = await openFixture({
      clock: () => this.nowMs,
      monotonicClock: () => this.nowMs,
      remotes: () => this.remotes,
      runsBackgroundJobs: false,
      gcDelayMs: hourMs,
      cache: { sizeBytes: 0 },
      ...options,
    });
    onTestFinished(store.close);
    return store;
  }
}
