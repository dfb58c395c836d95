import type { LifecycleRule } from '../lifecycle/rules.ts';
import type { Authorize, BucketRequest } from './buckets.ts';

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
 */
export type LifecycleEffect = 'deleted' | 'hidden' | 'markers' | 'uploads' | 'locked';

export interface LifecyclePreview {
  /** Number of versions and uploads that were read. */
  readonly examined: number;
  /** The parts of uploads aren't read, so uploads have no bytes here. `examples` are a few object keys. */
  readonly effects: Record<LifecycleEffect, { count: number; bytes: number; examples: string[] }>;
  /** Marker of the next step; undefined after the last. */
  readonly next: string | undefined;
}
