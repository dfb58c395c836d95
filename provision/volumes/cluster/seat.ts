/** A host's place in its store, and the facts from which a start finds it. */
import type { CodeShape } from '../../../backend/distributed/erasure/codec.ts';
import type { PreparedStore } from '../prepared_store.ts';
import type { RootKey, VolumeSettings } from '../settings.ts';
import type { HostList } from './host_list.ts';
import type { HostListFile } from './host_list_file.ts';
import type { Host } from './line.ts';
import type { OwnHost } from './own_host.ts';
import type { Patience } from './waiting.ts';

export interface Start extends Patience {
  readonly settings: VolumeSettings;
  readonly root: RootKey;
  readonly hosts: readonly Host[];
  /** The code that a new cluster would have with this line. */
  readonly code: CodeShape;
  readonly own: OwnHost;
  readonly mayJoin: boolean;
}

export interface Seat extends Omit<PreparedStore, 'count' | 'line' | 'plan' | 'flags' | 'mark'> {
  readonly hostList: HostList;
  /** The copy of the host list on the disks. Only a store that has grown has one. */
  readonly saved?: HostListFile | undefined;
  /** Whether an empty replica of this host may help to found the database. */
  readonly mayFound: boolean;
}
