import { BackendError } from '../errors.ts';
import type { GlobalState } from '../state/global_state.ts';
import type { ChangeObserver, ChangeRows, ObjectChange, UploadChange } from '../object_changes.ts';
import { countedBytes, quotaOf, type Quota } from './quota.ts';
import { countEnd, countPart } from './upload_sizes.ts';
import { readUsage } from '../state/read_usage.ts';
import { deltaKey, encodeUsage, gateKey, sumOf, type BucketUsage, type Usage } from '../state/usage_rows.ts';
import { putRow, unchanged } from '../state/state_rows.ts';

/** Time for which a bucket's usage is cached. */
const believedMs = 1000;
/**
 * Time for which a gateway adds its own changes to the usage that it has read, because they may not be counted there
 * yet.
 */
const recentMs = 5000;
/**
 * Number of equal shares of a bucket's free space. Each gateway may fill one of them without coordination with the
 * others, so up to this many gateways don't use each other's share.
 */
const processShares = 8;
const maxRemembered = 10_000;

interface QuotaObserverOptions {
  readonly state: GlobalState;
  readonly randomBytes: (length: number) => Uint8Array;
  /** Number of threads that divide the share of this process. Default 1. */
  readonly threads?: number | undefined;
}

interface Remembered {
  usage: BucketUsage | undefined;
  readMs: number;
  /** Growth by changes that were accepted without the gate (see `QuotaObserver`), by second. */
  readonly recent: Map<number, Usage>;
}

/**
 * Counts the content of buckets and enforces their quotas. The batch of each change also writes a new row with the
 * difference. So the count is exact, and writers don't compete for a single row. A worker adds these rows to the
 * bucket's total.
 *
 * If a change, together with all others that this gateway accepted recently, needs less than an eighth of the free
 * space, the gateway accepts it based on a count that is up to a second old. Otherwise it first reads a row called the
 * gate, then the exact count. The batch of the change rewrites the gate on condition that the gate is unchanged. So no
 * two of these changes, on any gateway, can use the same count. A quota can therefore only be exceeded by what other
 * gateways accepted without the gate in the last second. For up to eight gateways, that is less than the space that was
 * free then.
 */
export class QuotaObserver {
  readonly #options: QuotaObserverOptions;
  readonly #buckets = new Map<string, Remembered>();

  constructor(options: QuotaObserverOptions) {
    this.#options = options;
  }

