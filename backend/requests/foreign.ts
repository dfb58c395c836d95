import type { Condition, Operation } from '../../s3db/database.ts';
import type { BucketRequest, ObjectLock, Owner } from './buckets.ts';

/** What places a version in the history of its key. Versions are ordered by time, then sequence, then a hash of the ID. */
export interface VersionIdentity {
  readonly versionId: string;
  readonly mtimeMs: number;
  /** Rank among the key's versions with the same time; a higher one is newer. Default: 0. */
  readonly sequence?: number;
}

/** Times of the last changes to a replicated version, by which two stores choose the same value. Absent: never changed. */
export type ChangeTimes = Readonly<Partial<Record<'tags' | 'retention' | 'legalHold', number>>>;

/** The last PutObjectAcl that a version got at one site of a pair. */
export interface AclWrite {
  /** ID of the bucket at that site, in hex. */
  readonly writer: string;
  readonly atMs: number;
  /** Whether a later write has seen this one. Then `acl` is dropped. */
  readonly isReplaced?: boolean;
  /** Absent: the default ACL. */
  readonly acl?: string;
}

/** Says of a version that a client has deleted it at the other site of a pair, and that this site keeps it. */
export interface Withdrawal {
  readonly atMs: number;
  /** The version's own `sequence`. */
  readonly sequence?: number;
}

/** Version that a write has replaced. The ETag tells apart the `null` versions of two sites. */
export interface ReplacedVersion {
  readonly versionId: string;
  readonly etag: string;
}

/** What only the other site of a pair says of a version. */
export interface Original {
  readonly owner: Owner;
  readonly acl?: string;
  readonly aclWrites?: readonly AclWrite[];
  /** These two are as in the version's row. Releases before 0.20 neither send nor read them. */
  readonly replaces?: ReplacedVersion;
  readonly isReplaced?: boolean;
  /** Whether the version is a replica there too. */
  readonly isReplica: boolean;
  /** Hashes of the bucket's settings for access with which the version may be stored. Absent before release 0.20. */
  readonly terms?: readonly string[];
  readonly withdrawn?: Withdrawal;
  /** When a client last made the version current again, and when one last took back its deletion. */
  readonly uncoveredMs?: number;
  readonly revivedMs?: number;
  /** Returns the ACL that grants only what each of these grants. Undefined stands for the default ACL. */
  readonly commonAcl: (acls: readonly (string | undefined)[], ownerId: string) => string | undefined;
}

/**
 * Version that was created in another store. A request with it keeps that store's ID, time and ETag, and inserts the
 * version at its place in the history, which may be below newer ones. If the key already has a version with this ID, the
 * request fails with VersionAlreadyExists and changes nothing.
 */
export interface ForeignVersion extends VersionIdentity {
  /**
   * Why the version is written. `replica`: another store replicates it. `import`: a migration copies it. `content`: a
   * migration brings the bytes of a version that was read from its source until now. Nothing else of that version
   * changes, and the request fails with NoSuchVersion if it was deleted meanwhile. `undo`: this store had the version,
   * and brings it back.
   */
  readonly kind: 'replica' | 'import' | 'content' | 'undo';
  /** Whether the sender of a replica got it by a migration. Both then list its time alike. */
  readonly isImported?: true;
  /**
   * Place of a replica at its sender. `current`: it is the newest version there. `overtaken`: this store has had a newer
   * version or marker, so the replica must not bring back an object that is gone. Absent: neither is known.
   */
  readonly standing?: 'current' | 'overtaken' | undefined;
  /** Default: the ETag that the content gets here. */
  readonly etag?: string;
  /** Lock in the other store, in place of the request's. Its retention may have ended. */
  readonly lock?: ObjectLock;
  readonly changedMs?: ChangeTimes;
  /** Present if the other site of a pair sends the replica. None of the bucket's defaults applies to it then. */
  readonly original?: Original;
  /** Number that the other site of a pair has given to this write. It is stored in the same batch. */
  readonly receipt?: number;
  /** Returns more conditions and operations for the batch. Called at each attempt to commit; throws to refuse. */
  readonly rows?: () => Promise<{
    readonly conditions: readonly Condition[];
    readonly operations: readonly Operation[];
  }>;
}

/**
 * What the other site of a pair reports in place of a deletion. `withdrawn`: a client has deleted the version, and this site
 * shall keep its bytes. `expired`: a rule has hidden or removed it while it was current. `lost`: it was damaged.
 */
export const notices = ['withdrawn', 'expired', 'lost'] as const;

/** Version that a client has deleted in another store. Its time and ETag tell it from other versions with its ID. */
export interface DeletedVersion extends Pick<
  ForeignVersion,
  'versionId' | 'mtimeMs' | 'isImported' | 'receipt'
> {
  /** Empty for a delete marker. */
  readonly etag: string;
  /** The fields from here on count only between paired sites. */
  readonly notice?: (typeof notices)[number];
  /** Whether it was the newest version of its key there. */
  readonly wasNewest?: true;
  /** `Original.revivedMs` of the deleted version. */
  readonly revivedMs?: number;
  /** As `Original.terms`. They count for the deletion of a newest version, which shows the one below it. */
  readonly terms?: readonly string[];
  /** For `expired`: when the rule has acted. */
  readonly atMs?: number;
}

/** What another s3d asks about a version. */
export interface VersionQuestion {
  readonly key: string;
  /** Absent: the key's newest version, which may be a delete marker. */
  readonly versionId?: string | undefined;
  /** Tells the asker's `null` version from another one that was removed. */
  readonly etag?: string | undefined;
  /** Name and ID of the bucket that asks, and the hash of its settings for access. */
  readonly asker: { readonly bucket: string; readonly id: string; readonly terms?: string };
  /** Whether it asks for all that it needs to answer a read. Default: false. */
  readonly wantsObject?: boolean;
}

export type DescribeVersionRequest = VersionQuestion &
  Pick<BucketRequest, 'bucket' | 'authorize'> & {
    /** Whether the other site of the pair asks, which also learns owner and ACL. */
    readonly isFromSite?: boolean;
  };
