/** Finds the requests that make the buckets of an account as they are declared, and tries them out. */
import type { Backend, Bucket, BucketSetting } from '../../backend/backend.ts';
import { ofEngineAlone } from '../../backend/filesystem/served_buckets.ts';
import { isPaired } from '../../backend/replication_configuration.ts';
import { given } from '../../base/given.ts';
import { authorize, signedOwner } from '../../s3/authorization.ts';
import { errorTable, isRefusal, refusalMessage, type Refusal } from '../../s3/errors.ts';
import type { Call } from '../../s3/exchange.ts';
import { createBucket } from '../../s3/operations/buckets/create_bucket.ts';
import { deleteBucket } from '../../s3/operations/buckets/delete_bucket.ts';
import type { Applied, DeclaredBucket } from '../../s3/settings/setting.ts';
import { settingsInOrder } from '../../s3/settings/table.ts';
import { placeOf } from '../../s3/xml/aws_json.ts';
import type { XmlDocument } from '../../s3/xml/documents.ts';
import { ElementError } from '../../s3/xml/read.ts';
import { eachBucket } from '../each_bucket.ts';
import type { Change, Leftover } from './shapes.ts';
import type { Declaration } from './declaration.ts';
import { difference, isSameDocument } from './difference.ts';
import {
  below,
  DeclarationError,
  isTable,
  refuse,
  type Problem,
} from '../../base/text/declaration_problems.ts';
import { rehearsal } from './rehearsal.ts';
import { overriding, reading, run, type BucketCall, type S3Caller } from './s3_calls.ts';

interface Setting extends Applied {
  readonly stored: BucketSetting;
  readonly subresource: string;
  /** Action that a caller needs to see the setting. */
  readonly readAction?: string;
  readonly document?: XmlDocument | undefined;
}

/**
 * In the order in which they are made: object lock needs versioning, a policy may forbid further changes, and the target
 * of access logs must exist and accept them by its policy.
 */
const settings = settingsInOrder(
  [
    'ownership',
    'public-access-block',
    'versioning',
    'object-lock',
    'encryption',
    'replication',
    'lifecycle',
    'cors',
    'notification',
    'website',
  ],
  ['quota', 'policy', 'logging'],
).flatMap((of): Setting[] => {
  if ('skipped' in of.apply) return [];
  const api =
    'subresource' in of
      ? { subresource: of.subresource, readAction: of.get.action, document: of.document }
      : { subresource: of.name };
  return [{ ...of.apply, ...api, stored: of.name }];
});

export interface BucketStep {
  readonly change: Omit<Change, 'done'>;
  readonly request: BucketCall;
}

export interface BucketOptions {
  readonly prune: boolean;
  /** The `[[buckets]]` of the config. */
  readonly configured: readonly { readonly name: string; readonly pathname?: string | undefined }[];
  /** Plans for an empty store, which finds the mistakes of the declaration itself without reading any metadata. */
  readonly isOffline?: boolean;
}

/** Changes nothing. @throws DeclarationError */
export function planBuckets(
  caller: S3Caller,
  { buckets, ...options }: BucketOptions & Pick<Declaration, 'buckets'>,
): Promise<{ readonly steps: readonly BucketStep[]; readonly leftovers: readonly Leftover[] }> {
  return reading(caller, async (call) => {
    const plan = new BucketPlan(call, { ...options, caller });
    if (buckets !== undefined) await plan.make(new Map(Object.entries(buckets)));
    return plan;
  });
}

class BucketPlan {
  readonly steps: BucketStep[] = [];
  readonly leftovers: Leftover[] = [];
  readonly #problems: Problem[] = [];
  readonly #options: BucketOptions;
  readonly #store: Backend;
  readonly #rehearsal: ReturnType<typeof rehearsal>;
  readonly #call: Call;

