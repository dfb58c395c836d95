import type { DiskArchive } from '../../backend/distributed/archive/disk_archive.ts';
import type { CodeShape } from '../../backend/distributed/erasure/codec.ts';
import type { Membership } from '../../backend/distributed/ports.ts';
import type { GlobalState } from '../../backend/state/global_state.ts';
import type { Logger } from '../../base/logger.ts';
import type { Clock } from '../../base/time/clock.ts';
import type { ArchiveSource } from '../../s3db/backup/archive/archiver.ts';

/** The parts of a gateway that write the archive on the disks. */
export interface ArchiverPorts {
  readonly state: GlobalState;
  readonly disks: Pick<DiskArchive, 'history' | 'sweep'>;
  readonly source: ArchiveSource;
  readonly nodes: Membership;
  /** ID in `cluster.secret`. */
  readonly clusterId: string;
  /** Returns the code with which files are written now. */
  readonly code: () => CodeShape;
  /** Returns how far back the archive should reach. */
  readonly windowMs: () => Promise<number>;
  /** With `isAtReserve`, only disks count that have almost nothing but their reserve left. */
  readonly isSpaceScarce: (options?: { readonly isAtReserve: boolean }) => Promise<boolean>;
  readonly requireFormat: (version: number) => Promise<void>;
  readonly clock: Pick<Clock, 'nowMs' | 'monotonicMs'>;
  readonly logger: Logger;
}
