import type { Conflict, Values } from './entries.ts';

export const subjectNames = ['identities', 'buckets'] as const;
export type SubjectName = (typeof subjectNames)[number];

/** A change that has come from the other site. */
export interface Arrival {
  readonly name: string;
  /** If this site no longer has these values, nothing is changed: its own change must be merged first. */
  readonly before: Values;
  readonly after: Values;
  /** Present if the other site has deleted the whole and created it again: the values that it has set since. */
  readonly recreated?: Values | undefined;
  /** Present if each site has made its own of this name: the values that only the other site has ever set. */
  readonly twin?: Values | undefined;
  /** Returns undefined unless versions from before the change are still on their way. */
  readonly waitOfGrant?: () => Promise<Wait | undefined>;
  /** Whether `after` lacks rights that are still waiting. */
  readonly isPartial?: boolean;
}

/** An arrival whose new rights must wait. */
export interface Change extends Pick<Arrival, 'name' | 'before' | 'after'> {
  /** The facts that are newer than a version that is still on its way. */
  readonly waiting: readonly string[];
}

export interface Wait {
  /** What the operator must do. Absent if the wait ends by itself. */
  readonly obstacle?: string;
}

/** Something that exists at this site. */
export interface Existing {
  readonly values: Values;
  /** If a name can be reused, this time at this site shows a deletion and a creation between two scans. */
  readonly createdMs?: number;
}

/** Says that a change was not made, or only in part. */
export interface Refusal {
  /** What the operator must do. Absent if the next exchange will succeed by itself. */
  readonly problem?: string;
  /** The text of a conflict for the status, if stricter values were applied than those that arrived. */
  readonly conflict?: string;
  /** The facts that stay as they were. Default: all. */
  readonly facts?: readonly string[];
  /** The values with what the change revokes, if that was applied all the same. */
  readonly narrowed?: Values;
  /** Whether the facts only wait for versions. */
  readonly isWaiting?: boolean;
}

export interface Holding {
  /** A fact that only a waiting entry has. It never goes to the other site. */
  readonly ownFact: string;
  /**
   * Returns the values that the entries have in the meantime.
   * @param states the values of all entries, without and with the changes
   */
  narrow(
    changes: readonly Change[],
    states: readonly ReadonlyMap<string, Values>[],
  ): Promise<Map<string, Values>>;
}

/** One kind of things that the sites share. */
export interface Subject {
  readonly name: SubjectName;
  /** Returns a text that differs after every change. It is much cheaper than `read`. */
  mark(): Promise<string>;
  /** Returns all that exists, by the names of their entries. Undefined for one that was read amid a change. */
  read(): Promise<ReadonlyMap<string, Existing | undefined>>;
  /** Returns the value that wins. `living` has the values of the one side that hasn't deleted the whole. */
  resolve(conflict: Conflict, living: Values | undefined): unknown;
  /**
   * Makes the changes, and returns those that it refuses. It may keep something that the other site has removed. The next
   * scan then takes that for a change of this site, and sends it back.
   */
  apply(arrivals: readonly Arrival[]): Promise<Map<string, Refusal>>;
  /** Present if all new rights wait together, and not in `apply`. */
  readonly holding?: Holding;
  /** Returns the words for an entry in messages, such as `user 'ann'`. */
  describe(name: string, values: Values): string;
}
