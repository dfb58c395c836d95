import { hash } from 'node:crypto';
import { RemoteControl } from '../../../control/remotes/remote_control.ts';
import type { BucketsOptions } from '../../../control/sites/buckets.ts';
import { Sites } from '../../../control/sites/sites.ts';
import type { Credential } from '../../../auth/credentials.ts';
import { openEngine, type Engine } from '../../../backend/engine/engine.ts';
import { StoredRemotes } from '../../../backend/remotes/stored_remotes.ts';
import { removalObserver } from '../../../backend/replication/removals.ts';
import { Replicator } from '../../../backend/replication/replicator.ts';
import { Lineage } from '../../../backend/state/lineage.ts';
import { quietLogger } from '../../../base/testing/quiet_logger.ts';
import { systemClock } from '../../../base/time/clock.ts';
import type { NewKey } from '../../../iam/store/key_pair.ts';
import { memoryDirectory } from '../../../iam/testing/memory_directory.ts';
import { createS3App, type S3App } from '../../../s3/app.ts';
import { signedHeaders } from '../../../s3/client/signing.ts';
import { haltedBy } from '../../../s3db/backup/restore.ts';
import { Machine, type Rows } from '../machine.ts';
import type { Answer, Call } from '../store.ts';
import { hourMs, injected, type World } from '../world.ts';

/** Returns the key of the config that administers an account. */
export function adminOf(accountId: string): Credential {
  return {
    ...{ accessKeyId: `AKIAADMIN${accountId}`, secretAccessKey: `secret-of-admin-${accountId}` },
    ...{ accountId, displayName: `admin${accountId}`, admin: true },
    policy: [{ bucket: '*', actions: ['s3:*'] }],
  };
}

export type Revisions = Readonly<Record<'users' | 'buckets' | 'objects', number>>;

/** An s3d with identities and all that a pair needs, on a machine in memory. It keeps its address when it is replaced. */
export class PairedSite implements AsyncDisposable {
  readonly endpoint: string;
  /** Each rises with a write of its kind, and with a start. They spare observers the questions whose answers they have. */
  revisions: Revisions = { users: 0, buckets: 0, objects: 0 };
  isReachable = true;
  /** ID of its disk. A restart with another one starts a copy. */
  disk = 'first';
  /** How far its wall clock has been set ahead. The monotonic clock didn't follow. */
  steppedMs = 0;
  checkSetting: BucketsOptions['checkSetting'] = () => undefined;
  machine!: Machine;
  engine!: Engine;
  replicator!: Replicator;
  sites!: Sites;
  /** Returns the pair as another gateway of this store has it, which then does the replication. */
  newGateway!: () => Sites;
  iam!: ReturnType<typeof memoryDirectory>;
  #s3!: S3App;
  #clusterSecret: Uint8Array = Buffer.alloc(0);
  readonly #world: World<{ readonly seed: number }>;
  readonly #region: string;

  private constructor(world: World<{ readonly seed: number }>, region: string) {
    this.#world = world;
    this.#region = region;
    this.endpoint = world.listen({
      answer: (call) =>
        this.isReachable && !this.machine.hasCrashed
          ? this.#answer(call)
          : Promise.reject(new Error(`${injected}: outage`)),
    });
  }

  static async open(world: World<{ readonly seed: number }>, region = 'us-east-1'): Promise<PairedSite> {
    const site = new PairedSite(world, region);
    await site.#install();
    return site;
  }

  /** Kills the process, and starts another one with this metadata. */
  async restart(rows: Rows = this.machine.state.rows): Promise<void> {
    await this[Symbol.asyncDispose]();
    await this.#start(new Machine(this.#world, rows, this.machine.contents));
  }

  /** Puts the running machine back to a snapshot of its memory. No process starts, so only the metadata can tell. */
  revert(rows: Rows): void {
    const live = this.machine.state.rows;
    live.clear();
    for (const [name, row] of rows) live.set(name, row);
    for (const table of ['users', 'buckets', 'objects']) this.#count(table);
  }