  constructor(call: Call, { caller, ...options }: BucketOptions & { readonly caller: S3Caller }) {
    this.#options = options;
    this.#store = call.services.backend;
    this.#rehearsal = rehearsal(options.isOffline === true ? undefined : this.#store);
    // A rehearsal stores nothing, so it must not log warnings about what it stores.
    const logger = overriding(call.services.logger, { warn: () => undefined });
    const services = { ...call.services, logger, backend: overriding(this.#store, this.#rehearsal) };
    this.#call = { ...call, services: caller.services?.(services) ?? services };
  }

  async make(declared: ReadonlyMap<string, DeclaredBucket>): Promise<void> {
    const usable: [string, DeclaredBucket][] = [];
    for (const [name, bucket] of declared) {
      if (!(await this.#checking(below('buckets', name), () => this.#create(name)))) continue;
      usable.push([name, bucket]);
      for (const setting of settings)
        if (setting.key !== 'logging') await this.#setting(name, bucket, setting);
    }
    const targets = new Set(usable.map(([, bucket]) => logTarget(bucket)));
    for (const [name, bucket] of usable) {
      const target = logTarget(bucket);
      // Only the store knows a target that isn't declared.
      if (this.#options.isOffline === true && target !== undefined && !declared.has(target)) continue;
      for (const setting of settings)
        if (setting.key === 'logging') await this.#setting(name, bucket, setting);
    }
    if (this.#options.isOffline !== true) {
      for await (const { name } of eachBucket(this.#store, {
        owner: signedOwner(this.#call),
        maxBuckets: 1000,
      })) {
        if (!declared.has(name))
          await this.#checking(below('buckets', name), () => this.#leftover(name, targets));
      }
    }
    if (this.#problems.length > 0) throw new DeclarationError(this.#problems);
  }

  async #create(bucket: string): Promise<void> {
    const place = below('buckets', bucket);
    const found = await this.#rehearsal.find(bucket);
    if (found?.owner.id === signedOwner(this.#call).id) return;
    if (found !== undefined)
      throw new DeclarationError([
        { place, message: 'the bucket belongs to another account', code: 'BucketAlreadyExists' },
      ]);
    const request = { method: 'PUT', operation: createBucket, bucket };
    await run(this.#call, request);
    this.steps.push({ change: { action: 'create', place, fields: [] }, request });
  }

  async #setting(bucket: string, declared: DeclaredBucket, setting: Setting): Promise<void> {
    const place = below('buckets', bucket, setting.key);
    await this.#checking(place, async () => {
      const put = setting.put(declared, place);
      const found = await this.#rehearsal.find(bucket);
      const prunesRules = setting.stored === 'lifecycle' && put === undefined && this.#options.prune;
      const before = (prunesRules ? await this.#withHeldRules(found) : found)?.settings.get(setting.stored);
      if (put === undefined && before === undefined) return;
      if (found !== undefined && isPaired(found) && ['replication', 'versioning'].includes(setting.stored)) {
        if (put === undefined) return;
        if (setting.stored === 'replication')
          refuse(place, 'the bucket replicates to a paired site, and can have no other rules');
      }
      const wanted = put ?? (this.#options.prune ? setting.remove : undefined);
      if (wanted === undefined) {
        const kept = setting.remove === undefined ? "this setting can't be removed" : undefined;
        this.leftovers.push({ place, ...given({ kept }) });
        return;
      }
      const isServed = this.#options.configured.some(
        ({ name, pathname }) => name === bucket && pathname !== undefined,
      );
      if (isServed && ofEngineAlone.some((name) => name === setting.stored) && put !== undefined)
        refuse(place, "a bucket that serves a directory can't have this setting");
      if (setting.readAction !== undefined) await this.#require(bucket, setting.readAction);
      // A public policy that was there before a block of public access may stay, but couldn't be put again.
      if (setting.key === 'policy' && put?.body !== undefined && isSameDocument(before, put.body)) return;
      const headers = { ...wanted.headers, ...(this.#options.prune && setting.merging?.replacing) };
      const request = { ...wanted, headers, bucket, subresource: setting.subresource };
      // A declaration asks for versioning, which a bucket that has it only from a pair has yet to record.
      const isUnasked = setting.stored === 'versioning' && found?.isVersionedByPair === true;
      const shownBefore = before === undefined || isUnasked ? undefined : setting.show(before, found);
      await run(this.#call, request).catch((error: unknown) => {
        throw withPlace(error, { ...setting, place });
      });
      const changed = await this.#rehearsal.find(bucket);
      const after = changed?.settings.get(setting.stored);
      if (after !== undefined && put?.body !== undefined)
        for (const part of setting.merging?.kept(after, put.body) ?? [])
          this.leftovers.push({ place: below(place, ...part) });
      const fields = difference(shownBefore, after === undefined ? undefined : setting.show(after, changed));
      const action = before === undefined ? 'create' : after === undefined ? 'delete' : 'change';
      if (fields.length > 0) this.steps.push({ change: { action, place, fields }, request });
    });
  }

  /** Adds the lifecycle rules that the finish of a migration would start, which the dialect may hide. */
  async #withHeldRules(found: Bucket | undefined): Promise<Bucket | undefined> {
    if (found?.settings.has('migration') !== true) return found;
    return this.#store.headBucket({ bucket: found.name, authorize: () => undefined, withHeldRules: true });
  }

  async #leftover(bucket: string, logTargets: ReadonlySet<string | undefined>): Promise<void> {
    const place = below('buckets', bucket);
    const kept = logTargets.has(bucket) ? 'a declared bucket logs to it' : await this.#reasonToKeep(bucket);
    if (kept !== undefined || !this.#options.prune) {
      this.leftovers.push({ place, ...given({ kept }) });
      return;
    }
    await this.#require(bucket, 's3:DeleteBucket');
    const request = { method: 'DELETE', operation: deleteBucket, bucket };
    this.steps.push({ change: { action: 'delete', place, fields: [] }, request });
  }

  async #reasonToKeep(bucket: string): Promise<string | undefined> {
    if (this.#options.configured.some(({ name }) => name === bucket)) return 'the config names it';
    const request = { bucket, prefix: '', authorize: () => undefined };
    const { versions } = await this.#store.listObjectVersions({ ...request, maxKeys: 1 });
    if (versions.length > 0) return 'it has objects';
    const { uploads } = await this.#store.listMultipartUploads({ ...request, maxUploads: 1 });
    return uploads.length > 0 ? 'it has uploads in progress' : undefined;
  }

  #require(bucket: string, action: string): Promise<Bucket> {
    const call = { ...this.#call, bucket, access: {} };
    return call.services.backend.headBucket({ bucket, authorize: authorize(call, action) });
  }

  /** Notes a refusal, so that one run shows all of them. Returns whether there was none. */
  async #checking(place: string, work: () => Promise<void>): Promise<boolean> {
    try {
      await work();
      return true;
    } catch (error) {
      if (error instanceof DeclarationError) this.#problems.push(...error.problems);
      else if (isRefusal(error) && (errorTable[error.code].status < 500 || error.code === 'NotImplemented'))
        this.#problems.push({ place, message: describeRefusal(error), code: error.code });
      else throw error;
      return false;
    }
  }
}

/** Turns the refusal of one element into a problem at its place in the declaration. */
function withPlace(error: unknown, { document, place }: Setting & { readonly place: string }): unknown {
  if (!(error instanceof ElementError) || document === undefined) return error;
  const { path, code } = error;
  return new DeclarationError([
    { place: placeOf(path, { document, place }), message: describeRefusal(error), code },
  ]);
}

function logTarget({ logging }: DeclaredBucket): string | undefined {
  const enabled = isTable(logging) ? logging['LoggingEnabled'] : undefined;
  return isTable(enabled) && typeof enabled['TargetBucket'] === 'string'
    ? enabled['TargetBucket']
    : undefined;
}

export function describeRefusal(refusal: Refusal): string {
  // The usual message speaks of XML, which the author of a declaration never saw.
  if (refusal.code === 'MalformedXML') {
    const cause = refusal.message.replace(errorTable.MalformedXML.message, '').replace(/^\W+/, '');
    return `${cause || 'a key is missing, or has a value that S3 does not allow'} (${refusal.code})`;
  }
  const details = Object.entries(refusal.details).map(([name, value]) => `${name}: ${value}`);
  // A declaration can't correct a policy that keeps it from reading the other settings.
  const advice =
    refusal.code === 'AccessDenied' && refusal.message === errorTable.AccessDenied.message
      ? "; if the bucket's own policy denies this, replace it with 'aws s3api put-bucket-policy'"
      : '';
  return `${refusalMessage(refusal)} (${[refusal.code, ...details].join(', ')})${advice}`;
}
