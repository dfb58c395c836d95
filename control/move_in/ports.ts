import type { Owner } from '../../backend/backend.ts';
import type { BucketEncryption } from '../../backend/content/encryption/bucket_encryption.ts';
import type { MigrationControl } from '../../backend/migration/control.ts';
import type { Freeing } from '../../backend/migration/disks/freeing.ts';
import type { DiskSource } from '../../backend/migration/disks/source.ts';
import type { Remotes } from '../../backend/remotes/remote.ts';
import type { MinioDisksView } from './shapes.ts';

export interface DisksPorts {
  readonly viewDisks: () => Promise<MinioDisksView | undefined>;
  /** Absent unless this gateway has MinIO's disks. */
  readonly freeing: Pick<Freeing, 'advance' | 'order'> | undefined;
  /** Without it, nothing checks whether MinIO has used its disks. */
  readonly source?: Pick<DiskSource, 'usedMs' | 'runningMinio'> | undefined;
}

export interface MigrationPorts {
  readonly control: MigrationControl;
  readonly remotes: Remotes;
  /** Throws a BackendError if this store lacks the key, or the bucket's owner may not use it. S3 accepts such a setting, but then no object could be copied. */
  readonly checkEncryption: (encryption: BucketEncryption, owner: Owner) => void;
}
