import type { Backend } from '../backend.ts';

/** The other s3d of a bucket with `readThrough`. `backend/replication` implements it. */
export interface OtherSite extends Pick<Backend, 'getObject' | 'headObject'> {
  readonly describeVersion: NonNullable<Backend['describeVersion']>;
}
