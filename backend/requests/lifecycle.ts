import type { Authorize, BucketRequest } from './buckets.ts';

/** `<Rule>` element of a lifecycle configuration. The setting `lifecycle` is a JSON array of rules. */
export interface LifecycleRule {
  readonly id: string;
  readonly enabled: boolean;
  readonly filter: LifecycleFilter;
  readonly expiration?: Expiration;
  readonly noncurrentExpiration?: NoncurrentExpiration;
  readonly transitions?: readonly Transition[];
  readonly noncurrentTransitions?: readonly NoncurrentTransition[];
  /** Days after which a key whose newest version is a delete marker loses all its versions. Format 10. */
  readonly deletedKeyDays?: number;
  /** Whether the rule has MinIO's meaning, which it keeps in either dialect. It is the same in all rules of a bucket. Format 10. */
  readonly isMinio?: true;
  /** Days after which an unfinished multipart upload is aborted. */
  readonly abortDays?: number;
  /** Which transitions leave out small objects, if the client has said so. It is the same in all rules of a bucket. */
  readonly minimumSize?: 'all_storage_classes_128K' | 'varies_by_storage_class';
}

/** Conditions for a rule. All given ones must match. */
export interface LifecycleFilter {
  /**
   * Place of the conditions in the client's XML document. `prefix`: directly in `<Rule>`, the older form. `filter`: in
   * `<Filter>`. `and`: in `<And>` within `<Filter>`.
   */
  readonly form: 'prefix' | 'filter' | 'and';
  readonly prefix?: string;
  readonly tags?: readonly (readonly [key: string, value: string])[];
  /** Size limits in bytes, both exclusive. */
  readonly largerThan?: number;
  readonly smallerThan?: number;
}

/** With `allVersions`, the key of an expired object loses all its versions. Format 10. */
export type Expiration =
  | { readonly days: number; readonly allVersions?: boolean }
  | { readonly dateMs: number }
  | { readonly deleteMarker: boolean };

export interface NoncurrentExpiration {
  /** In an expiration, 0 means that only `newer` counts. */
  readonly days: number;
  /** Number of newest noncurrent versions that are kept whatever their age. */
  readonly newer?: number;
}

interface TransitionTarget {
  readonly storageClass: string;
  /** Name that the client wrote, if it is an alias of the tier `storageClass`. */
  readonly alias?: string;
}

/** Moves the current version to another storage class. */
export type Transition = TransitionTarget & ({ readonly days: number } | { readonly dateMs: number });

export type NoncurrentTransition = TransitionTarget & NoncurrentExpiration;

/** Asks what rules would do if they were executed now. One request reads a bounded number of rows. */
export interface LifecyclePreviewRequest extends BucketRequest {
  readonly rules: readonly LifecycleRule[];
  /** Returns the permission check for a version whose tags a rule reads. */
  readonly authorizeTags: (version: { readonly key: string; readonly versionId: string }) => Authorize;
  /** `next` of the previous answer for the same rules. */
  readonly marker?: string | undefined;
}

/**
 * `deleted`: a version is deleted permanently. `hidden`: a current version gets a delete marker, and stays. `markers`: a
 * delete marker is removed. `uploads`: an unfinished upload is aborted. `locked`: a version is due, but object lock keeps it.
 * `moved`: a version gets another storage class.
 */
export type LifecycleEffect = 'deleted' | 'hidden' | 'markers' | 'uploads' | 'locked' | 'moved';

export interface LifecyclePreview {
  /** Number of versions and uploads that were read. */
  readonly examined: number;
  /** The parts of uploads aren't read, so uploads have no bytes here. `examples` are a few object keys. */
  readonly effects: Record<LifecycleEffect, { count: number; bytes: number; examples: string[] }>;
  /** Marker of the next step; undefined after the last. */
  readonly next: string | undefined;
}
