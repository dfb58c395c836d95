import { hash } from 'node:crypto';
import type { MigrationPlan } from '../../admin/migration/api.ts';
import { startBucket } from '../../control/move_in/start.ts';
import { RemoteControl } from '../../control/remotes/remote_control.ts';
import type { Credential } from '../../auth/credentials.ts';
import { staticAccounts } from '../../auth/static_credentials.ts';
import type { BucketSetting } from '../../backend/backend.ts';
import { openEngine, type Engine } from '../../backend/engine/engine.ts';
import { authorize, metadata, once, owner, ring } from '../../backend/engine/testing/encrypted_objects.ts';
import { tiersOfRemote } from '../../backend/engine/tiers/tiers.ts';
import { migrationUses } from '../../backend/migration/control.ts';
import { recordChange } from '../../backend/migration/tombstones.ts';
import { MigrationWorker } from '../../backend/migration/worker.ts';
import { QuotaObserver } from '../../backend/quotas/quota_observer.ts';
import { StoredRemotes } from '../../backend/remotes/stored_remotes.ts';
import { Comparer } from '../../backend/replication/comparer.ts';
import { removalObserver } from '../../backend/replication/removals.ts';
import { Replicator } from '../../backend/replication/replicator.ts';
import { replicationUses } from '../../backend/replication/routes.ts';
import { backupRows, recordBackup } from '../../backend/state/backup_rows.ts';
import { given } from '../../base/given.ts';
import { quietLogger } from '../../base/testing/quiet_logger.ts';
import { systemClock } from '../../base/time/clock.ts';
import { SecretSealer } from '../../iam/store/sealed_secret.ts';
import { createS3App, type S3App } from '../../s3/app.ts';
import { signedHeaders } from '../../s3/client/signing.ts';
import { collect, Machine, type Rows } from './machine.ts';
import type { JobName, Step, Versioning } from './script.ts';
import { bucket, contentOf, writeOf, type Answer, type Call, type Listed, type Store } from './store.ts';
import { hourMs, type World } from './world.ts';

export const inBucket = { bucket, authorize };
const region = 'us-east-1';
const credential: Credential = {
  accessKeyId: 'AKIAOPERATOR',
  secretAccessKey: 'secret-of-the-operator',
  accountId: owner.id,
  displayName: owner.displayName,
  admin: true,
  policy: [{ bucket: '*', actions: ['s3:*'] }],
};

export interface Backup {
  readonly rows: Rows;
  readonly createdMs: number;
}

/** A whole s3d: the real engine, S3 app, client and jobs on a machine in memory. Jobs run only when they are told to. */
export class Site implements Store, AsyncDisposable {
  machine!: Machine;
  engine!: Engine;
  remotes!: RemoteControl;
  replicator!: Replicator;
  comparer!: Comparer;
  migration!: MigrationWorker;
  #s3!: S3App;
  /** The master key, and those before it. */
  #keys: [string, ...string[]];
  readonly #world: World;

  private constructor(world: World) {
    this.#world = world;
    this.#keys = [world.randomBytes(32).toString('base64')];
  }

  static async open(world: World): Promise<Site> {
    const site = new Site(world);
    await site.#start(new Machine(world));
    const settings = new Map<BucketSetting, string>();
    if (world.setup.hasLock) settings.set('versioning', 'Enabled').set('object-lock', '{}');
    await site.engine.createBucket({ bucket, owner, region, settings });
    return site;
  }

