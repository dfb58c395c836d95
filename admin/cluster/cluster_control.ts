import type { CodeControl } from '../code/code_control.ts';
import type { DiskChange, DiskChangeList, DiskReplacement } from './api.ts';

/** Decisions about orphans, for both backends. A refused change throws ControlRefusedError. */
export interface AuditControl {
  /**
   * Resumes the deletion of orphans, even if metadata is still missing. It halts after a restore, or when metadata is
   * missing, because content without metadata may then still be needed.
   */
  resumeAudit(): Promise<void>;
  /** Lets the next audit delete all orphans that it finds, however many there are. */
  approveAudit(): Promise<void>;
}

/** Changes that an administrator can make to the cluster's shard nodes. A refused change throws ControlRefusedError. */
export interface ClusterControl extends AuditControl, DiskControl {
  readonly code?: CodeControl;
  add(
    node: NodeAddress &
      HostPlace & { readonly weight?: number | undefined; readonly set?: number | undefined },
  ): Promise<void>;
  /** Makes a node active again after it was drained, or while it is being drained or removed. */
  activate(id: number): Promise<void>;
  drain(id: number): Promise<void>;
  remove(id: number): Promise<void>;
  replace(node: NodeAddress): Promise<void>;
  weigh(id: number, weight: number): Promise<void>;
  /** Sets the zone and rack of a node's host. What is undefined stays, and an empty name removes. */
  locate(node: HostPlace & { readonly id: number }): Promise<void>;
  /** Switches to balanced placement, and lets the nodes of weight 1 weigh by capacity. */
  balance(): Promise<void>;
  /** Serves metadata although it is known to be outdated. Deletion stays halted. */
  acceptOlder(): Promise<void>;
  /** Takes writes although the disks that were missing at the start may have been recovered elsewhere. */
  acceptMissing(): Promise<void>;
  /** Changes all nodes of an erasure set at once. */
  changeSet(id: number, change: 'drain' | 'activate' | 'remove'): Promise<void>;
}

/** Changes that the process of a disk carries out. */
export interface DiskControl {
  /** Has the process of a failed disk mark the empty one in its place. */
  replaceDisk(order: DiskOrder): Promise<DiskReplacement>;
  /** The process refuses a path that wasn't offered on its host. */
  addDisk(order: DiskToAdd): Promise<DiskChange>;
  /** Begins to empty a disk, which its process then lets go. */
  removeDisk(order: DiskOfProcess): Promise<DiskChange>;
  diskChanges(): Promise<DiskChangeList>;
}

export interface DiskOfProcess {
  /** ID of any shard node of the process. */
  readonly node: number;
  readonly path: string;
}

export interface DiskToAdd extends DiskOfProcess {
  readonly allowsSystemDisk: boolean;
  readonly port?: number | undefined;
  readonly weight?: number | undefined;
  readonly set?: number | undefined;
  /** Whether another disk follows in the same step. The store then chooses its code once, after the last one. */
  readonly expectsMore?: boolean | undefined;
}

/** Names a failed disk by one of its users. The path always comes from the config of that user's process. */
export interface DiskOrder {
  readonly role: 'node' | 'db';
  readonly id: number;
  readonly allowsSystemDisk: boolean;
}

interface HostPlace {
  readonly zone?: string | undefined;
  readonly rack?: string | undefined;
}

export interface NodeAddress {
  readonly id: number;
  readonly host: string;
  readonly port: number;
}
