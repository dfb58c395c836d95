import type { Context } from 'hono';
import { PolicyError, StepsExceededError } from '../../auth/errors.ts';
import { mayBeGranted } from '../../auth/policy/reach.ts';
import type { Bucket } from '../../backend/backend.ts';
import { noUsage } from '../../backend/state/usage_rows.ts';
import { isPublicBucket } from '../../s3/access/decide.ts';
import { describeLimits, describeUploads } from '../buckets/quota_routes.ts';
import type { AdminEnv, AdminOptions } from '../options.ts';
import type { AccountBucket } from './buckets_api.ts';
import { bucketPolicies, CallerRights } from './caller_rights.ts';
import { placeAt, PlaceFinder } from './places.ts';
import { unversionedKeysOf } from '../../backend/unversioned_keys.ts';

export type Amounts = ReadonlyMap<string, typeof noUsage>;
type Options = Pick<AdminOptions, 'region' | 'access' | 'dialect' | 'maintenance'> & {
  readonly amounts: Amounts;
};

const objectActions = ['s3:listbucket', 's3:getobject', 's3:putobject'];
const settingActions = ['s3:GetBucketVersioning', 's3:GetBucketPolicy'];
const noAccess = { places: [], mayDelete: false, seesSettings: false, seesUsage: false, isOwnRight: false };

/** Describes buckets as far as the caller of one request may know them. */
export class BucketView {
  readonly #c: Context<AdminEnv>;
  readonly #options: Options;
  readonly #finder: PlaceFinder;
  readonly #listsAll: boolean;

  constructor(c: Context<AdminEnv>, options: Options) {
    this.#c = c;
    this.#options = options;
    this.#finder = new PlaceFinder(c.var.credential, c.var.dialect);
    this.#listsAll = new CallerRights(c, options).mayListAllBuckets();
  }

  /**
   * Returns a bucket's row of the list, if it has one. That a bucket is public doesn't put it there: its name may be all
   * that keeps strangers out.
   */
  listed(bucket: Bucket): AccountBucket | undefined {
    const { id } = this.#c.var.owner;
    const isOwn = bucket.owner.id === id;
    const namesAccount = (['policy', 'acl'] as const).some((name) => bucket.settings.get(name)?.includes(id));
    if (!isOwn && !namesAccount) return undefined;
    const access = this.#accessTo(bucket);
    return (isOwn && this.#listsAll) || access.isOwnRight ? this.#describe(bucket, access) : undefined;
  }

  /** Describes a bucket whose name the caller knows, unless it has no access at all. */
  named(bucket: Bucket): AccountBucket | undefined {
    const access = this.#accessTo(bucket);
    const isListed = this.#listsAll && bucket.owner.id === this.#c.var.owner.id;
    return isListed || access.seesSettings ? this.#describe(bucket, access) : undefined;
  }

  #accessTo(bucket: Bucket): Access {
    const { credential, dialect } = this.#c.var;
    const rights = new CallerRights(this.#c, this.#options);
    try {
      const places = this.#finder.find(bucket, rights);
      const seesSettings =
        places.length > 0 || settingActions.some((action) => rights.allows(action, bucket));
      const isGranted = objectActions.some((action) =>
        mayBeGranted(credential, { action, bucket: bucket.name, dialect }),
      );
      const exceedsPublic = (): boolean => {
        const anonymous = this.#anonymous();
        return places.some(({ prefix, list, read, write }) => {
          const open = placeAt(prefix, { bucket, rights: anonymous });
          return (list && !open.list) || (read && !open.read) || (write && !open.write);
        });
      };
      return {
        places,
        seesSettings,
        mayDelete: rights.allows('s3:DeleteBucket', bucket),
        seesUsage: rights.allows('s3:ListBucket', bucket, { prefix: '' }),
        isOwnRight: places.length > 0 && (isGranted || exceedsPublic()),
      };
    } catch (error) {
      if (isFaultOfPolicy(error)) return noAccess;
      throw error;
    }
  }

  /** The name of a public folder may be all that keeps strangers out, so a caller learns only those that it could find. */
  #publicPrefixes(bucket: Bucket, { places }: Access): string[] {
    const mayKnow = (prefix: string): boolean =>
      places.some((own) => own.prefix.startsWith(prefix) || (own.list && prefix.startsWith(own.prefix)));
    try {
      const open = this.#finder.find(bucket, this.#anonymous());
      return open.filter(({ read, prefix }) => read && mayKnow(prefix)).map(({ prefix }) => prefix);
    } catch (error) {
      if (isFaultOfPolicy(error)) return [];
      throw error;
    }
  }

  #anonymous(): CallerRights {
    return new CallerRights(this.#c, { ...this.#options, isAnonymous: true });
  }

  #describe(bucket: Bucket, access: Access): AccountBucket {
    const { name, settings } = bucket;
    const { amounts, maintenance } = this.#options;
    const isServed = maintenance?.servedBuckets.includes(name) === true;
    const amount = amounts.get(name) ?? noUsage;
    const { bytes, versions } = amount;
    const status = settings.get('versioning');
    const versioning = status === 'Enabled' || status === 'Suspended' ? status : 'Off';
    // By `Enabled`, the console promises that deleted objects can be restored.
    const dependsOnKey = (unversionedKeysOf(bucket)?.prefixes.length ?? 0) > 0;
    const isPublic = access.seesSettings && isPublicBucket(bucket, bucketPolicies, this.#c.var.dialect);
    return {
      name,
      created: new Date(bucket.createdMs).toISOString(),
      shared: bucket.owner.id !== this.#c.var.owner.id,
      places: access.places,
      may_delete: access.mayDelete && !isServed,
      ...(access.seesSettings
        ? {
            versioning: dependsOnKey ? null : versioning,
            object_lock: settings.has('object-lock'),
            ...(settings.has('replication') && { replicated: true }),
            ...(settings.has('migration') && { migrating: true }),
            public: isPublic,
          }
        : { versioning: null, object_lock: null, public: null }),
      public_prefixes: isPublic ? this.#publicPrefixes(bucket, access) : [],
      serves_directory: isServed,
      usage:
        access.seesUsage && !isServed
          ? { bytes, versions, ...describeUploads(amount), ...describeLimits(bucket) }
          : null,
    };
  }
}

/** S3 refuses such requests too, and one bucket's policy must not break the list of all. */
function isFaultOfPolicy(error: unknown): boolean {
  return error instanceof StepsExceededError || error instanceof PolicyError;
}

interface Access {
  readonly places: AccountBucket['places'];
  readonly mayDelete: boolean;
  readonly seesSettings: boolean;
  readonly seesUsage: boolean;
  /** Whether the caller has a place for another reason than that the bucket is public. */
  readonly isOwnRight: boolean;
}