  /** Starts a second store on a copy of the disks. */
  async clone(rows: Rows = this.machine.state.rows): Promise<Site> {
    const copy = new Site(this.#world);
    copy.#keys = [...this.#keys];
    await copy.#start(new Machine(this.#world, rows, this.machine.contents));
    return copy;
  }

  /** Kills the process, and starts another one with this metadata. */
  async restart(rows: Rows = this.machine.state.rows): Promise<void> {
    const { contents, space } = this.machine;
    await this[Symbol.asyncDispose]();
    await this.#start(Object.assign(new Machine(this.#world, rows, contents), { space }));
  }

  /** Takes a snapshot and then records it, as `s3d admin db backup` does. */
  async backup(): Promise<Backup> {
    const backup = { rows: new Map(this.machine.state.rows), createdMs: this.#world.nowMs };
    await this.#record(backup);
    return backup;
  }

  /** `s3d admin db restore`. Nothing halts deletions afterwards, as if an operator had resumed them at once. */
  async restore(backup: Backup): Promise<void> {
    await this.restart(backup.rows);
    await this.#record(backup);
  }

  async replaceKey(): Promise<void> {
    this.#keys.unshift(this.#world.randomBytes(32).toString('base64'));
    await this.engine.reloadKeys();
  }

  async run(job: JobName): Promise<void> {
    const { engine, replicator, migration } = this;
    await {
      replication: () => replicator.runNow(),
      comparison: () => {
        this.comparer.job.runNow();
        return this.comparer.runNow();
      },
      migration: () => migration.runNow(),
      lifecycle: () => engine.runLifecycle(),
      gc: () => engine.collectGarbage(),
      tiers: () => engine.tiers.runNow(),
      keys: () => engine.rotateKeys(),
    }[job]();
  }

  /** `s3d admin remote add`, or `set` if the remote exists. */
  async point(remote: string, endpoint: string): Promise<void> {
    const fields = {
      endpoint,
      region,
      access_key_id: credential.accessKeyId,
      secret_access_key: credential.secretAccessKey,
    };
    const exists = (await this.remotes.list()).some(({ name }) => name === remote);
    await (exists ? this.remotes.update(remote, fields) : this.remotes.add(remote, fields));
  }

  startMigration({ continues = false }: Step<'migrate start'>): Promise<MigrationPlan> {
    const client = { address: '127.0.0.1', scheme: 'https', tls: undefined } as const;
    return startBucket(bucket, {
      ...{ control: this.migration.control, remotes: this.remotes.stored, checkEncryption: authorize },
      ...{ remote: 'far', owner, without: ['quota'], isDryRun: false },
      continues,
      caller: { s3: this.#s3, credential, client },
    });
  }

  async has(setting: BucketSetting): Promise<boolean> {
    return (await this.engine.headBucket(inBucket)).settings.has(setting);
  }

  set(settings: Partial<Record<BucketSetting, string | undefined>>): Promise<void> {
    return this.engine.updateBucketSettings({ ...inBucket, change: () => settings });
  }

  /** Puts a setting through the S3 API, which has guards of its own. Returns the text of a refusal. */
  async configure(subresource: string, body: string): Promise<string | undefined> {
    const call = { method: 'PUT', target: `/${bucket}?${subresource}`, body: Buffer.from(body) };
    const plain = {
      host: 's3.test',
      'content-length': String(body.length),
      'content-md5': hash('md5', body, 'base64'),
    };
    const headers = signedHeaders({ ...call, headers: plain }, { credential, region, nowMs: Date.now() });
    const answer = await this.answer({ ...call, headers });
    return answer.status === 200 ? undefined : answer.body.toString();
  }

  async answer({ method, target, headers, body }: Call): Promise<Answer> {
    const init = { method, headers, ...(body.length > 0 && { body: new Uint8Array(body) }) };
    const response = await this.#s3.request('https://s3.test/', init, { target });
    return {
      status: response.status,
      headers: { date: new Date(this.#world.nowMs).toUTCString(), ...Object.fromEntries(response.headers) },
      body: Buffer.from(await response.arrayBuffer()),
    };
  }

  async versioning(): Promise<Versioning> {
    return ((await this.engine.headBucket(inBucket)).settings.get('versioning') ?? 'Never') as Versioning;
  }

  async setVersioning(status: 'Enabled' | 'Suspended'): Promise<void> {
    await this.configure(
      'versioning',
      `<VersioningConfiguration><Status>${status}</Status></VersioningConfiguration>`,
    );
  }

  async put({ key, isEncrypted = false, inParts = false }: Step<'put'>, write: number): Promise<void> {
    const { engine } = this;
    const body = { stream: once(contentOf(write)) };
    const request = {
      ...inBucket,
      key,
      owner,
      metadata,
      ...(isEncrypted && { encryption: { type: 'AES256' } as const }),
    };
    if (inParts) {
      const upload = { ...inBucket, key, uploadId: (await engine.createMultipartUpload(request)).uploadId };
      const { etag } = await engine.uploadPart({ ...upload, partNumber: 1, body });
      await engine.completeMultipartUpload({ ...upload, parts: [{ partNumber: 1, etag }] });
    } else await engine.putObject({ ...request, body });
  }

  async delete(key: string, versionId?: string): Promise<void> {
    const bypassGovernance = this.#world.setup.governs === true ? authorize : undefined;
    await this.engine.deleteObject({ ...inBucket, key, ...given({ versionId, bypassGovernance }) });
  }

  async list(): Promise<Listed[]> {
    const { versions } = await this.engine.listObjectVersions({ ...inBucket, prefix: '', maxKeys: 1000 });
    return versions.map(({ key, versionId, deleteMarker, sizeBytes }) => ({
      key,
      versionId,
      write: deleteMarker ? undefined : writeOf(sizeBytes),
    }));
  }

  async current(key: string): Promise<Buffer | undefined> {
    const { objects } = await this.engine.listObjects({ ...inBucket, prefix: key, maxKeys: 1 });
    return objects[0]?.key === key ? this.read({ key }) : undefined;
  }

  async read({ key, versionId }: { readonly key: string; readonly versionId?: string }): Promise<Buffer> {
    return collect((await this.engine.getObject({ ...inBucket, key, ...given({ versionId }) })).body);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.machine.crash();
    await this.engine.close();
  }

  async #record({ createdMs }: Backup): Promise<void> {
    const { state } = this.machine;
    const earlier = await Array.fromAsync(state.listKeys('state', backupRows.key));
    await state.batch({ conditions: [], operations: recordBackup({ createdMs, index: 0 }, earlier) });
  }

  async #start(machine: Machine): Promise<void> {
    const { clock, randomBytes, sleep, setup } = this.#world;
    const { state, data, connect } = machine;
    const sealer = new SecretSealer({ clusterSecret: Buffer.alloc(32, 1), randomBytes });
    const stored = new StoredRemotes({
      state,
      sealer,
      connect,
      clock: { ...systemClock, nowMs: clock, monotonicMs: clock },
    });
    this.machine = machine;
    this.remotes = new RemoteControl({
      stored,
      state,
      uses: [migrationUses, replicationUses, tiersOfRemote],
    });
    this.engine = await openEngine({
      ...{ type: 'filesystem', state, data, region, logger: quietLogger },
      ...{ clock, monotonicClock: clock, randomBytes, runsBackgroundJobs: false },
      remotes: () => stored,
      gcDelayMs: hourMs,
      keepForBackupBytes: async () => (machine.space === 'plenty' ? setup.keepForBackupBytes : 0),
      isSpaceScarce: async (kind) => kind === 'content' && machine.space !== 'plenty',
      // A MinIO without a key service refuses the replicas of encrypted objects.
      encryption: {
        atRest: setup.seed % 2 === 0 && setup.west !== 'minio',
        readKeyring: () => ring('main', { main: this.#keys })(),
      },
      observers: [(ports) => new QuotaObserver(ports).observe, () => recordChange, removalObserver],
      workers: [
        (context) => (this.replicator = new Replicator(Object.assign(context, { sleep }))),
        (context) => (this.comparer = new Comparer(context)),
        (context) => (this.migration = new MigrationWorker(context)),
      ],
    });
    this.#s3 = createS3App({
      backend: this.engine,
      credentials: { find: async () => credential },
      accounts: staticAccounts([credential]),
      region,
      clock: Date.now,
      logger: quietLogger,
      limits: { keepAliveAfterMs: 60_000 },
    });
  }
}