  readonly observe: ChangeObserver = Object.assign((change: ObjectChange) => this.#ofObject(change), {
    ofUpload: (change: UploadChange) => this.#ofUpload(change),
  });

  async #ofObject({ growth, bucket, foreign, uploadKey }: ObjectChange): Promise<ChangeRows> {
    const ended = uploadKey && (await countEnd(this.#options, uploadKey));
    if (growth.bytes === 0 && growth.versions === 0) return ended ?? { operations: [] };
    const delta = putRow(
      deltaKey(bucket.id, this.#options.randomBytes(8)),
      encodeUsage({ bucket: bucket.name, ...growth }),
    );
    const quota = quotaFor(bucket, foreign === 'import');
    // The parts that become the object have been admitted already.
    const bytes = growth.bytes - (quota?.countsUploads === true ? (ended?.bytes ?? 0) : 0);
    const gate = quota && (await this.#admit({ bucket, growth: { ...growth, bytes } }, quota));
    return joined({ operations: [delta] }, gate, ended);
  }

  async #ofUpload({ uploadKey, part }: UploadChange): Promise<ChangeRows> {
    if (part === undefined) return countEnd(this.#options, uploadKey);
    const { bucket, isImport } = part;
    const quota = quotaFor(bucket, isImport);
    const growth = { bytes: part.growth.bytes, versions: 0 };
    const gate = quota?.countsUploads === true ? await this.#admit({ bucket, growth }, quota) : undefined;
    return joined(gate, await countPart(this.#options, uploadKey, part));
  }

  /**
   * Checks the change against the quota.
   * @throws BackendError QuotaExceeded
   */
  async #admit(
    { bucket, growth }: Pick<ObjectChange, 'bucket' | 'growth'>,
    quota: Quota,
  ): Promise<ChangeRows> {
    // Changes that don't make the bucket bigger are always allowed.
    if (growth.bytes <= 0 && growth.versions <= 0) return { operations: [] };
    const added: Usage = { bucket: bucket.name, bytes: Math.max(0, growth.bytes), versions: growth.versions };
    const known = this.#remembered(Buffer.from(bucket.id).toString('hex'));
    const { state, threads = 1 } = this.#options;
    const shares = processShares * threads;
    const nowMs = performance.now();
    const counted = (usage: BucketUsage): Usage => ({ ...usage, bytes: countedBytes(quota, usage) });
    if (known.usage !== undefined && nowMs - known.readMs < believedMs) {
      if (passesFreely(known, { usage: counted(known.usage), added, quota, nowMs, shares }))
        return { operations: [] };
    }
    const key = gateKey(bucket.id);
    const gate = await state.get('state', key);
    known.usage = await readUsage(state, bucket);
    known.readMs = nowMs;
    const usage = counted(known.usage);
    if (passesFreely(known, { usage, added, quota, nowMs, shares })) return { operations: [] };
    refuseBeyond(sumOf(usage, added), quota, growth);
    // This change may take all the space that the next one would otherwise believe to be free.
    known.usage = undefined;
    return { conditions: [unchanged(key, gate)], operations: [putRow(key, this.#options.randomBytes(8))] };
  }

  #remembered(id: string): Remembered {
    const known = this.#buckets.get(id) ?? { usage: undefined, readMs: 0, recent: new Map<number, Usage>() };
    this.#buckets.delete(id);
    this.#buckets.set(id, known);
    for (const oldest of this.#buckets.keys()) {
      if (this.#buckets.size <= maxRemembered) break;
      this.#buckets.delete(oldest);
    }
    return known;
  }
}

/** Migrated objects are exempt, because refusing them would keep clients from reading and deleting them. */
function quotaFor({ settings }: ObjectChange['bucket'], isImport: boolean): Quota | undefined {
  const setting = isImport ? undefined : settings.get('quota');
  return setting === undefined ? undefined : quotaOf(setting);
}

function joined(...all: readonly (ChangeRows | undefined)[]): ChangeRows {
  return {
    conditions: all.flatMap((rows) => rows?.conditions ?? []),
    operations: all.flatMap((rows) => rows?.operations ?? []),
  };
}

/** Returns whether the change fits into this gateway's share of the free space, and records it if so. */
function passesFreely(
  known: Remembered,
  change: {
    readonly usage: Usage;
    readonly added: Usage;
    readonly quota: Quota;
    readonly nowMs: number;
    readonly shares: number;
  },
): boolean {
  const { usage, added, quota, nowMs, shares } = change;
  const second = Math.floor(nowMs / 1000);
  let recent = added;
  for (const [at, passed] of known.recent) {
    if (at < second - recentMs / 1000) known.recent.delete(at);
    else recent = sumOf(recent, passed);
  }
  const { maxBytes = Infinity, maxObjects = Infinity } = quota;
  if (usage.bytes + shares * recent.bytes > maxBytes) return false;
  if (usage.versions + shares * recent.versions > maxObjects) return false;
  const before = known.recent.get(second);
  known.recent.set(second, before === undefined ? added : sumOf(before, added));
  return true;
}

/** Refuses a change that exceeds a limit. Limits on a value that the change doesn't increase are ignored. */
function refuseBeyond(after: Usage, quota: Quota, growth: ObjectChange['growth']): void {
  const { maxBytes, maxObjects } = quota;
  const tooBig = maxBytes !== undefined && growth.bytes > 0 && after.bytes > maxBytes;
  const tooMany = maxObjects !== undefined && growth.versions > 0 && after.versions > maxObjects;
  if (!tooBig && !tooMany) return;
  throw new BackendError('QuotaExceeded', 'The quota of the bucket does not allow for this.', {
    ...(tooBig ? { MaxBytes: String(maxBytes) } : {}),
    ...(tooMany ? { MaxObjects: String(maxObjects) } : {}),
  });
}
