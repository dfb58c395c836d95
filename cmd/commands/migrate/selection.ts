import type { Migration, MinioDisksView } from '../../../admin/migration/api.ts';
import { disksRemote } from '../../../backend/remotes/remote.ts';
import { UsageError } from '../../../server/errors.ts';
import type { Call } from '../../cli/call.ts';
import { AdminClient } from '../client/admin_client.ts';

/** The migrations that a command's REMOTE and `-bucket` name. */
export class Selection {
  readonly client: AdminClient;
  readonly #remote: string | undefined;
  readonly #buckets: readonly string[];
  /** What the last `read` has found about a move from MinIO's disks. */
  disks: MinioDisksView | undefined;
  /** Unfinished buckets of the last `read`. */
  #seen: readonly string[] = [];

  constructor(
    client: AdminClient,
    { remote, buckets }: { remote: string | undefined; buckets: readonly string[] },
  ) {
    this.client = client;
    this.#remote = remote;
    this.#buckets = buckets;
  }

  static async of(call: Call): Promise<Selection> {
    return new Selection(await AdminClient.open(call), {
      remote: call.args[0],
      buckets: call.list('bucket'),
    });
  }

  /** Selected buckets on MinIO's disks that could not move in, as of the last `read`. They have no migration. */
  get waiting(): string[] {
    if ((this.#remote ?? disksRemote) !== disksRemote) return [];
    return (this.disks?.buckets ?? [])
      .filter(({ bucket, stage }) => stage === 'waiting' && this.#includes(bucket))
      .map(({ bucket }) => bucket);
  }

  /** @throws UsageError if a named remote or bucket has no migration, or if one has vanished since the last call */
  async read(): Promise<Migration[]> {
    const { migrations, minio_disks: disks } = await this.client.call('GET /migrations');
    this.disks = disks;
    const found = migrations.filter(({ remote }) => remote === (this.#remote ?? remote));
    if (this.#remote !== undefined && found.length === 0)
      throw notFound(`there is no migration from the remote '${this.#remote}'; name a bucket with -bucket`);
    const missing = this.#buckets.find((name) => !found.some(({ bucket }) => bucket === name));
    if (missing !== undefined && this.waiting.includes(missing))
      throw notFound(`the bucket '${missing}' could not move in; 's3d admin migrate status' says why`);
    if (missing !== undefined) throw notFound(`the bucket '${missing}' has no such migration`);
    const selected = found.filter(({ bucket }) => this.#includes(bucket));
    const buckets = new Set(selected.map(({ bucket }) => bucket));
    const gone = this.#seen.find((name) => !buckets.has(name));
    if (gone !== undefined)
      throw notFound(
        `the migration of the bucket '${gone}' was cancelled meanwhile, or the bucket was deleted`,
      );
    this.#seen = selected.filter(({ state }) => state !== 'finished').map(({ bucket }) => bucket);
    return selected;
  }

  /** @throws UsageError if there is no migration at all, which a script must not take for success */
  async required(): Promise<Migration[]> {
    const migrations = await this.read();
    if (migrations.length === 0) throw notFound('there is no migration');
    return migrations;
  }

  async unfinished(): Promise<Migration[]> {
    return (await this.required()).filter(({ state }) => state !== 'finished');
  }

  #includes(bucket: string): boolean {
    return this.#buckets.length === 0 || this.#buckets.includes(bucket);
  }
}

function notFound(message: string): UsageError {
  return new UsageError(message, { kind: 'not_found' });
}