  /** Starts a copy of the store's rows and contents. Nobody calls its address. The clone of a disk has that disk's ID. */
  async copy({ isClone = false } = {}): Promise<PairedSite> {
    const copy = new PairedSite(this.#world, this.#region);
    copy.disk = isClone ? this.disk : 'copy';
    copy.#clusterSecret = this.#clusterSecret;
    await copy.#start(new Machine(this.#world, this.machine.state.rows, this.machine.contents));
    return copy;
  }

  /**
   * Clones the running machine with its memory. The clone gets the running process, and this site starts another one, which
   * is the same to all but the clone.
   */
  async resumeClone(): Promise<PairedSite> {
    const clone = new PairedSite(this.#world, this.#region);
    const { machine, engine, replicator, sites, iam } = this;
    Object.assign(clone, { machine, engine, replicator, sites, iam });
    clone.#s3 = this.#s3;
    await this.#start(new Machine(this.#world, machine.state.rows, machine.contents));
    return clone;
  }

  /** `s3d admin db restore`, which takes a minute and halts deletion. */
  async restore(rows: Rows): Promise<void> {
    this.#world.nowMs += 60_000;
    await this.restart(rows);
    const { key, value } = haltedBy(this.#world.randomBytes(8).toString('hex'));
    await this.machine.state.set('state', key, value);
  }

  /** `s3d admin audit resume`. */
  resume(): Promise<void> {
    const { clock: nowMs, randomBytes } = this.#world;
    const { state } = this.machine;
    return new Lineage({ state, clock: { nowMs }, randomBytes, logger: quietLogger }).resume([]);
  }

  async replace(): Promise<void> {
    await this[Symbol.asyncDispose]();
    await this.#install();
  }

  /** Sends a request, such as `PUT /bucket/key`. Without a key, it is anonymous. */
  send(
    line: string,
    { key, body = '' }: { readonly key: NewKey | undefined; readonly body?: string },
  ): Promise<Answer> {
    const [method = '', target = ''] = line.split(' ');
    const plain = {
      host: 's3.test',
      'content-length': String(body.length),
      'content-md5': hash('md5', body, 'base64'),
      'x-amz-content-sha256': hash('sha256', body, 'hex'),
    };
    const signer = key && { credential: key, region: this.#region, nowMs: Date.now() };
    const headers = signer === undefined ? plain : signedHeaders({ method, target, headers: plain }, signer);
    return this.#answer({ method, target, headers, body: Buffer.from(body) });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.machine.crash();
    await this.engine.close();
  }

  #count(table: string): void {
    const kind = table === 'users' || table === 'buckets' ? table : 'objects';
    this.revisions = { ...this.revisions, [kind]: this.revisions[kind] + 1 };
  }

  async #answer({ method, target, headers, body }: Call): Promise<Answer> {
    const init = { method, headers, ...(body.length > 0 && { body: new Uint8Array(body) }) };
    const response = await this.#s3.request('https://s3.test/', init, { target });
    return {
      status: response.status,
      headers: { date: new Date(this.#world.nowMs).toUTCString(), ...Object.fromEntries(response.headers) },
      body: Buffer.from(await response.arrayBuffer()),
    };
  }

  /** The bucket `fixed` stands for one that the config names. */
  async #install(): Promise<void> {
    this.#clusterSecret = this.#world.randomBytes(32);
    await this.#start(new Machine(this.#world));
    await this.send('PUT /fixed', { key: adminOf('1') });
  }

  async #start(machine: Machine): Promise<void> {
    const { clock, randomBytes, sleep } = this.#world;
    const { state, data, connect } = machine;
    const [region, logger] = [this.#region, quietLogger];
    const configured = ['1', '2'].map(adminOf);
    this.machine = machine;
    for (const table of ['users', 'buckets', 'objects']) this.#count(table);
    const apply = state.batch.bind(state);
    state.batch = (batch) => {
      for (const { table } of batch.operations) if (table !== 'state') this.#count(table);
      return apply(batch);
    };
    this.iam = memoryDirectory({ state, configured, clock, randomBytes, clusterSecret: this.#clusterSecret });
    const { sealer, credentials } = this.iam;
    const stored = new StoredRemotes({
      ...{ state, sealer, connect },
      clock: { ...systemClock, nowMs: clock, monotonicMs: clock },
    });
    this.engine = await openEngine({
      ...{ type: 'filesystem', state, data, region, logger },
      ...{ clock, monotonicClock: () => clock() - this.steppedMs },
      ...{ randomBytes, runsBackgroundJobs: false },
      remotes: () => stored,
      place: () => Promise.resolve({ disk: this.disk }),
      gcDelayMs: hourMs,
      observers: [removalObserver],
      workers: [
        (engine) => {
          this.newGateway = () =>
            new Sites({
              ...this.iam,
              ...{ engine, accounts: credentials, served: [] },
              remotes: new RemoteControl({ stored, state, uses: [] }),
              checkSetting: (setting) => this.checkSetting(setting),
              otherUses: () => Promise.resolve([]),
              ownAuthority: () => Promise.resolve(undefined),
            });
          this.sites = this.newGateway();
          return (this.replicator = new Replicator(Object.assign(engine, { sleep })));
        },
      ],
    });
    this.#s3 = createS3App({
      ...{ backend: this.engine, credentials, accounts: credentials, region, logger },
      clock: Date.now,
      limits: { keepAliveAfterMs: 60_000 },
      siteApi: (call) => this.sites.answer(call),
    });
  }
}
